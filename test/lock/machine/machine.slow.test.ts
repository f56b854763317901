import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { lockMachine } from "@quorate/lock";
import { imageBytes, LogOfOne, want } from "../log-of-one.ts";

test("a lock request that is there already is told how it stands, and nothing is queued again", () => {
  const log = new LogOfOne();
  const first = log.acquire(1, 1, [want("a")]);
  assert.deepEqual(log.acquire(1, 1, [want("a")]), first);
  assert.deepEqual(log.acquire(1, 1, [want("b")]), { kind: "refused", reason: "claim-in-use" });
  log.apply(1, { kind: "release", claim: 1, token: 101 });
  assert.deepEqual(log.query({ kind: "list", prefix: "", after: "", limit: 10 }), {
    kind: "list",
    locks: [],
    more: false,
  });
});

test("a release frees nothing unless session, lock request and token are those of the holder", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  for (const [session, claim, token] of [
    [2, 1, 101],
    [1, 2, 101],
    [1, 1, 100],
  ] as const) {
    assert.deepEqual(log.apply(session, { kind: "release", claim, token }), { kind: "released", released: false });
  }
  assert.equal(log.status(1, 1), "held 101");
  log.apply(1, { kind: "release", claim: 1, token: 101 });
  assert.deepEqual(log.apply(1, { kind: "release", claim: 1, token: 101 }), { kind: "released", released: false });
});

test("a grant checks the session of the waiter again, even before the machine was told of its end", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")], { delayMs: 500 });
  log.acquire(2, 1, [want("a")]);
  log.acquire(3, 1, [want("a")]);
  log.liveSessions.delete(2);
  log.apply(1, { kind: "cancel", claim: 1 });
  assert.deepEqual([log.status(2, 1), log.status(3, 1)], ["none", "held 104"]);
});

test("a lock that passes through two sessions that end in one step has no token twice and no delay for a grant that nobody saw", () => {
  const log = new LogOfOne();
  log.context = () => ({ resultBytesMax: 4 << 20, holdsLock: () => false, sessionLives: () => true });
  log.machine = lockMachine.create(log.context());
  log.acquire(1, 1, [want("a")], { delayMs: 0 });
  log.acquire(2, 1, [want("a")], { delayMs: 500 });
  log.acquire(3, 1, [want("a")]);
  log.endSessions(1, 2);
  assert.deepEqual([log.status(2, 1), log.status(3, 1)], ["none", "held 104"]);
  assert.equal(log.machine.dueMs!(), Infinity);
});

test("a waiter is woken by its grant alone, and a watcher tells each state once", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  log.acquire(2, 1, [want("a")]);
  log.acquire(3, 1, [want("a")]);
  let wakes = 0;
  const watcher = log.machine.watch!({ kind: "claim", session: 3, claim: 1 }, () => wakes++);
  assert.equal(watcher.pull(100).length, 1);
  assert.equal(watcher.pull(100).length, 0);
  log.acquire(4, 1, [want("a")]);
  assert.equal(wakes, 0);
  log.apply(2, { kind: "cancel", claim: 1 });
  log.apply(1, { kind: "cancel", claim: 1 });
  assert.ok(wakes > 0);
  assert.deepEqual(watcher.pull(100), [{ kind: "claim", status: { claim: 1, state: "held", token: 106, untilMs: 0 } }]);
  watcher.close();
  wakes = 0;
  log.apply(3, { kind: "cancel", claim: 1 });
  assert.equal(wakes, 0);
});

test("a command beyond the limits does not decode", () => {
  const { command } = lockMachine.codecs;
  const base = {
    kind: "acquire",
    claim: 1,
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1,
    value: new Uint8Array(0),
  } as const;
  for (const wants of [
    [],
    [want("")],
    [want("b"), want("a")],
    [want("a"), want("a")],
    [want("x".repeat(257))],
    [want("a", "permits", 3, 2)],
    [want("a", "permits", 0, 2)],
    [want("a", "shared", 1, 1)],
  ]) {
    assert.throws(() => command.decode(command.encode({ ...base, wants })), TypeError);
  }
  assert.throws(() => command.decode(command.encode({ ...base, wants: [want("a")], delayMs: 60_001 })), TypeError);
  assert.throws(() => command.decode(new Uint8Array([0x81, 0x18])), TypeError);
});

