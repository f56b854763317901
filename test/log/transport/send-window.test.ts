import assert from "node:assert/strict";
import { test } from "node:test";
import { ENTRY_WINDOW, SendWindow, SNAPSHOT_WINDOW } from "../../../packages/log/src/transport/send-window.ts";

/** A sender of pieces of one size, each of which advances the position by 1. */
function start(limits = ENTRY_WINDOW, pieceBytes = 1 << 20) {
  const window = new SendWindow(limits);
  let nowMs = 0;
  window.onRequest(0, nowMs);
  const fill = () => {
    const from = window.position;
    while (window.hasRoom) window.onSent(window.position + 1, pieceBytes, nowMs);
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

test("on a long link, entries get the live window and a snapshot 8 MiB; on a short one, one piece is in flight", () => {
  for (const roundMs of [150, 300, 1_000]) {
    assert.equal(start().run(10, roundMs), 16);
    assert.equal(start(ENTRY_WINDOW, 1_000).run(10, roundMs), 256);
    assert.equal(start(SNAPSHOT_WINDOW).run(10, roundMs), 8);
  }
  assert.equal(start().run(10, 1), 1);
});

test("on a slow link, most pieces travel alone, and never more than two", () => {
  const { window, fill, after } = start();
  const inFlight = Array.from({ length: 100 }, (_, arrived) => {
    fill();
    window.onRequest(arrived + 1, after(1_000));
    return window.position - arrived;
  });
  assert.equal(Math.max(...inFlight), 2);
  assert.ok(inFlight.filter((count) => count === 1).length >= 75);
});

test("after a loss of entries, the window grows again at once", () => {
  const { window, fill, run, after } = start();
  run(10, 300);
  const { position } = window;
  fill();
  window.onRequest(position, after(700));
  assert.equal(run(6, 300), 16);
});

test("on a very long link, the early retry of a snapshot's receiver is no loss", () => {
  const { window, fill, run, after } = start(SNAPSHOT_WINDOW);
  run(10, 600);
  const { position } = window;
  fill();
  window.onRequest(position, after(500));
  assert.equal(fill(), 0);
});

test("the window shrinks while pieces queue up, and recovers from a round trip that was too short to be true", () => {
  const { run } = start(SNAPSHOT_WINDOW);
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

test("a large first piece is not repeated with each heartbeat, and its copies back off", () => {
  const { window, fill, after } = start();
  fill();
  const copiesMs = [];
  for (let nowMs = 0; nowMs < 5_000;) {
    window.onRequest(0, (nowMs = after(50)));
    if (fill() > 0) copiesMs.push(nowMs);
  }
  assert.deepEqual(copiesMs, [1_000, 2_000, 4_000]);
});

test("a piece that arrives before its copy is sent still shows the round trip", () => {
  const { window, fill, after } = start();
  fill();
  window.onRequest(0, after(1_100));
  window.onRequest(1, after(100));
  assert.equal(window.roundMs, 1_200);
});
