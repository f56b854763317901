import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { decodeLeaseId, lock, lockMachine } from "@quorate/lock";
import { TestClock } from "../../test-clock.ts";
import { LogOfOne, settled, TestCaller } from "../log-of-one.ts";

const TERMS = { ttlMs: 10_000, delayMs: 500 };
const REPEATABLE = { ...TERMS, requestId: "3f2b8c1e-7a54-4d09-b6e2-91c0d5a7f438" };
const ENDED = { code: "LOCK_LOST", reason: "lease-ended" };

function createScene() {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const callers = [1, 2, 3].map((session) => new TestCaller(log, clock, session, 60_000));
  const [ann, ben, cat] = callers.map((caller) => lock(caller, clock));
  return { log, clock, callers, ann, ben, cat };
}

/** Applies the next command of this kind, and then fails as if the wait for its reply had been aborted. */
function loseReply(caller: TestCaller, kind: string) {
  const call = caller.call.bind(caller);
  caller.call = async (...values) => {
    const reply = await call(...values);
    if (caller.commands.at(-1) !== kind) return reply;
    caller.call = call;
    throw new QuorateError("DEADLINE", "no reply", {
      outcome: "unknown",
      request: { session: caller.lease.id, number: 1 },
    });
  };
}

test("a lease outlives its session, and passes on after its deadline and the lock delay", async () => {
  const { log, ann, ben } = createScene();
  const { id, token } = await ann.lease("a", TERMS);
  log.endSessions(1);
  log.advanceTo(9_999);
  assert.equal(await ben.validate("a", token), true);
  log.advanceTo(10_000);
  assert.deepEqual([await ben.validate("a", token), await ben.tryAcquire("a")], [false, null]);
  await assert.rejects(ben.extend(id), ENDED);
  assert.equal(await ben.release(id), false);
  log.advanceTo(10_500);
  assert.ok((await ben.tryAcquire("a")).token > token);
});

test("an extension keeps the id and the token, and never shortens the lease", async () => {
  const { log, ann, ben } = createScene();
  const lease = await ann.lease(["b", "a"], TERMS);
  log.advanceTo(4_000);
  const short = await ben.extend(lease.id, { ttlMs: 100 });
  assert.deepEqual(
    [short.id, short.token, short.names, log.machine.dueMs()],
    [lease.id, lease.token, ["a", "b"], 10_000],
  );
  assert.ok(short.validMs > 5_700 && short.validMs < 6_000 / 1.04, `${short.validMs}`);
  await ben.extend(lease.id);
  assert.equal(log.machine.dueMs(), 14_000);
});

test("an old id frees nothing, even if a later lease has the same secret", async () => {
  const { clock, callers } = createScene();
  const ann = lock(callers[0], clock, { drawSecret: () => "a".repeat(32) });
  const old = await ann.lease("a", TERMS);
  assert.equal(await ann.release(old.id), true);
  const later = await ann.lease("a", TERMS);
  assert.deepEqual([await ann.release(old.id), await ann.validate("a", later.token)], [false, true]);
  await assert.rejects(ann.extend(old.id), ENDED);
});

test("a key with another secret or other locks names no lease, and no listing has the secret", async () => {
  const { log, ann } = createScene();
  const { id, token } = await ann.lease(["a", "b"], TERMS);
  const key = decodeLeaseId(id);
  for (const wrong of [{ secret: "0".repeat(32) }, { locks: ["a"] }, { locks: ["a", "c"] }, { locks: [] }])
    assert.equal(log.apply(2, { kind: "release-lease", lease: { ...key, ...wrong } }).released, false);
  const listing = await ann.describe("a");
  assert.partialDeepStrictEqual(listing.occupants, [{ isLease: true, token, endsAtMs: 10_000 }]);
  assert.ok(!JSON.stringify(listing).includes(key.secret));
});

test("the time of a lease that has waited starts after its grant, and validMs includes the wait", async () => {
  const { log, clock, ann, ben } = createScene();
  const held = await ben.acquire("a");
  const waiting = ann.lease("a", { ...TERMS, timeoutMs: 0 });
  await clock.pass(20_000);
  log.advanceTo(20_000);
  await held.release();
  const lease = await waiting;
  assert.equal(log.machine.dueMs(), 30_000);
  assert.ok(lease.remainingMs() > 9_500 && lease.remainingMs() < 10_000 / 1.04);
  assert.ok(lease.validMs > 28_500 && lease.validMs < 30_000 / 1.04, `${lease.validMs}`);
});