test("a lock request needs a session that lives", () => {
  const log = new LogOfOne();
  assert.deepEqual(log.acquire(9, 1, [want("a")]), { kind: "refused", reason: "no-session" });
  assert.deepEqual(log.acquire(0, 1, [want("a")]), { kind: "refused", reason: "no-session" });
});

test("all sessions together have at most 200,000 lock requests, and those that exist can still be confirmed", () => {
  const log = new LogOfOne();
  const command = {
    kind: "acquire",
    wants: [want("shared", "shared")],
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1000,
    value: new Uint8Array(0),
  } as const;
  for (let session = 1; session <= 21; session++) log.liveSessions.add(session);
  for (let session = 1; session <= 20; session++) {
    for (let claim = 1; claim <= 10_000; claim++) {
      log.revision += 1;
      log.machine.apply({ ...command, claim }, log.now(session));
    }
  }
  assert.deepEqual(log.acquire(21, 1, [want("shared", "shared")]), { kind: "refused", reason: "locks-max" });
  assert.equal(log.acquire(20, 10_000, [want("shared", "shared")]).kind, "claim");
  log.version = 1;
  assert.equal(log.acquire(21, 1, [want("shared", "shared")]).kind, "claim", "as the release before");
  log.version = 2;
  log.endSessions(20);
  assert.equal(log.acquire(21, 2, [want("shared", "shared")]).kind, "claim");
});

test("an image holds waiting, held, revoked and lost lock requests, and stays as it was while steps go on", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a"), want("s", "permits", 1, 2)], { delayMs: 500 });
  log.acquire(2, 1, [want("a")]);
  log.acquire(3, 1, [want("r")]);
  log.acquire(3, 2, [want("r")]);
  log.apply(4, { kind: "force", lock: "r", token: 0, now: false, reason: "why" });
  log.endSessions(1);
  const before = imageBytes(log.machine.image());
  const frozen = log.machine.image();
  const restored = log.restored(3);
  log.apply(3, { kind: "cancel", claim: 1 });
  assert.deepEqual(imageBytes(frozen, 5), before);
  assert.deepEqual(imageBytes(restored.image()), before);
  assert.notDeepEqual(imageBytes(log.machine.image()), before);
  assert.equal(restored.dueMs!(), 500);
  log.machine = restored;
  log.advanceTo(1000);
  assert.deepEqual([log.status(2, 1), log.status(3, 2)], ["held 108", "held 108"]);
});

test("an image that is cut is refused", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  log.acquire(2, 1, [want("a")]);
  const bytes = imageBytes(log.machine.image());
  for (let length = 0; length < bytes.length; length++) {
    const restore = lockMachine.restore(log.context(), 1);
    restore.push(bytes.subarray(0, length));
    assert.throws(() => restore.end(), { code: "LOG_CORRUPT" });
  }
  assert.throws(() => lockMachine.restore(log.context(), lockMachine.version + 1), { code: "LOG_NEWER" });
});

const force = (log, options = {}) =>
  log.apply(4, { kind: "force", lock: "a", token: 0, now: false, reason: "", ...options }).claims;

test("dequeue removes only the waiting lock requests of its session, and lets those behind them pass", () => {
  const log = new LogOfOne();
  for (const [session, requestNumber, mode] of [
    [1, 1, "shared"],
    [1, 2, "exclusive"],
    [2, 2, "shared"],
  ] as const)
    log.acquire(session, requestNumber, [want("a", mode)]);
  const { statuses } = log.apply(1, { kind: "dequeue", claims: [1, 2, 2, 3] });
  assert.deepEqual(
    statuses.map(({ state }) => state),
    ["held", "none", "none", "none"],
  );
  assert.match(log.status(2, 2), /^held/);
});

test("a cancellation says what the lock request was, and a finished request leaves nothing in the image", () => {
  const log = new LogOfOne();
  const empty = imageBytes(log.machine.image());
  for (const session of [1, 2]) log.acquire(session, 1, [want("a")]);
  assert.deepEqual(
    [2, 1, 1].map((session) => log.apply(session, { kind: "cancel", claim: 1 }).was),
    ["queued", "held", "none"],
  );
  assert.deepEqual(imageBytes(log.machine.image()), empty);
});

