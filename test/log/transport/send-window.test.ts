import assert from "node:assert/strict";
import { test } from "node:test";
import { SendWindow } from "../../../packages/log/src/transport/send-window.ts";

/** A sender of pieces of 1 MiB, each of which advances the position by 1. */
function start() {
  const window = new SendWindow(1 << 20, 1_000);
  let nowMs = 0;
  window.onRequest(0, nowMs);
  const fill = () => {
    const from = window.position;
    while (window.hasRoom) window.onSent(window.position + 1, nowMs);
    return window.position - from;
  };
  /** Returns how many pieces the last round trip has carried. */
  const run = (rounds: number, roundMs: number) => {
    let count = 0;
    for (let round = 0; round < rounds; round++) {
      count = fill();
      window.onRequest(window.position, (nowMs += roundMs));
    }
    return count;
  };
  return { window, fill, run, after: (ms: number) => (nowMs += ms) };
}

test("up to 8 MiB are in flight on a long link, and one piece on a short or a slow one", () => {
  assert.deepEqual(
    [150, 1, 1_000].map((roundMs) => start().run(10, roundMs)),
    [8, 1, 1],
  );
});

test("the window shrinks while pieces queue up, and recovers from a round trip that was too short to be true", () => {
  const { run } = start();
  run(1, 30);
  assert.equal(run(20, 150), 8);
  assert.ok(run(3, 220) < 4);
});

test("a repeated request sends the pieces again only after they are overdue", () => {
  const { window, fill, run, after } = start();
  run(10, 150);
  const { position } = window;
  fill();
  window.onRequest(position, after(200));
  assert.equal(fill(), 0);
  window.onRequest(position, after(200));
  assert.deepEqual([window.position, fill()], [position, 1]);
});
