import assert from "node:assert/strict";
import { test } from "node:test";
import { DigestExchange } from "../../../../packages/log/src/replica/audit/digest-exchange.ts";
import { Calls, nothing } from "../fakes.ts";

function start(otherMembers: number[]) {
  const calls = new Calls();
  const applier = { appliedTo: 1, digest: 5, composite: { revision: 0 } };
  const context = {
    limits: { digestMs: 100 },
    sender: nothing,
    send: (_from, _to, { slot }) => calls.of("slot")(slot),
  };
  const exchange = new DigestExchange(context as never, { otherMembers } as never, applier as never);
  return { exchange, applier, sendAt: (nowMs: number): string => (exchange.send(nowMs), calls.take().join()) };
}

test("a digest is sent after a change or on request, at most once per interval", () => {
  const { exchange, applier, sendAt } = start([2]);
  assert.deepEqual([sendAt(100), exchange.dueMs], ["slot 1", Infinity]);
  applier.appliedTo = 2;
  assert.deepEqual([exchange.dueMs, sendAt(199), sendAt(200), sendAt(900)], [200, "", "slot 2", ""]);
  exchange.repeat();
  assert.equal(sendAt(900), "slot 2");
});
