import assert from "node:assert/strict";
import { test } from "node:test";
import { type DescribedClaim, LEASE_REQUEST_NUMBER, lockMachine, type LockShape, type Want } from "@quorate/lock";
import * as fc from "fast-check";
import { imageBytes, LogOfOne, want } from "../log-of-one.ts";
import { assertCoverage } from "../../seeded-random.ts";

/**
 * A lock request in the reference model. The model keeps one list of requests in log order, and searches it
 * from the start after every step.
 */
interface PlainRequest {
  readonly sequence: number;
  session: number;
  id: number;
  readonly wants: readonly Want[];
  readonly delayMs: number;
  readonly sessionTtlMs: number;
  deadline: { readonly ttlMs: number; readonly secret: string } | undefined;
  state: "queued" | "held" | "revoked" | "lost";
  token: number;
  /** The longest time to live that it has been given. */
  longestMs: number;
  endsAtMs: number;
}

const isLease = ({ id, state }: PlainRequest): boolean => id === LEASE_REQUEST_NUMBER && state !== "lost";

function compatible(want: Want, others: readonly Want[]): boolean {
  if (want.mode === "exclusive") return others.length === 0;
  if (want.mode === "shared") return others.every((other) => other.mode === "shared");
  if (others.some((other) => other.mode !== "permits")) return false;
  return others.reduce((sum, other) => sum + other.permits, want.permits) <= want.permitsMax;
}

class PlainLocks {
  lockRequests: PlainRequest[] = [];
  /** All grants of all locks, in the order in which tokens were issued. */
  readonly grants: { readonly lock: string; readonly token: number; readonly sequence: number }[] = [];

  /** All lock requests that were ever made. */
  readonly history: PlainRequest[] = [];

  private wantsAt(lock: string, lockRequests: readonly PlainRequest[]): readonly Want[] {
    return lockRequests.flatMap((lockRequest) => lockRequest.wants.filter((want) => want.lock === lock));
  }

  canHave(lockRequest: PlainRequest, before: readonly PlainRequest[]): boolean {
    return lockRequest.wants.every(
      (want) =>
        this.wantsAt(
          want.lock,
          before.filter(({ state }) => state === "queued"),
        ).length === 0 &&
        compatible(
          want,
          this.wantsAt(
            want.lock,
            this.lockRequests.filter(({ state }) => state !== "queued"),
          ),
        ),
    );
  }

  grantAll({ revision, logTimeMs }: LogOfOne): void {
    this.lockRequests.forEach((lockRequest, index) => {
      if (lockRequest.state !== "queued" || !this.canHave(lockRequest, this.lockRequests.slice(0, index))) return;
      lockRequest.state = "held";
      lockRequest.token = revision;
      if (lockRequest.deadline?.secret === "") this.collect(lockRequest, logTimeMs);
      for (const { lock } of lockRequest.wants)
        this.grants.push({ lock, token: revision, sequence: lockRequest.sequence });
    });
  }

  remove(gone: (lockRequest: PlainRequest) => boolean): void {
    this.lockRequests = this.lockRequests.filter((lockRequest) => !gone(lockRequest));
  }

  findBySecret(secret: string | undefined): PlainRequest | undefined {
    return this.lockRequests.find(({ deadline, state }) => secret && deadline?.secret === secret && state !== "lost");
  }

  /** Starts or postpones the deadline of a held lock request. */
  collect(lockRequest: PlainRequest, logTimeMs: number, ttlMs = lockRequest.deadline?.ttlMs): void {
    if (lockRequest.state !== "held" || ttlMs === undefined) return;
    lockRequest.endsAtMs = Math.max(lockRequest.endsAtMs, logTimeMs + ttlMs);
    lockRequest.longestMs = Math.max(lockRequest.longestMs, ttlMs);
    if (lockRequest.deadline!.secret !== "")
      [lockRequest.session, lockRequest.id] = [lockRequest.sequence, LEASE_REQUEST_NUMBER];
  }

