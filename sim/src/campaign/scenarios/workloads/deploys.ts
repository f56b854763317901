import { APP_MACHINE, appMachine, codeMachine, commandOf, type Deploy, encodeFailure } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { applyDeploy, callCode, planDeploy, queryCode, readDeploys } from "@quorate/cluster";
import type { CallOptions } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { eventually, PATIENT, type Problem, type PromisedTime, STUCK_MS } from "../../../world/facts/patience.ts";
import { simulatedRunners, UNLOADABLE } from "../../../world/runners.ts";
import { usesTokens } from "../../../world/tokens-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { Chains } from "./chains.ts";
import { attemptDated } from "./dated-call.ts";
import {
  type Answer,
  loadForSteps,
  loadRelease,
  markedRoom,
  migrationsUpTo,
  ON_PURPOSE,
  type Release,
  stuckRoom,
} from "./deployed-app.ts";
import { Orders } from "./orders.ts";
import { RunRecordChecker } from "./run-record-checker.ts";
import { RunnerStrikes } from "./runner-strikes.ts";
import {
  attempt,
  type Copy,
  drawNames,
  type MoveTarget,
  roomTarget,
  sample,
  type Target,
  type Workload,
  type WorkloadKind,
} from "./workload.ts";

/** Clients only name the room and its methods. */
const marks = markedRoom({ mark: 0 });
const stuck = stuckRoom({ mark: 0 });
/** A healthy call takes less, also between sites. */
const METHOD_MS_MAX = 2_500;
/** By then, a call that hangs is in the slow runner. */
const HUNG_MS = 300;
const RETRIED: PromisedTime = {
  ms: 80_000,
  promise: "a timer that has thrown runs again after a minute (guide/deploys.md)",
};
const HELD_MS = 500;
/** Only the first release calls this room, because a later call would start its timer again. */
const IDLE_ROOM = "idle";

/** An operator deploys one release after the other, while clients call its rooms and place orders. */
export const deploys: WorkloadKind = {
  machines: [codeMachine(loadForSteps, simulatedRunners(loadRelease)), appMachine()],
  options: { runnerLimits: { methodMsMax: METHOD_MS_MAX } },
  loadMs: 1_200,
  steps: [...STEPS_BY_PROTOCOL.deploys, "install", "effects deliver", "reserve", "decide", "kv call"],
  always: ["workload"],
  events: [
    "deploy under faults",
    "deploy refused",
    "order repeated",
    "order completed again",
    "outcome in pieces",
    "hanging call stopped",
  ],
  create: (run, cluster, connect) => new Deploys(run, cluster, connect),
};

