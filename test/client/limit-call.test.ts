import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { limitWait, pause } from "@quorate/client";
import { limitCall, shareTimeLimit } from "../../packages/client/src/retry/limit-call.ts";
import { TestClock } from "../test-clock.ts";
import { track } from "./scripted-nodes.ts";

test("a limit ends a call at most once, and leaves neither a timer nor a listener", async () => {
  for (const [first, expected] of [
    ["time", ["DEADLINE"]],
    ["signal", ["ABORTED"]],
    ["earlier signal", ["ABORTED"]],
    ["stop", []],
  ]) {
    const [clock, controller, codes] = [new TestClock(), new AbortController(), []];
    if (first === "earlier signal") controller.abort();
    const stop = limitCall(clock, 10, controller.signal, (code) => codes.push(code));
    if (first === "time") await clock.pass(10);
    if (first === "signal") controller.abort();
    if (first === "stop") stop();
    assert.deepEqual([clock.timers, getEventListeners(controller.signal, "abort")], [0, []], first);
    controller.abort();
    assert.deepEqual(codes, expected, first);
  }
});

test("a time limit of 0 means none", () => {
  const clock = new TestClock();
  limitCall(clock, 0, undefined, assert.fail);
  assert.deepEqual([clock.timers, shareTimeLimit(clock, { timeoutMs: 0 }, 50)()], [0, { timeoutMs: 0 }]);
});

test("a shared time limit shrinks, but never to 0", () => {
  const clock = new TestClock();
  const remaining = shareTimeLimit(clock, {}, 50);
  assert.deepEqual(
    [20.5, 100].map((ms) => (clock.freeze(ms), remaining().timeoutMs)),
    [30, 1],
  );
});

test("a limited wait ends with its work or at its limit, and a pause of 0 ms ends, too", async () => {
  const clock = new TestClock();
  const wait = (work) => track(limitWait(clock, 10, undefined, work, (code) => ({ code, outcome: "unknown" })));
  const waits = [wait(Promise.resolve()), wait(new Promise(() => undefined)), track(pause(clock, 0))];
  await clock.pass(10);
  assert.deepEqual(
    waits.map(({ state }) => state),
    ["done", "DEADLINE unknown", "done"],
  );
});