  /** @param findEndMs - returns until when a holder may rely on its lease. */
  loseLeases(findEndMs: (lease: PlainRequest) => number): void {
    for (const lockRequest of this.lockRequests.filter(({ deadline, state }) => deadline?.secret && state !== "lost")) {
      if (isLease(lockRequest))
        [lockRequest.state, lockRequest.endsAtMs] = ["lost", findEndMs(lockRequest) + lockRequest.delayMs];
      else lockRequest.deadline = undefined;
    }
  }

  lose(lockRequest: PlainRequest, logTimeMs: number): void {
    lockRequest.state = "lost";
    lockRequest.endsAtMs = logTimeMs + lockRequest.delayMs;
    if (lockRequest.delayMs === 0) this.remove((other) => other === lockRequest);
  }
}

const locks = ["a", "b", "c"];
const wantOf = (lock: string): fc.Arbitrary<Want> =>
  fc.oneof(
    { weight: 3, arbitrary: fc.constant(want(lock)) },
    { weight: 2, arbitrary: fc.constant(want(lock, "shared")) },
    { weight: 1, arbitrary: fc.integer({ min: 1, max: 3 }).map((permits) => want(lock, "permits", permits, 3)) },
  );
const wants = fc
  .subarray(locks, { minLength: 1 })
  .chain((names) => fc.tuple(...names.map(wantOf)))
  .map((list): readonly Want[] => list);
const session = fc.integer({ min: 1, max: 4 });
const requestNumber = fc.integer({ min: 1, max: 3 });

const SECRETS = ["a", "b", "c"].map((digit) => digit.repeat(32));
const secret = fc.constantFrom(...SECRETS);
const deadline = fc.option(fc.record({ ttlMs: fc.constantFrom(10, 50), secret: fc.constantFrom("", ...SECRETS) }), {
  nil: undefined,
  freq: 2,
});
/** The id of the latest lock request with this secret, of the one before it, or one that is wrong in one part. */
const leaseId = {
  secret,
  id: fc.constantFrom("right", "right", "right", "any revision", "old", "other names", "other secret"),
};

const action = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("acquire" as const),
      session,
      claim: requestNumber,
      wants,
      wait: fc.boolean(),
      delayMs: fc.constantFrom(0, 0, 30),
      sessionTtlMs: fc.constant(20),
      deadline,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("repeat" as const),
      session,
      claim: requestNumber,
      secret,
      wait: fc.boolean(),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("collect" as const), place: fc.nat(3) }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("extend" as const), ...leaseId, ttlMs: fc.constantFrom(0, 5, 80) }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("release-lease" as const), ...leaseId }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("restore-backup" as const, "lose-entries" as const) }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("cancel" as const), session, claim: requestNumber }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("release" as const), session, claim: requestNumber, stale: fc.boolean() }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("end" as const), session }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("pass" as const), ms: fc.integer({ min: 1, max: 60 }) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("force" as const), lock: fc.constantFrom(...locks), now: fc.boolean() }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("restore" as const), chunkBytes: fc.integer({ min: 1, max: 90 }) }),
  },
);
type Action = typeof action extends fc.Arbitrary<infer T> ? T : never;

const CONDITIONS = [
  "busy by delay",
  "lost",
  "revoked to the end",
  "held to its deadline",
  "a waiter collects its lease",
  "a repetition gets the lease",
  "a repetition takes the place",
  "a repetition has other terms",
  "an old id has the secret of a lock request",
  "a revoked lease is not extended",
  "a restore ends a lease",
  "a loss ends a lease",
];

/** Checks what the log answers about a lock request after `acquire`, `collect` or `extend`. */
function expectResult(log: LogOfOne, lockRequest: PlainRequest, result: LockShape["result"]): void {
  const { state, sequence, token, endsAtMs } = lockRequest;
  if (isLease(lockRequest))
    return assert.deepEqual(result, { kind: "lease", state, sequence, token, remainingMs: endsAtMs - log.logTimeMs });
  assert.ok(result.kind === "claim");
  assert.deepEqual(
    [result.session, result.status.claim, result.status.token],
    [lockRequest.session, lockRequest.id, token],
  );
  if (state !== "queued") assert.deepEqual([result.status.state, result.status.untilMs], [state, endsAtMs]);
}