class Deploys implements Workload {
  readonly targets: readonly Target[];
  readonly strikes: Orders["strikes"];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #connectOperator: () => VirtualClient;
  readonly #orders: Orders;
  readonly #runners: RunnerStrikes;
  readonly #chains = new Chains();
  readonly #ids: readonly string[];
  /** By room: the highest mark that a client has got from it. */
  readonly #seen = new Map<string, number>();
  #mark = 0;
  #first: Deploy | null = null;
  #deploying: Promise<unknown> = Promise.resolve();

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]) {
    this.#run = run;
    this.#cluster = cluster;
    this.#connectOperator = () => connect(usesTokens(run.config) ? { token: "admin" } : {});
    this.#orders = new Orders(run, cluster, connect);
    this.#runners = new RunnerStrikes(cluster);
    this.strikes = { ...this.#orders.strikes, ...this.#runners.strikes };
    cluster.observe(new RunRecordChecker(run));
    this.#ids = drawNames(run.random("marked rooms"), 4);
    this.targets = [...this.#ids.map((id) => roomTarget(APP_MACHINE, `marks/${id}`)), ...this.#orders.targets];
  }

  async prepare(client: VirtualClient): Promise<void> {
    // Waiting a minute for the timer takes as long as ten runs.
    const isRetryQuick = this.#run.config.lowLimits?.["app.timerRetryMs"] !== undefined;
    const hasFlaw = this.#run.random("flaw").below(isRetryQuick ? 2 : 32) === 0;
    await this.#deploy({ mark: ++this.#mark, ...(hasFlaw ? { flaw: "timer" } : {}) }, STUCK_MS);
    await client.room(marks).at(IDLE_ROOM, PATIENT).touch({ peer: this.#ids[0]!, timerMs: 0 });
    this.#first = await this.#operate((operator) => queryCode(operator, MAIN_GROUP, { kind: "whole" }, PATIENT));
    if (isRetryQuick) await client.room(stuck).at("timer", PATIENT).arm();
    await this.#serveBesideHang(client);
    this.#orders.start();
  }

  /** Only the group of one room gets a deploy. An outcome of the old code follows. The room then sends to the others, and moves. */
  async stageMoves(client: VirtualClient, move: MoveTarget): Promise<void> {
    const { world } = this.#run;
    if (this.#run.random("staged deploy").below(2) === 0) return;
    const [id] = this.#ids as [string];
    const { group } = await client.client.groups.locate(APP_MACHINE, `marks/${id}`, PATIENT);
    const submitHeld = await this.#holdOutcome(id);
    const release = this.#cluster.stepTraps.intercept(
      (command) => command.step === "install" && command.group !== group,
      Infinity,
      ({ clock, submit, done }) => void clock.after(HELD_MS, () => submit(done)),
    );
    const mark = ++this.#mark;
    this.#run.spawn((this.#deploying = this.#deploy({ mark }, STUCK_MS).finally(release)));
    const findOldCode = async (): Promise<Problem> => {
      const answer = await this.#see(id, () => client.room(marks).at(id, PATIENT).mark());
      return answer.mark < mark ? `room ${id} does not get code ${mark}` : "";
    };
    await eventually(world, "U3", findOldCode, { pollMs: 10 });
    submitHeld();
    await Promise.all(this.#ids.map((peer) => client.room(marks).at(id, PATIENT).touch({ peer, timerMs: null })));
    await move(this.targets[0]!);
    await this.#see(id, () => client.room(marks).at(id, PATIENT).mark());
    await this.#deploying;
  }

  async work(endMs: number): Promise<void> {
    await Promise.all([this.#deployUntil(endMs), this.#operate((client) => this.#sendLarge(client, endMs))]);
  }

  async #deployUntil(endMs: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`deploys until ${endMs}`);
    for (await world.sleep(random.below(400)); world.nowMs < endMs; await world.sleep(random.below(400))) {
      const deploy = (): Promise<void> =>
        this.#deploy({ mark: ++this.#mark }, 1_000).then(
          () => this.#run.hit("deploy under faults"),
          (error: unknown) => {
            if (!String(error).includes(UNLOADABLE)) throw error;
          },
        );
      await attempt(deploy);
    }
  }

  /** It has a client of its own, because large results may end a session. */
  async #sendLarge(client: VirtualClient, endMs: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`large outcomes until ${endMs}`);
    for (await world.sleep(random.below(1_000)); world.nowMs < endMs; await world.sleep(random.below(1_000))) {
      const [id, peer] = sample(random, this.#ids, 2) as [string, string];
      const touch = () => client.room(marks).at(id, { timeoutMs: 1_000 }).touch({ peer, timerMs: null, isLarge: true });
      const { outcome } = await attemptDated(this.#cluster, () => this.#see(id, touch));
      if (outcome === "ok") this.#run.hit("outcome in pieces");
    }
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    if (random.below(3) === 0) return this.#orders.place(client, random, options);
    const [id, other, last] = sample(random, this.#ids, 3) as [string, string, string];
    const marked = client.room(marks).at(id, options);
    const input = { peer: random.pick(this.#ids), timerMs: random.pick([null, null, 0, 5, 200]) };
    const touch = (): Promise<Answer> => marked.touch(input);
    const look = random.pick([() => marked.look(), () => marked.decline().then(() => marked.look(), answerIn)]);
    const isDeclined = random.below(2) === 0;
    // After an abort, the runner has a state that the log has not.
    const transact = async (): Promise<Answer> => {
      const body: Parameters<VirtualClient["transact"]>[0] = async (tx) => {
        const rooms = tx.room(marks);
        const { count } = await rooms.at(id).mark();
        rooms.at(id).touch({ ...input, after: count });
        rooms.at(other).touch(input);
        if (isDeclined) rooms.at(last).decline();
      };
      const rival = isDeclined ? null : attemptDated(this.#cluster, () => this.#see(id, touch));
      await Promise.all([rival, client.transact(body, options).catch(answerIn)]);
      return look();
    };
    const ask = random.pick([() => marked.mark(), touch, touch, look, transact]);
    const { outcome } = await attemptDated(this.#cluster, () => this.#see(id, ask));
    return outcome === "ok";
  }

  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    await this.#requireOneDeploy(client);
    // An order that an operator has given up may still arrive, and turn this one away.
    await eventually(run.world, "U3", async () => {
      const { outcome } = await attempt(() => this.#deploy({ mark: ++this.#mark }, STUCK_MS));
      return outcome === "ok" ? "" : "no deploy succeeds";
    });
    await this.#requireRefusal(run.random("refusal").pick(["migration", "load"] as const));
    await this.#installLate(client);
    await this.#forgeOutcome(client);
    await this.#checkRooms(client, this.#mark);
    await this.#orders.verify(client);
  }

  async verifyCopy(client: VirtualClient, { isBackup }: Copy): Promise<void> {
    await this.#requireOneDeploy(client);
    if (isBackup) await this.#orders.verifyCopy(client);
  }

  async #operate<T>(work: (operator: VirtualClient) => Promise<T>): Promise<T> {
    const operator = this.#connectOperator();
    try {
      return await work(operator);
    } finally {
      await operator.close();
    }
  }

  /** In most runs, the call still hangs in the dense phase. */
  async #serveBesideHang(client: VirtualClient): Promise<void> {
    const run = this.#run;
    let isHanging = true;
    const spin = (operator: VirtualClient): Promise<void> => operator.room(stuck).at("call", PATIENT).spin();
    const ended = this.#operate((operator) => spin(operator).then(() => "a result", String)).finally(
      () => (isHanging = false),
    );
    run.spawn(ended);
    await run.world.sleep(HUNG_MS);
    await Promise.all(this.#ids.map((id) => this.#see(id, () => client.room(marks).at(id, PATIENT).look())));
    // The method is stopped after a fixed time (guide/deploys.md), which other calls may outlast under low limits.
    if (!isHanging && run.world.hasDefaultLimits)
      run.fail("U12", `other rooms were not served before a call that hangs ended with ${await ended}`);
    if (run.random("hang").below(8) > 0) return;
    if (!(await ended).includes(ON_PURPOSE)) run.fail("U12", `a call that hangs ends with ${await ended}`);
    run.hit("hanging call stopped");
  }

  /** Runs a method, and keeps its outcome from the log. Returns the function that submits it. */
  #holdOutcome(id: string): Promise<() => void> {
    return new Promise((resolve) => {
      this.#cluster.stepTraps.intercept(
        ({ step, session }) => step === "call" && session !== 0,
        1,
        ({ clock, submit, done }) => resolve(() => void clock.after(0, () => submit(done))),
      );
      this.#run.spawn(this.#operate((operator) => attempt(() => operator.room(marks).at(id, PATIENT).look())));
    });
  }

  async #forgeOutcome(client: VirtualClient): Promise<void> {
    const key = `marks/${IDLE_ROOM}`;
    const { group } = await client.client.groups.locate(APP_MACHINE, key, PATIENT);
    const error: unknown = await this.#operate(async (operator) => {
      const { id } = await queryCode(operator, group, { kind: "about" }, PATIENT);
      const forged = commandOf(key, encodeFailure(null, { deploy: id, dateMs: null }, "refusal", "forged"));
      return routerOf(operator.client)
        .callerOf(group)
        .call(APP_MACHINE, forged, PATIENT)
        .catch((thrown: unknown) => thrown);
    });
    if (!(error instanceof QuorateError) || error.code !== "BAD_COMMAND")
      this.#run.fail("U10", `the outcome that a client has made ends with: ${String(error)}`);
  }

  /** Sends what a deposed leader may still have under way: its copy of an earlier deploy. */
  async #installLate(client: VirtualClient): Promise<void> {
    const { group } = await client.client.groups.locate(APP_MACHINE, `marks/${IDLE_ROOM}`, PATIENT);
    const first = this.#first!;
    const id = await this.#operate((operator) => callCode(operator, group, { kind: "install", ...first }, PATIENT));
    if (id <= first.id) this.#run.fail("U2", `group ${group} has returned to deploy ${id}`);
  }

  #deploy(release: Release, timeoutMs: number): Promise<void> {
    // The flaw of a load shows only on the nodes, as with another version of Node.
    const app = loadRelease(JSON.stringify(release.flaw === "load" ? { mark: release.mark } : release));
    const [bundle, options] = [
      {
        file: "app.ts",
        code: JSON.stringify(release),
        manifest: app.manifest,
        startRunner: simulatedRunners(() => app),
      },
      { force: false, timeoutMs },
    ];
    return this.#operate(async (operator) => {
      const { clock } = operator.process;
      const plan = await planDeploy(operator, clock, bundle, options);
      const { behind } = await applyDeploy(operator, clock, bundle, plan, options);
      if (behind.length > 0)
        throw new QuorateError("DEADLINE", `group ${behind[0]!.group} has not switched`, { outcome: "applied" });
    });
  }

  async #see(id: string, ask: () => Promise<Answer>): Promise<Answer> {
    const before = this.#seen.get(id) ?? 0;
    const answer = await ask();
    const { mark } = answer;
    this.#chains.add(id, answer);
    if (mark < before) this.#run.fail("U2", `room ${id} has returned from code ${before} to code ${mark}`);
    this.#seen.set(id, Math.max(mark, this.#seen.get(id) ?? 0));
    return answer;
  }

  #requireOneDeploy(client: VirtualClient): Promise<void> {
    return eventually(this.#run.world, "U3", async () => {
      const ids = (await readDeploys(client, PATIENT)).map(({ deploy }) => deploy?.id);
      return ids.every((id) => id === ids[0]) ? "" : `the groups have the deploys ${ids.join(", ")}`;
    });
  }

  async #requireRefusal(flaw: "migration" | "load"): Promise<void> {
    const error: unknown = await this.#deploy({ mark: this.#mark + 2, flaw }, STUCK_MS).catch(
      (thrown: unknown) => thrown,
    );
    if (!(error instanceof QuorateError) || error.code !== "BAD_OPTION")
      this.#run.fail("U4", `a deploy with a flaw in its ${flaw} ends with: ${String(error)}`);
    this.#run.hit("deploy refused");
  }

  async #checkRooms(client: VirtualClient, mark: number): Promise<void> {
    const run = this.#run;
    const rooms = [...this.#ids, IDLE_ROOM].map((id) => client.room(marks).at(id, PATIENT));
    for (const marked of rooms) {
      const [{ mark: found }, state] = [await marked.mark(), await marked.read()];
      const { passed } = state;
      const broken = this.#chains.findBreak(marked.id, state);
      if (broken !== "") run.fail("U9", broken);
      if (state.overtakers > 0 && !this.#runners.haveKilledAgain)
        run.fail("U11", `${state.overtakers} calls have overtaken the timer of room ${marked.id}`);
      if (found !== mark)
        run.fail("U4", `room ${marked.id} runs code ${found}, but ${mark} was the last to be accepted`);
      if (passed.join() !== [passed[0], ...migrationsUpTo(mark, passed[0])].join())
        run.fail("U5", `under code ${mark}, room ${marked.id} has passed [${passed.join()}]`);
    }
    const readRooms = () => Promise.all(rooms.map((marked) => marked.read()));
    const findArmed = async (): Promise<Problem> => {
      const states = [...(await readRooms()), await client.room(stuck).at("timer", PATIENT).read()];
      return states.some(({ isArmed }) => isArmed) ? `a timer is still set in ${JSON.stringify(states)}` : "";
    };
    const findUnheard = async (): Promise<Problem> => {
      const states = await readRooms();
      const lacking = states.reduce((sum, { sent, heard }) => sum + sent - heard, 0);
      return lacking === 0 ? "" : `the rooms stay at ${JSON.stringify(states)}`;
    };
    await eventually(run.world, "U6", findArmed, { within: RETRIED, pollMs: 2_000 });
    await eventually(run.world, "Q3", findUnheard, { pollMs: 2_000 });
  }
}

/** Returns what a room has said in a refusal. Throws any other error. */
function answerIn(error: unknown): Answer {
  const [said] =
    (error instanceof QuorateError && error.code === "REFUSED" && /\{"mark".*\}/u.exec(error.message)) || [];
  if (said === undefined) throw error;
  return JSON.parse(said) as Answer;
}
