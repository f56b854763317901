import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { election, lock } from "@quorate/lock";
import { LogOfOne, settled, TestCaller, want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

function setUp() {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const caller = new TestCaller(log, clock, 1, 60_000);
  const self = lock(caller, clock, { owner: "self" });
  const other = lock(new TestCaller(log, clock, 2, 60_000), clock, { owner: "other" });
  async function timeOut(names, options = {}, lateMs = 0) {
    const limited = { timeoutMs: 2_000, ...options };
    let error;
    self.acquire(names, limited).catch((thrown) => (error = thrown));
    await clock.pass(limited.timeoutMs + lateMs);
    assert.deepEqual([error?.code, error?.outcome], ["DEADLINE", "not-applied"]);
    return error;
  }
  return { log, caller, self, other, timeOut };
}

const SHARED = { mode: "shared" };
const permits = (take) => ({ permits: { take, of: 2 } });

for (const { what, held, names = "a", options, holder } of [
  { what: "another client's lock", held: { other: ["a"] }, holder: "other" },
  { what: "its own lock", held: { self: ["a"] }, holder: "self" },
  { what: "an upgrade of a shared lock", held: { other: ["a", SHARED], self: ["a", SHARED] }, holder: "self" },
  { what: "two locks, of which it holds one", held: { other: ["a"], self: ["b"] }, names: ["a", "b"], holder: "self" },
  {
    what: "two locks, of which it can share one",
    held: { self: ["a", SHARED], other: ["b"] },
    names: ["a", "b"],
    options: SHARED,
    holder: "other",
  },
  {
    what: "a permit that another client can free",
    held: { self: ["a", permits(1)], other: ["a", permits(1)] },
    options: permits(1),
    holder: "other",
  },
  {
    what: "its own permit",
    held: { other: ["a", permits(1)], self: ["a", permits(1)] },
    options: permits(2),
    holder: "self",
  },
])
  test(`a client that waits for ${what} learns who holds it, and since when`, async () => {
    const scene = setUp();
    for (const [owner, request] of Object.entries(held)) await scene[owner].acquire(...request);
    scene.log.advanceTo(scene.log.logTimeMs + 7_000);
    const { reason, detail, message } = await scene.timeOut(names, options);
    assert.equal(reason, holder === "self" ? "lock-held-by-self" : "lock-busy");
    // The 2 s of the wait count, although the log was idle.
    assert.deepEqual([detail.holder, detail.heldForMs, detail.busyLock], [holder, 9_000, held[holder][0]]);
    assert.match(message, new RegExp(`"${holder}" acquired . 9.0 s ago`, "u"));
  });

test("a client that waits for a lease learns how long it lasts, and is told of no session", async () => {
  const { other, timeOut } = setUp();
  await other.lease("a", { ttlMs: 30_000, value: new Uint8Array(0) });
  const { detail, message } = await timeOut("a");
  assert.equal(detail.leaseLeftMs, 28_000);
  assert.match(message, /An unnamed client acquired a 2.0 s ago, as a lease with 28.0 s left/u);
});

test("a lock without a holder is busy behind an earlier waiter, and during its delay", async () => {
  const { log, other, timeOut } = setUp();
  await other.acquire("a");
  log.acquire(3, 1, [want("a"), want("b")]);
  assert.match((await timeOut("b")).message, /busy. An earlier request waits for b/u);
  log.endSessions(2);
  assert.match((await timeOut("a")).message, /busy.*lock delay/u);
});

test("a request without an answer blames the cluster, whatever the lock's name says", async () => {
  const { caller, timeOut } = setUp();
  caller.heldBack.add("acquire");
  assert.equal((await timeOut("the lock is busy")).reason, "lock-unanswered");
});

const hang = () => new Promise(() => undefined);
const deny = () => Promise.reject(new QuorateError("DENIED", "no right", { outcome: "not-applied" }));
for (const { what, read, timeoutMs, reason } of [
  { what: "the cluster falls silent during the wait", read: hang, timeoutMs: 2_000, reason: "lock-unanswered" },
  { what: "the wait is too short to look up the holder", read: hang, timeoutMs: 50, reason: "lock-busy" },
  { what: "the right is revoked during the wait", read: deny, timeoutMs: 2_000, reason: "lock-busy" },
])
  test(`if ${what}, the reason is ${reason}, and the lock request is withdrawn`, async () => {
    const { log, caller, other, timeOut } = setUp();
    await other.acquire("a");
    caller.read = read;
    assert.equal((await timeOut("a", { timeoutMs }, 200)).reason, reason);
    assert.equal(log.status(1, 1), "none");
  });

test("with ifAvailable, no call waits, and no code runs without the lock", async () => {
  const { caller, self, other } = setUp();
  const options = { ifAvailable: true };
  await other.acquire("a", SHARED);
  assert.equal(await self.withLock("a", () => assert.fail("it has no lock"), options), null);
  assert.equal(await self.tryAcquire("a", options), null);
  const busy = { code: "DEADLINE", reason: "lock-busy", message: /"other"/u };
  await assert.rejects(self.acquire("a", options), busy);
  await assert.rejects(election("a", caller, self).campaign(new Uint8Array(), options), busy);
  await settled();
  assert.equal((await self.describe("a")).waiterCount, 0);
  assert.equal(await self.withLock("a", (held) => held.state, { ...options, ...SHARED }), "held");
});

test("a mode that is unknown, or contradicts another option, is refused", async () => {
  const { self } = setUp();
  const unknown = ["read", 0o644, null].map((mode) => ({ mode }));
  const contradicting = [
    { ...SHARED, shared: false },
    { mode: "exclusive", permits: { take: 1, of: 2 } },
  ];
  for (const options of [...unknown, ...contradicting])
    await assert.rejects(self.withLock("a", assert.fail, options), { code: "BAD_OPTION", message: /mode/u });
});