function acquire(
  log: LogOfOne,
  plain: PlainLocks,
  seen: Set<string>,
  what: Extract<Action, { kind: "acquire" }>,
): void {
  const { session, claim: id, wants, wait, delayMs, sessionTtlMs, deadline } = what;
  const command = { kind: "acquire", claim: id, wants, wait, delayMs, sessionTtlMs, deadline } as const;
  const result = log.apply(session, { ...command, value: new Uint8Array(0) });
  const own = plain.lockRequests.find(
    (lockRequest) => lockRequest.state !== "lost" && lockRequest.session === session && lockRequest.id === id,
  );
  let lockRequest = own ?? plain.findBySecret(deadline?.secret);
  if (lockRequest === undefined) {
    const terms = { session, id, wants, delayMs, sessionTtlMs, deadline };
    lockRequest = { sequence: log.revision, ...terms, state: "queued", token: 0, longestMs: 0, endsAtMs: 0 };
    if (!wait && !plain.canHave(lockRequest, plain.lockRequests)) {
      assert.ok(result.kind === "busy");
      if (result.delayedUntilMs > 0) seen.add("busy by delay");
      return;
    }
    plain.lockRequests.push(lockRequest);
    plain.history.push({ ...lockRequest });
    plain.grantAll(log);
  } else if (
    JSON.stringify([lockRequest.wants, lockRequest.deadline]) !== JSON.stringify([wants, deadline]) ||
    (own === undefined && lockRequest.delayMs !== delayMs)
  ) {
    if (own === undefined) seen.add("a repetition has other terms");
    return assert.deepEqual(result, { kind: "refused", reason: own ? "claim-in-use" : "secret-in-use" });
  } else if (isLease(lockRequest)) {
    seen.add("a repetition gets the lease");
  } else if (own === undefined) {
    if (lockRequest.state === "queued" && !wait) return assert.equal(result.kind, "busy");
    [lockRequest.session, lockRequest.id] = [session, id];
    seen.add("a repetition takes the place");
  }
  plain.collect(lockRequest, log.logTimeMs);
  expectResult(log, lockRequest, result);
}

function useLease(log: LogOfOne, plain: PlainLocks, seen: Set<string>, what: Extract<Action, { id: unknown }>): void {
  const named = plain.history
    .filter(({ deadline }) => deadline?.secret === what.secret)
    .at(what.id === "old" ? -2 : -1);
  if (named === undefined) return;
  const names = named.wants.map(({ lock }) => lock);
  const lease = {
    sequence: what.id === "any revision" ? 0 : named.sequence,
    secret: what.id === "other secret" ? "f".repeat(32) : what.secret,
    locks: what.id === "other names" ? (names.length > 1 ? names.slice(0, -1) : ["z"]) : names,
  };
  const living = plain.findBySecret(what.secret);
  const lockRequest = ["right", "any revision"].includes(what.id) ? living : undefined;
  if (what.id === "old" && living !== undefined) seen.add("an old id has the secret of a lock request");
  if (what.kind === "release-lease") {
    assert.deepEqual(log.apply(4, { kind: what.kind, lease }), {
      kind: "released",
      released: lockRequest !== undefined,
    });
    return plain.remove((other) => other === lockRequest);
  }
  const result = log.apply(4, { kind: what.kind, lease, ttlMs: what.ttlMs });
  if (lockRequest === undefined || !isLease(lockRequest))
    return assert.deepEqual(result, { kind: "lease", state: "ended", sequence: 0, token: 0, remainingMs: 0 });
  if (lockRequest.state === "revoked") seen.add("a revoked lease is not extended");
  plain.collect(lockRequest, log.logTimeMs, what.ttlMs || undefined);
  expectResult(log, lockRequest, result);
}

