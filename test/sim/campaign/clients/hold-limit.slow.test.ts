import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, runOnce } from "@quorate/sim";
import { scheduleOf } from "../../../../sim/src/faults/schedule.ts";

const SEED = 7;

test("a holder that outlasts its holdMsMax in a calm cluster does not violate K5", async () => {
  const config = configOf(SEED, { seconds: 2, calmSeconds: 3, nodes: 0, without: [], plant: "none" });
  const { kinds, seconds, gapMs, faultsFromMs } = config;
  const { violation } = await runOnce(config, SEED, scheduleOf(SEED, kinds, seconds, gapMs, faultsFromMs));
  assert.equal(violation, null, violation?.witness);
});
