import assert from "node:assert/strict";
import { test } from "node:test";
import { RequestQueue } from "../../packages/client/src/requests/request-queue.ts";
import { Shedding } from "../../packages/client/src/requests/shedding.ts";

const TIMEOUT_MS = 10_000;
const STEP_MS = 100;

/**
 * Offers ten requests a second until `loadMs`, to a server that answers two every `gapMs`.
 * Returns the times at which the queue has sent a request.
 */
function overload({ work, gapMs, loadMs }) {
  let nowMs = 0;
  const queue = new RequestQueue({ nowMs: () => nowMs }, { firstCount: 2 });
  const waiting = new Set();
  const inFlight = [];
  const sentTimes = [];
  const send = (request) => {
    queue.noteSent(request, nowMs);
    inFlight.push(request);
    sentTimes.push(nowMs);
  };
  const offer = () => {
    const times = { startedMs: nowMs, timeoutMs: TIMEOUT_MS, deadlineMs: nowMs + TIMEOUT_MS };
    const request = { ...times, content: { bytes: new Uint8Array(1) }, work, place: null };
    if (queue.join(request)) return send(request);
    queue.add(request);
    waiting.add(request);
  };
  const expire = (request) => {
    waiting.delete(request);
    queue.noteExpiry(request, nowMs);
    queue.leave(request, false);
  };
  const answer = () => {
    for (const request of inFlight.splice(0)) queue.leave(request, true);
    while (inFlight.length < 2 && waiting.size > 0) {
      const request = queue.take(nowMs);
      waiting.delete(request);
      if (queue.mustShed(request, nowMs)) queue.leave(request, false);
      else send(request);
    }
  };
  for (; nowMs < loadMs || waiting.size > 0; nowMs += STEP_MS) {
    for (const request of waiting) if (request.deadlineMs <= nowMs) expire(request);
    if (nowMs % gapMs === 0) answer();
    if (nowMs < loadMs) offer();
  }
  return sentTimes;
}

test("a backlog ends with the overload, also if the answers come seconds apart", () => {
  for (const work of [undefined, "begins"])
    for (const gapMs of [500, 2_400, 3_000])
      for (let loadMs = 20_000; loadMs < 40_000; loadMs += 1_000) {
        const lateMs = overload({ work, gapMs, loadMs }).at(-1) - loadMs;
        assert.ok(lateMs <= TIMEOUT_MS / 10, `${lateMs} ms late: ${JSON.stringify({ work, gapMs, loadMs })}`);
      }
});

test("a request that need not wait ends the shedding, unless it joins slow ones in flight", () => {
  const shedsAfterPass = ({ latencyMs, isAlone }) => {
    const shedding = new Shedding(() => latencyMs);
    for (const nowMs of [0, 1_000]) shedding.noteMiss(TIMEOUT_MS, nowMs);
    shedding.notePass(isAlone);
    return shedding.sheds(TIMEOUT_MS, 1_500, 2_500);
  };
  assert.equal(shedsAfterPass({ latencyMs: 300, isAlone: false }), false);
  assert.equal(shedsAfterPass({ latencyMs: 3_000, isAlone: true }), false);
  assert.equal(shedsAfterPass({ latencyMs: 3_000, isAlone: false }), true);
});