test("a waiter that gives up or dies leaves the queue", async () => {
  const { log, clock, callers, ann, ben, cat } = createScene();
  await ben.acquire("a");
  const late = assert.rejects(ann.lease("a", { ...TERMS, timeoutMs: 1_000 }), {
    reason: "lock-busy",
    outcome: "not-applied",
  });
  const dying = assert.rejects(cat.lease("a", TERMS), { code: "SESSION_ENDED", outcome: "not-applied" });
  await settled();
  assert.equal((await ben.describe("a")).waiterCount, 2);
  log.endSessions(3);
  callers[2].end();
  await clock.pass(1_500);
  await Promise.all([late, dying]);
  assert.equal((await ben.describe("a")).waiterCount, 0);
});

for (const kind of ["acquire", "collect"])
  for (const isRepeatable of [false, true])
    test(`if the reply to ${kind} is lost, a lease ${isRepeatable ? "with" : "without"} a requestId is given back`, async () => {
      const { callers, ann, ben } = createScene();
      const held = kind === "collect" ? await ben.acquire("a") : null;
      loseReply(callers[0], kind);
      const failing = assert.rejects(ann.lease("a", isRepeatable ? REPEATABLE : TERMS), { code: "DEADLINE" });
      await settled();
      await held?.release();
      await failing;
      await settled();
      assert.deepEqual((await ben.describe("a")).occupants, []);
      if (isRepeatable) await ben.lease("a", REPEATABLE);
    });

test("after a long wait, a caller that counts from before its call has most of ttlMs left", async () => {
  for (const waitMs of [2_000, 11_500, 35_000, 300_000]) {
    const { log, clock, ann, ben } = createScene();
    const held = await ben.lease("a", { ttlMs: 600_000 });
    const waiting = ann.lease("a", { ttlMs: 1_000, timeoutMs: 0 });
    await clock.pass(waitMs);
    log.advanceTo(waitMs);
    await ben.release(held.id);
    const { validMs } = await waiting;
    assert.ok(validMs - waitMs > 850, `${validMs - waitMs} ms are left after ${waitMs} ms`);
    assert.ok(validMs < (log.machine.dueMs() * 0.98) / 1.02, "the log keeps it for longer, even if the clocks drift");
    assert.ok(log.machine.dueMs() - waitMs < 1_000 + waitMs * 0.041, "it blocks the lock no longer than it must");
  }
});

test("if a lease cannot be lengthened after its wait, the caller gets it as long as half of it is left", async () => {
  for (const [waitMs, expected] of [
    [29_000, "fulfilled"],
    [200_000, "rejected"],
  ]) {
    const { log, clock, callers, ann, ben } = createScene();
    const held = await ben.lease("a", { ttlMs: 600_000 });
    const call = callers[0].call.bind(callers[0]);
    const overloaded = new QuorateError("OVERLOADED", "too many calls", { outcome: "not-applied" });
    callers[0].call = (address, command, options) =>
      lockMachine.codecs.command.decode(command).kind === "extend"
        ? Promise.reject(overloaded)
        : call(address, command, options);
    const waiting = Promise.allSettled([ann.lease("a", { ...REPEATABLE, timeoutMs: 0 })]);
    await clock.pass(waitMs);
    log.advanceTo(waitMs);
    await ben.release(held.id);
    assert.equal((await waiting)[0].status, expected);
  }
});

test("a revoked lease keeps its lock until its deadline, and cannot be extended or repeated", async () => {
  const { log, ann, ben } = createScene();
  const { id, token } = await ann.lease("a", { ...REPEATABLE, ttlMs: 600_000 });
  const [forced] = await ben.forceRelease("a", { token, reason: "a test" });
  assert.equal(forced.endsAtMs, 600_000);
  await assert.rejects(ann.extend(id), { reason: "lock-revoked" });
  await assert.rejects(ann.lease("a", { ...REPEATABLE, ttlMs: 600_000 }), { reason: "lock-revoked" });
  log.advanceTo(599_999);
  assert.equal(await ben.tryAcquire("a"), null);
  assert.equal(await ann.release(id), true);
});