test("the number of a lock request cannot be reused for other locks, another mode or other permits", () => {
  const log = new LogOfOne();
  const [first, second] = [want("a", "shared"), want("s", "permits", 1, 3)];
  log.acquire(1, 1, [first, second]);
  for (const wants of [
    [first, second, want("t")],
    [want("a"), second],
    [first, { ...second, permits: 2 }],
    [first, { ...second, permitsMax: 4 }],
  ])
    assert.deepEqual(log.acquire(1, 1, wants), { kind: "refused", reason: "claim-in-use" });
});

const copyOf = (claim: number, digit: string) =>
  ({
    kind: "acquire",
    claim,
    wants: [want(digit)],
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1_000,
    value: new Uint8Array(0),
    deadline: { ttlMs: 1_000, secret: digit.repeat(32) },
    requester: { tokenName: "", hasOwner: false },
  }) as const;

test("the number of a recipient stays in use until it cancels, also in a restored machine", () => {
  const log = new LogOfOne();
  const lease = log.apply(1, copyOf(1, "a"));
  log.machine = log.restored();
  assert.deepEqual(log.apply(1, copyOf(1, "a")), lease);
  assert.deepEqual(log.apply(1, copyOf(1, "b")), { kind: "refused", reason: "claim-in-use" });
  assert.deepEqual(log.acquire(1, 1, [want("a")]), { kind: "refused", reason: "claim-in-use" });
  assert.deepEqual(log.apply(1, { kind: "cancel", claim: 1 }), { kind: "cancelled", was: "held" });
  assert.equal(log.validate("a", lease.token), false);
  assert.equal(log.apply(1, copyOf(1, "b")).state, "held");
});

test("a forced release takes 100 holders at a time", () => {
  const log = new LogOfOne();
  for (let requestNumber = 1; requestNumber <= 101; requestNumber++)
    log.acquire(1, requestNumber, [want("a", "shared")]);
  assert.deepEqual([force(log, { now: true }).length, force(log, { now: true }).length], [100, 1]);
});

test("the audit list keeps the latest 256 forced releases", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  for (let number = 0; number <= 256; number++) force(log, { reason: String(number) });
  const { entries } = log.query({ kind: "audit" });
  assert.deepEqual([entries.length, entries[0].reason], [256, "1"]);
});

test("an image without its last audit entry is refused, and so is version 0", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  force(log);
  const bytes = imageBytes(log.machine.image());
  for (let length = 0; length < bytes.length; length++) {
    const restore = lockMachine.restore(log.context(), 1);
    restore.push(bytes.subarray(0, length));
    assert.throws(() => restore.end(), { code: "LOG_CORRUPT" });
  }
  assert.throws(() => lockMachine.restore(log.context(), 0), /version 0/);
});

test("a session has at most 10,000 lock requests, and a lock at most 10,000 waiters", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  const command = {
    kind: "acquire",
    wants: [want("a")],
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1,
    value: new Uint8Array(0),
  };
  for (let claim = 1; claim < 10_000; claim++) {
    log.revision += 1;
    log.machine.apply({ ...command, claim }, log.now(2));
  }
  assert.equal(log.acquire(2, 10_000, [want("a")]).kind, "claim");
  assert.equal(log.acquire(2, 10_001, [want("b")]).reason, "claims-per-session-max");
  assert.equal(log.acquire(3, 1, [want("a")]).reason, "waiters-max");
});

test("a mode that does not exist, or one without permits that names some, does not decode", () => {
  const { command } = lockMachine.codecs;
  const decode = (mode, permits, permitsMax) =>
    command.decode(encodeCbor([1, 1, [["a", mode, permits, permitsMax]], true, 0, 1, new Uint8Array(0)]));
  assert.deepEqual(decode(1, 0, 0).wants, [want("a", "shared")]);
  for (const fields of [
    [3, 0, 0],
    [1, 1, 0],
    [1, 0, 1],
  ])
    assert.throws(() => decode(...fields), TypeError);
});