/** Applies one action to the machine and to the model. */
function perform(log: LogOfOne, plain: PlainLocks, seen: Set<string>, what: Action): void {
  const live = (): ((lockRequest: PlainRequest) => boolean) => (lockRequest) => lockRequest.state !== "lost";
  const find = (owner: number, id: number): PlainRequest | undefined =>
    plain.lockRequests.filter(live()).find((lockRequest) => lockRequest.session === owner && lockRequest.id === id);
  switch (what.kind) {
    case "acquire":
      return acquire(log, plain, seen, what);
    case "repeat": {
      const first = plain.history.findLast(({ deadline }) => deadline?.secret === what.secret);
      if (first !== undefined) acquire(log, plain, seen, { ...first, ...what, kind: "acquire" });
      return;
    }
    case "collect": {
      const lockRequest = plain.lockRequests.filter((each) => each.state !== "lost" && !isLease(each))[what.place];
      if (lockRequest === undefined) return;
      const result = log.apply(lockRequest.session, { kind: "collect", claim: lockRequest.id });
      plain.collect(lockRequest, log.logTimeMs);
      if (isLease(lockRequest)) seen.add("a waiter collects its lease");
      return expectResult(log, lockRequest, result);
    }
    case "extend":
    case "release-lease":
      useLease(log, plain, seen, what);
      break;
    case "cancel": {
      const found = find(what.session, what.claim);
      const result = log.apply(what.session, { kind: "cancel", claim: what.claim });
      const was = found === undefined ? "none" : found.state === "queued" ? "queued" : "held";
      assert.deepEqual(result, { kind: "cancelled", was });
      plain.remove((lockRequest) => lockRequest === found);
      break;
    }
    case "release": {
      const found = find(what.session, what.claim);
      const token = (found?.token ?? 0) + (what.stale ? -1 : 0);
      if (token < 1) return;
      const released = found !== undefined && !what.stale;
      const result = log.apply(what.session, { kind: "release", claim: what.claim, token });
      assert.deepEqual(result, { kind: "released", released });
      if (released) plain.remove((lockRequest) => lockRequest === found);
      break;
    }
    case "end": {
      if (!log.liveSessions.has(what.session)) return;
      log.endSessions(what.session);
      for (const lockRequest of [...plain.lockRequests].filter(
        (one) => one.session === what.session && one.state !== "lost",
      )) {
        if (lockRequest.state === "queued") plain.remove((other) => other === lockRequest);
        else {
          plain.lose(lockRequest, log.logTimeMs);
          seen.add("lost");
        }
      }
      // The client's next session reuses the same number, which keeps the space of states small.
      plain.grantAll(log);
      log.liveSessions.add(what.session);
      return;
    }
    case "pass": {
      const toMs = log.logTimeMs + what.ms;
      while (log.machine.dueMs!() <= toMs) {
        log.advanceTo(log.machine.dueMs!());
        for (const lockRequest of [...plain.lockRequests].filter(
          (one) => one.endsAtMs > 0 && one.endsAtMs <= log.logTimeMs,
        )) {
          if (lockRequest.state === "lost") plain.remove((other) => other === lockRequest);
          else {
            seen.add(lockRequest.state === "held" ? "held to its deadline" : "revoked to the end");
            plain.lose(lockRequest, log.logTimeMs);
          }
        }
        plain.grantAll(log);
        compare(log, plain);
      }
      log.advanceTo(toMs);
      return;
    }
    case "force": {
      log.apply(4, { kind: "force", lock: what.lock, token: 0, now: what.now, reason: "model" });
      for (const lockRequest of [...plain.lockRequests]) {
        if (lockRequest.state === "queued" || !lockRequest.wants.some(({ lock }) => lock === what.lock)) continue;
        if (what.now) plain.remove((other) => other === lockRequest);
        else if (lockRequest.state === "held") {
          lockRequest.state = "revoked";
          if (!isLease(lockRequest))
            lockRequest.endsAtMs = Math.min(lockRequest.endsAtMs || Infinity, log.logTimeMs + lockRequest.sessionTtlMs);
        }
      }
      break;
    }
    case "restore": {
      const before = imageBytes(log.machine.image());
      log.machine = log.restored(what.chunkBytes);
      lockMachine.lockKeeper!(log.machine).noteRestored!(log.revision);
      assert.deepEqual(imageBytes(log.machine.image()), before);
      return;
    }
    case "restore-backup": {
      log.machine = log.restored();
      log.revision += 1_000;
      lockMachine.lockKeeper!(log.machine).noteRestored!(log.revision);
      if (plain.lockRequests.some(isLease)) seen.add("a restore ends a lease");
      plain.loseLeases(({ endsAtMs }) => endsAtMs);
      return;
    }
    case "lose-entries": {
      const spansMs = SECRETS.map((each) => plain.findBySecret(each)).map(
        (lockRequest) => lockRequest?.longestMs || lockRequest?.deadline!.ttlMs || 0,
      );
      assert.equal(lockMachine.lockKeeper!(log.machine).findLongestLeaseMs!(), Math.max(...spansMs));
      log.machine.entriesLost!(log.now(0));
      if (plain.lockRequests.some(isLease)) seen.add("a loss ends a lease");
      plain.loseLeases(({ longestMs }) => log.logTimeMs + longestMs);
      break;
    }
  }
  plain.grantAll(log);
}

