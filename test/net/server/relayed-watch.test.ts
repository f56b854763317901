import assert from "node:assert/strict";
import { test } from "node:test";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { RelayedEvents } from "../../../packages/net/src/server/relayed-events.ts";
import { RELAYED_WINDOW_BYTES, RelayedWatch } from "../../../packages/net/src/server/relayed-watch.ts";

/** Starts watches whose events may take `bytesMax` together. An event counts one byte more than it has. */
function setUp(bytesMax = Infinity) {
  const log = [];
  const link = { cancel: (id) => log.push(`cancel ${id}`), send: ({ id, bytes }) => log.push(`more ${id} ${bytes}`) };
  const events = new RelayedEvents(bytesMax, createCounters());
  const start = (id) => {
    const watch = new RelayedWatch(
      link,
      events,
      () => undefined,
      () => log.push(`ended ${id}`),
    );
    watch.setId(id);
    const emit = (...sizes) => {
      for (const size of sizes) watch.received({ kind: "event", id, revision: 0, bytes: new Uint8Array(size - 1) });
    };
    return Object.assign(watch, { emit });
  };
  return { log, start };
}

test("a pull takes events until it has its bytes, and one at least", () => {
  const watch = setUp().start(1);
  watch.emit(5, 5, 5, 5, 5);
  assert.deepEqual(
    [0, 10, 100, 100].map((bytesMax) => watch.pull(bytesMax).length),
    [1, 2, 2, 0],
  );
});

test("the other node may send more each time half of the window was pulled", () => {
  const { log, start } = setUp();
  const watch = start(1);
  const half = RELAYED_WINDOW_BYTES.value / 2;
  for (const size of [half - 1, 1, 1]) {
    watch.emit(size);
    watch.pull(1);
  }
  assert.deepEqual(log, [`more 1 ${half}`]);
});

test("the end of a relayed watch reaches its next pull with code and reason, and needs no cancellation", () => {
  for (const [frame, code, message] of [
    [{ kind: "error", code: "COMPACTED", message: "gone" }, "COMPACTED", "gone"],
    [{ kind: "watch-ended", why: "replaced" }, "CLOSED", "replaced"],
    [{ kind: "pong" }, "CLOSED", "answered with a pong"],
  ]) {
    const { log, start } = setUp();
    const watch = start(1);
    watch.received(frame);
    assert.throws(() => watch.pull(1), { code, message });
    watch.close();
    assert.deepEqual(log, ["ended 1"]);
  }
});

test("beyond the limit for all events, the watch that has waited longest with events is ended", () => {
  const { log, start } = setUp(20);
  const [emptied, slow, reading, last] = [1, 2, 3, 4].map(start);
  emptied.emit(10);
  emptied.pull(100);
  reading.emit(5, 5);
  slow.emit(5);
  reading.pull(1);
  last.emit(10);
  assert.deepEqual(log, []);
  last.emit(1);
  assert.deepEqual(log.splice(0), ["cancel 2", "ended 2"]);
  last.emit(5);
  assert.deepEqual(log, ["cancel 3", "ended 3"]);
});

test("a closed watch is cancelled at the other node, and its events no longer count", () => {
  const { log, start } = setUp(10);
  const closed = start(1);
  closed.emit(10);
  closed.close();
  start(2).emit(10);
  assert.deepEqual([log, closed.pull(1)], [["cancel 1", "ended 1"], []]);
});
