import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { describeFindings } from "../../sim/src/campaign/findings.ts";
import { VirtualWorld } from "../../sim/src/world/virtual-world.ts";
import { classOfError, errorOf } from "../model/harness/time-bounds.ts";
import { soakModels } from "./models.ts";
import { soakSimulator } from "./simulator.ts";
import { Turns } from "./turns.ts";

test("a soak lists violations of safety apart from missed bounds of time, each with its command", async () => {
  const turns = new Turns(1, 1);
  turns.run = async (_args, _settings, unlisted) => {
    const failures = [
      { seed: 3, kind: "time", error: "late\n  at stack" },
      { seed: 4, kind: "safety", error: "lost" },
    ];
    appendFileSync(unlisted!["MODEL_REPORT"]!, JSON.stringify({ name: "kv", programs: 0, conditions: {}, failures }));
    return { command: "", hasPassed: false };
  };
  await soakModels(turns, [{ path: "kv.test.ts", name: "kv", world: "small" }], "small", 2, 0);
  soakSimulator(turns, ["soak"], (args) => {
    const findings = [{ kind: "time", what: "seed 5: K1: stuck", command: "replay 5" }];
    writeFileSync(args[args.indexOf("--findings") + 1]!, JSON.stringify(findings));
    return 1;
  });
  soakSimulator(turns, ["soak", "--seed", "6"], () => 1);
  soakSimulator(turns, ["soak", "--seed", "7"], () => 0);

  assert.deepEqual(describeFindings(turns.failures).slice(0, -1), [
    "Violations of safety: 1",
    "  lost\n    MODEL_WORLD=small QUORATE_SEED=4 MODEL_RUNS=1 npm test -- kv.test.ts",
    "Missed bounds of time: 2",
    "  late\n    MODEL_WORLD=small QUORATE_SEED=3 MODEL_RUNS=1 npm test -- kv.test.ts",
    "  seed 5: K1: stuck\n    replay 5",
    "Other failures: 1",
    "  its process failed: see above\n    npm run sim -- soak --seed 6",
  ]);
});

test("the failure of a model counts as a missed bound by its class or invariant, whatever its message says", async (t) => {
  const world = new VirtualWorld();
  t.after(() => world.close());
  assert.equal(await world.until(() => false, 10).catch(classOfError), "time");
  assert.equal(classOfError(errorOf({ invariant: "K1", witness: "a write is lost", atMs: 0 })), "time");
  assert.equal(classOfError(errorOf({ invariant: "Q5", witness: "stuck for 180000 ms", atMs: 0 })), "safety");
  assert.equal(classOfError(new assert.AssertionError({ message: "not within 400 calm ms" })), "safety");
});
