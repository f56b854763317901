import assert from "node:assert/strict";
import { test } from "node:test";
import { election, lock, lockMachine } from "@quorate/lock";
import { LogOfOne, TestCaller, want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

const { result, answer, event } = lockMachine.codecs;

const calling = (reply) => ({ call: async () => ({ bytes: result.encode(reply) }) });
const watching = (sent) => ({
  async *watch() {
    yield { bytes: event.encode(sent) };
  },
});
const BUSY = calling({ kind: "busy", delayedUntilMs: 0 });
const VALID = { read: async () => ({ bytes: answer.encode({ kind: "validate", held: true }) }) };
const DELAYED = watching({ kind: "claim", status: { claim: 1, state: "delayed", token: 0, untilMs: 9 } });

for (const [what, replies, asked, got, run] of [
  ["acquire", BUSY, "acquire", "busy", ({ locks }) => locks.acquire("a")],
  ["tryAcquire", calling({ kind: "forced", claims: [] }), "acquire", "forced", ({ locks }) => locks.tryAcquire("a")],
  ["forceRelease", BUSY, "force", "busy", ({ locks }) => locks.forceRelease("a", { allHolders: true, reason: "" })],
  ["release", BUSY, "release", "busy", ({ term }) => term.resign()],
  ["proclaim", BUSY, "proclaim", "busy", ({ term }) => term.proclaim(new Uint8Array(0))],
  ["describe", VALID, "describe", "validate", ({ locks }) => locks.describe("a")],
  ["leader", VALID, "leader", "validate", ({ boss }) => boss.leader()],
  ["observe", DELAYED, "watch", "claim", ({ boss }) => boss.observe().next()],
  ["a waiter", watching({ kind: "leader", leader: null }), "watch", "leader", ({ locks }) => locks.acquire("taken")],
  [
    "onDelayed",
    { ...DELAYED, ...VALID },
    "claim",
    "validate",
    ({ locks }) => locks.acquire("taken", { onDelayed() {} }),
  ],
] as const)
  test(`${what} reports a reply of another kind as a mismatch of versions`, async () => {
    const [log, clock] = [new LogOfOne(), new TestClock()];
    const caller = new TestCaller(log, clock, 1);
    const locks = lock(caller, clock);
    const boss = election("boss", caller, locks);
    log.acquire(2, 1, [want("taken")]);
    const term = await boss.campaign(new Uint8Array(0));
    Object.assign(caller, replies);
    await assert.rejects(run({ locks, boss, term }), { code: "BAD_COMMAND", detail: { asked, got } });
  });

test("forceRelease revokes other holders than that of its token only if it is told to", async () => {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const locks = lock(new TestCaller(log, clock, 1), clock);
  const { token } = await locks.acquire("a");
  const lacking = [{}, { token: undefined }, { token: 0 }, { allHolders: false }, { token: undefined, now: true }];
  const refusal = { code: "BAD_OPTION", outcome: "not-applied", message: /allHolders: true/u };
  for (const options of [...lacking, { token, allHolders: true }])
    await assert.rejects(locks.forceRelease("a", { ...options, reason: "stuck" }), refusal);
  assert.deepEqual(await locks.forceRelease("a", { token: token + 1, reason: "stuck" }), []);
  assert.deepEqual(await locks.audit(), []);
  const [revoked] = await locks.forceRelease("a", { allHolders: true, reason: "stuck" });
  assert.equal(revoked.token, token);
});
