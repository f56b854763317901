import assert from "node:assert/strict";
import { inspect } from "node:util";
import * as fc from "fast-check";
import _ from "lodash";
import { appMachine, codeMachine, room } from "@quorate/app";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import { loadModule } from "../../sim/src/simulate/run/deploys.ts";
import { simulatedRunners } from "../../sim/src/world/runners.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { hasAlias, initial, methods, objectsOf, runMethod, treeOf } from "./methods/edits.ts";

const ALIAS = "a method puts one object in two places";
const LOST = "a method sets a property that cannot be stored";
const DEFAULT = "a method changes a shared default";

const createDefault = () => ({ items: [] });
const shared = createDefault();
const shops = room({ name: "shops", state: initial, methods: { run: (c, method) => runMethod(c, method, shared) } });

const app = loadModule({ shops });
const startRunner = simulatedRunners(() => app);

/** Unlike `deepEqual`, it shows the order of keys. */
const show = (value: unknown): string => inspect(value, { depth: null });

/** Compares a room with plain objects, which become a tree after each call. */
class MethodsModel {
  readonly #run: Run;
  #rooms = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  async callNewRoom({ client }: Caller, calls): Promise<void> {
    const id = String(this.#rooms++);
    const shop = client.room(shops).at(id, { timeoutMs: 0 });
    let state = initial();
    for (const method of calls) {
      const expected = this.#runPlainly(state, method);
      const call = shop.run(treeOf(method));
      const isExpected = (error) => error.code === "MACHINE_FAULT" && (expected as RegExp).test(error.message);
      if (expected instanceof RegExp)
        await assert.rejects(call, (error) => isExpected(error) || this.#run.hasLostCause(error));
      else {
        assert.equal(show(await call), show(expected.answers));
        state = expected.state;
      }
      assert.equal(show(await shop.read()), show(state));
    }
  }

  /** Returns the message of the failure, if the call must fail. */
  #runPlainly(before, method) {
    if (method.ending === "throw") return /on purpose/u;
    const [c, own] = [{ state: treeOf(before) }, createDefault()];
    const pollutes = method.ending === "pollute";
    const answers = runMethod(c, pollutes ? { ...method, ending: "return" } : method, own);
    const objects = objectsOf(c.state);
    const isAliased = hasAlias(c.state);
    // The state is checked before the built-in objects.
    if (pollutes) return isAliased ? /one object cannot be stored at both/u : /cannot change Object/u;
    if (!_.isEqual(own, createDefault())) this.#run.hit(DEFAULT);
    if (objects.some((object) => !_.isPlainObject(object) && (-1) in object)) {
      this.#run.hit(LOST);
      return isAliased ? /cannot be stored/u : /the property "-1" of state.* cannot be stored/u;
    }
    if (!isAliased) return { answers, state: treeOf(c.state) };
    this.#run.hit(ALIAS);
    return /one object cannot be stored at both/u;
  }

  end(): void {
    assert.deepEqual(shared, createDefault());
    assert.equal("polluted" in Object, false);
  }
}

testModel("a method changes its room as plain JavaScript would, or fails", {
  runs: 1,
  sampledRuns: 0,
  small: { runs: 10, quickRuns: 1, stepsMax: 10 },
  stepsMax: 15,
  conditions: [ALIAS, LOST, DEFAULT],
  cluster: { machines: [codeMachine(() => app, startRunner), appMachine()] },
  commands: { callNewRoom: [1, fc.array(methods, { minLength: 1, maxLength: 10 })] },
  async start(run) {
    const operator = run.connect();
    const { clock } = operator.process;
    const bundle = { file: "app.ts", code: "the application", manifest: app.manifest, startRunner };
    await applyDeploy(operator, clock, bundle, await planDeploy(operator, clock, bundle, {}), {});
    return new MethodsModel(run);
  },
});
