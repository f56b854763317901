import assert from "node:assert/strict";
import { test } from "node:test";
import { APP_MACHINE, appMachine, codeMachine, describeOnce, outcomeCodec } from "@quorate/app";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { storeResult } from "../../packages/app/src/machines/stored-results.ts";
import { Group } from "../machine/keyed-group.ts";

const HOUR_MS = 3_600_000;
const once = describeOnce("accounts/ann", ["charge", 1, 0, "key"]);

test("a result is stored for 24 hours", () => {
  const group = new Group({ machines: [codeMachine(null), appMachine()] });
  const fields = { kind: "outcome", isFiring: false, growth: 0, base: 0, deploy: 0, dateMs: 0, ending: "result" };
  for (let hours = 0; hours < 25; hours += 0.5) {
    const outcome = outcomeCodec.encode({ ...fields, value: encodeCbor(hours), change: null, effects: [] });
    const reply = group.log.call(
      group.log.open(60_000),
      1,
      APP_MACHINE,
      encodeCbor(["accounts/ann", { once, outcome }]),
    );
    assert.equal(decodeCbor(reply.bytes), hours < 24 ? 0 : 24);
    group.log.pass(HOUR_MS / 2);
  }
});

test("the results of a room count against its limit for a day", () => {
  const result = new Uint8Array(17 << 20);
  const [, usage] = storeResult(once, result, undefined, 0);
  assert.throws(() => storeResult(once, result, usage.state, 24 * HOUR_MS), /32 MiB of results/);
  assert.equal(storeResult(once, result, usage.state, 25 * HOUR_MS).length, 2);
});