test("bad terms and ids are refused, and nothing is claimed", async () => {
  const { ann } = createScene();
  for (const [options, message] of [
    [undefined, /options/],
    [{}, /ttlMs/],
    [{ ttlMs: 30 }, /ttlMs/],
    [{ ...TERMS, holdMsMax: 1 }, /holdMsMax/],
    [{ ...TERMS, requestId: "order-17" }, /random UUID/],
    [{ ...TERMS, idempotencyKey: "x" }, /requestId/],
  ])
    await assert.rejects(ann.lease("a", options), { code: "BAD_OPTION", message });
  assert.deepEqual((await ann.list()).locks, []);
  const { id, token } = await ann.lease("ä/😀", REPEATABLE);
  assert.match(id, /^\w[\w-]+$/);
  for (const wrong of ["ä/😀", `${token}`, id.slice(0, -2)])
    await assert.rejects(ann.release(wrong), { code: "BAD_OPTION", message: /not the id of a lease/ });
  await assert.rejects(ann.lease("b", REPEATABLE), { code: "REFUSED", reason: "key-reused" });
});

test("a grant just before the waiter's deadline becomes its lease, although collect ends after it", async () => {
  const { clock, callers, ann, ben } = createScene();
  const held = await ben.acquire("a");
  const waiting = ann.lease("a", { ...REPEATABLE, timeoutMs: 1_000 });
  await clock.pass(700);
  callers[0].heldBack.add("collect");
  await held.release();
  await clock.pass(400);
  callers[0].letGo();
  assert.equal(await ben.validate("a", (await waiting).token), true);
});

test("if neither the reply nor the release gets through, the outcome is unknown", async () => {
  const { clock, callers, ann } = createScene();
  loseReply(callers[0], "acquire");
  callers[0].heldBack.add("release-lease");
  const failing = assert.rejects(ann.lease("a", TERMS), { outcome: "unknown", message: /may exist/ });
  await clock.pass(2_000);
  await failing;
});

test("after lost entries, a lease is over, and its lock stays closed for its longest time to live", async () => {
  const { log, ann, ben } = createScene();
  const { id, token } = await ann.lease("a", TERMS);
  await ann.extend(id, { ttlMs: 60_000 });
  log.advanceTo(50_000);
  assert.equal(log.machine.findLongestLeaseMs(), 60_000);
  log.machine.entriesLost(log.now(0), 0);
  assert.deepEqual([await ann.validate("a", token), await ann.release(id)], [false, false]);
  log.advanceTo(110_499);
  assert.equal(await ben.tryAcquire("a"), null);
  log.advanceTo(110_500);
  assert.notEqual(await ben.tryAcquire("a"), null);
});

test("a lease survives a snapshot, but after a restore no old token is valid or granted", async () => {
  const { log, callers, ann, ben } = createScene();
  const { id, token } = await ann.lease("a", TERMS);
  const held = await ben.acquire("b");
  callers[0].heldBack.add("collect");
  void ann.lease("b", { ...REPEATABLE, timeoutMs: 0 });
  await settled();
  await held.release();
  log.machine = log.restored();
  log.machine.noteRestored(log.revision, log.logTimeMs);
  assert.equal((await ben.extend(id)).token, token);
  log.machine = log.restored();
  log.machine.noteRestored((log.revision += 1e9), log.logTimeMs);
  assert.deepEqual(
    [await ben.validate("a", token), await ben.release(id), await ben.tryAcquire("a")],
    [false, false, null],
  );
  await assert.rejects(ben.lease("b", { ...REPEATABLE, ifAvailable: true }), { reason: "lock-busy" });
});

test("leases leave half of all locks to sessions", async () => {
  const { ann, ben } = createScene();
  const namesOf = (lease: number) => Array.from({ length: 16 }, (_, index) => `${lease}/${index}`);
  const leases = await Promise.all(Array.from({ length: 50_000 / 16 }, (_, lease) => ann.lease(namesOf(lease), TERMS)));
  await assert.rejects(ann.lease("a", TERMS), { code: "OVERLOADED", message: /50000 locks/ });
  await ben.acquire("b");
  await ann.release(leases[0].id);
  await ann.lease("a", TERMS);
});