function compare(log: LogOfOne, plain: PlainLocks): void {
  for (const name of locks) {
    const answer: LockShape["answer"] = log.query({ kind: "describe", lock: name });
    assert.ok(answer.kind === "describe");
    const inLock = plain.lockRequests.filter((lockRequest) => lockRequest.wants.some(({ lock }) => lock === name));
    const told = (lockRequests: readonly DescribedClaim[]): unknown =>
      lockRequests.map((lockRequest) => [
        lockRequest.session,
        lockRequest.claim,
        lockRequest.state,
        lockRequest.token,
        lockRequest.endsAtMs,
      ]);
    const meant = (lockRequests: readonly PlainRequest[]): unknown =>
      lockRequests.map((lockRequest) => [
        lockRequest.session,
        lockRequest.id,
        lockRequest.state,
        lockRequest.token,
        lockRequest.endsAtMs,
      ]);
    const occupants = inLock
      .filter(({ state }) => state !== "queued")
      .sort((a, b) => a.token - b.token || a.sequence - b.sequence);
    assert.deepEqual(told(answer.lock.occupants), meant(occupants));
    assert.deepEqual(told(answer.lock.waiters), meant(inLock.filter(({ state }) => state === "queued")));
    for (const { token, state } of occupants) {
      if (state !== "lost") assert.equal(log.validate(name, token), true);
    }
  }
}

test("the machine does what a plain list of lock requests, searched from the front, would do", async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.property(fc.array(action, { minLength: 1, maxLength: 60, size: "max" }), (actions) => {
      const log = new LogOfOne();
      const plain = new PlainLocks();
      for (const what of actions) {
        perform(log, plain, seen, what);
        compare(log, plain);
      }
      // Grants must follow the order of arrival: no lock request may overtake an earlier one.
      for (const lock of locks) {
        const order = plain.grants.filter((grant) => grant.lock === lock);
        for (let index = 1; index < order.length; index++) {
          assert.ok(order[index - 1]!.sequence < order[index]!.sequence, `a lock request was overtaken at ${lock}`);
          assert.ok(order[index - 1]!.token <= order[index]!.token);
        }
      }
    }),
    { seed: 10, numRuns: 800 },
  );
  const missed = CONDITIONS.filter((condition) => !seen.has(condition));
  assertCoverage(missed.length === 0, `these never occurred: ${missed.join(", ")}`);
});
