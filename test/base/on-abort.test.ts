import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { forwardAbort, onAbort } from "@quorate/base";

test("a thousand callbacks share one event listener of their signal, and each runs once", () => {
  const controller = new AbortController();
  const calls = new Map<number, number>();
  for (let index = 0; index < 1000; index++) {
    onAbort(controller.signal, () => calls.set(index, (calls.get(index) ?? 0) + 1));
  }
  assert.equal(getEventListeners(controller.signal, "abort").length, 1);
  controller.abort();
  controller.abort();
  assert.equal(calls.size, 1000);
  assert.ok([...calls.values()].every((count) => count === 1));
});

test("an unregistered callback does not run, not even if another one unregisters it while the signal fires", () => {
  const controller = new AbortController();
  const calls: string[] = [];
  onAbort(controller.signal, () => {
    calls.push("first");
    stopThird();
  });
  const stopSecond = onAbort(controller.signal, () => calls.push("second"));
  const stopThird = onAbort(controller.signal, () => calls.push("third"));
  stopSecond();
  controller.abort();
  assert.deepEqual(calls, ["first"]);
});

test("a callback that is registered twice runs twice, and is unregistered one by one", () => {
  const controller = new AbortController();
  let calls = 0;
  const count = (): void => void (calls += 1);
  onAbort(controller.signal, count);
  onAbort(controller.signal, count)();
  onAbort(controller.signal, count);
  controller.abort();
  assert.equal(calls, 2);
});

test("a signal that has fired already calls back at once", () => {
  let calls = 0;
  onAbort(AbortSignal.abort(), () => (calls += 1));
  assert.equal(calls, 1);
});

test("a signal has no listener left once all its callbacks are unregistered, and then accepts new ones", () => {
  const { signal, abort } = abortable();
  const calls: string[] = [];
  const stopFirst = onAbort(signal, () => calls.push("first"));
  const stopSecond = onAbort(signal, () => calls.push("second"));
  stopFirst();
  assert.equal(getEventListeners(signal, "abort").length, 1);
  stopSecond();
  assert.equal(getEventListeners(signal, "abort").length, 0);
  onAbort(signal, () => calls.push("third"));
  stopSecond();
  abort();
  assert.deepEqual(calls, ["third"]);
});

test("a controller aborts with the first of its sources, for the same reason, until it is disconnected", () => {
  const sources = [abortable(), abortable()] as const;
  const signals = sources.map(({ signal }) => signal);
  const [connected, disconnected] = [new AbortController(), new AbortController()];
  forwardAbort(signals, connected);
  forwardAbort(signals, disconnected)();
  sources[1].abort("second");
  sources[0].abort("first");
  assert.equal(connected.signal.reason, "second");
  assert.equal(disconnected.signal.aborted, false);
});

function abortable(): { readonly signal: AbortSignal; abort(reason?: unknown): void } {
  const controller = new AbortController();
  return { signal: controller.signal, abort: (reason) => controller.abort(reason) };
}
