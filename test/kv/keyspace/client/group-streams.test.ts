import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { GroupStreams } from "@quorate/kv";

/** Opens a stream whose replies are 1, 2, 3 and so on. */
function open(streams, group, signal?) {
  const stream = { group, pulls: 0, stopped: null };
  streams.open(stream, signal, (stopped) => {
    stream.stopped = stopped;
    return { [Symbol.asyncIterator]: () => ({ next: async () => ({ value: ++stream.pulls }) }) };
  });
  return stream;
}

test("the end of the loop stops all streams, and leaves no listener in the caller's signal", () => {
  const streams = new GroupStreams();
  const { signal } = new AbortController();
  const opened = [open(streams, 2, signal), open(streams, 3, signal)];
  streams.end();
  assert.deepEqual(
    opened.map(({ stopped }) => stopped.aborted),
    [true, true],
  );
  assert.deepEqual([streams.all, getEventListeners(signal, "abort")], [[], []]);
});
