import assert from "node:assert/strict";
import { test } from "node:test";
import { TokensFile } from "../../../sim/src/world/tokens-file.ts";

test("T1 ignores a stranger's invalid hello that reaches the port, but not a reply to it", () => {
  const violations = [];
  const received = [];
  const file = new TokensFile({ time: { nowMs: 0 }, report: (...violation) => violations.push(violation) }, 1, []);
  file.deny();
  let stranger;
  const open = (events) => {
    stranger = events;
    return { send() {}, close() {}, terminate() {}, ping() {}, queuedBytes: 0 };
  };
  const port = { message: (bytes) => received.push(...bytes), opened() {}, alive() {}, drained() {}, closed() {} };
  const socket = file.guard(open, { endOfTurn: (run) => run() })(port);
  stranger.message(Uint8Array.of(0xff));
  assert.deepEqual([received, violations], [[0xff], []]);
  socket.send(Uint8Array.of(1));
  assert.deepEqual(violations, [["T1", "node 1 sends a reply to a client whose token it lacks"]]);
});
