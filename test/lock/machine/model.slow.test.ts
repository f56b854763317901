import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  type DescribedClaim,
  LEASE_REQUEST_NUMBER,
  lockMachine,
  type LockShape,
  type Requester,
  type Want,
} from "@quorate/lock";
import * as fc from "fast-check";
import { imageBytes, LogOfOne, want } from "../log-of-one.ts";
import { assertCoverage } from "../../seeded-random.ts";

const COPIES_MAX = 16;
const HOUR_MS = 3_600_000;
const ENDED = { kind: "lease", state: "ended", sequence: 0, token: 0, remainingMs: 0 };

/** One `acquire`. */
interface PlainCopy {
  readonly session: number;
  readonly id: number;
  isRecipient: boolean;
}

/**
 * A lock request in the reference model. The model keeps one list of requests in log order, and searches it
 * from the start after every step.
 */
interface PlainRequest {
  readonly sequence: number;
  /** Oldest first. Without a requester, a lock request has one copy, and a lease has none. */
  copies: PlainCopy[];
  requester: Requester | undefined;
  readonly value: Uint8Array;
  wasCollected: boolean;
  /** Somebody who is not among `copies` may have the lease, so nobody can give it back. */
  hasUnknownHolder: boolean;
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

const isLease = ({ wasCollected, state }: PlainRequest): boolean => wasCollected && state !== "lost";

/** Returns the session and the number that queries show. */
function ownerOf({ wasCollected, sequence, copies }: PlainRequest): [session: number, id: number] {
  return wasCollected ? [sequence, LEASE_REQUEST_NUMBER] : [copies.at(-1)!.session, copies.at(-1)!.id];
}

/** Rule 13. A lock request without a requester has only its value to compare. */
function belongsTo(lockRequest: PlainRequest, requester: Requester, value: Uint8Array): boolean {
  if (lockRequest.requester !== undefined && !isDeepStrictEqual(lockRequest.requester, requester)) return false;
  return !requester.hasOwner || isDeepStrictEqual(lockRequest.value, value);
}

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
  /** By secret: when the request has ended, and how. */
  readonly tombstones = new Map<string | undefined, { readonly atMs: number; readonly cause: string }>();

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
      if (lockRequest.deadline?.secret === "") this.extend(lockRequest, logTimeMs);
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

  listCopies(): { lockRequest: PlainRequest; copy: PlainCopy }[] {
    const living = this.lockRequests.filter(({ state }) => state !== "lost");
    return living.flatMap((lockRequest) => lockRequest.copies.map((copy) => ({ lockRequest, copy })));
  }

  findCopy(session: number, id: number): { lockRequest?: PlainRequest; copy?: PlainCopy } {
    return this.listCopies().find(({ copy }) => copy.session === session && copy.id === id) ?? {};
  }

  /** Starts or postpones the deadline of a held lock request. */
  extend(lockRequest: PlainRequest, logTimeMs: number, ttlMs = lockRequest.deadline?.ttlMs): void {
    if (lockRequest.state !== "held" || ttlMs === undefined) return;
    lockRequest.endsAtMs = Math.max(lockRequest.endsAtMs, logTimeMs + ttlMs);
    lockRequest.longestMs = Math.max(lockRequest.longestMs, ttlMs);
  }

  collect(lockRequest: PlainRequest, copy: PlainCopy, logTimeMs: number): void {
    this.extend(lockRequest, logTimeMs);
    if (lockRequest.state !== "held" || !lockRequest.deadline?.secret) return;
    lockRequest.wasCollected = true;
    copy.isRecipient = true;
    if (lockRequest.requester === undefined) [lockRequest.copies, lockRequest.hasUnknownHolder] = [[], true];
  }

  /** Removes these copies and returns true, unless nothing else keeps their lock request (rule 12). */
  outlives(lockRequest: PlainRequest, isLeaving: (copy: PlainCopy) => boolean): boolean {
    if (lockRequest.copies.every(isLeaving) && !lockRequest.hasUnknownHolder) return false;
    lockRequest.copies = lockRequest.copies.filter((copy) => !isLeaving(copy));
    return true;
  }

  leave(lockRequest: PlainRequest, copy: PlainCopy): void {
    if (!this.outlives(lockRequest, (each) => each === copy)) this.remove((other) => other === lockRequest);
  }

  /** Rule 14. */
  endRequest({ requester, deadline, state }: PlainRequest, atMs: number, cause: string): void {
    if (requester !== undefined && state !== "lost") this.tombstones.getOrInsert(deadline!.secret, { atMs, cause });
  }

  /** @param findEndMs - returns until when a holder may rely on its lease. */
  loseLeases(logTimeMs: number, cause: string, findEndMs: (lease: PlainRequest) => number): void {
    for (const lockRequest of this.lockRequests.filter(({ deadline, state }) => deadline?.secret && state !== "lost")) {
      if (isLease(lockRequest)) {
        this.endRequest(lockRequest, logTimeMs, cause);
        [lockRequest.state, lockRequest.endsAtMs] = ["lost", findEndMs(lockRequest) + lockRequest.delayMs];
      } else {
        Object.assign(lockRequest, {
          deadline: undefined,
          requester: undefined,
          copies: lockRequest.copies.slice(-1),
        });
      }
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
const value = fc.constantFrom(Uint8Array.of(1), Uint8Array.of(2));
const requester = fc.record(
  { tokenName: fc.constantFrom("", "billing"), hasOwner: fc.boolean() },
  { noNullPrototype: true },
);
/** How a repetition or a withdrawal differs from the latest lock request with its secret. */
const difference = fc.constantFrom(...Array<string>(8).fill("none"), "token", "hasOwner", "value", "value", "terms");
/** Chooses a copy that the log lists, or else a session and a number. */
const place = fc.nat(5);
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
      value,
      requester: fc.option(requester, { nil: undefined, freq: 3 }),
    }),
  },
  {
    weight: 7,
    arbitrary: fc.record({
      kind: fc.constant("repeat" as const),
      session,
      claim: requestNumber,
      secret,
      wait: fc.constantFrom(true, true, true, false),
      difference,
      isOld: fc.constantFrom(false, false, false, true),
      count: fc.constantFrom(...Array<number>(12).fill(1), COPIES_MAX - 1, COPIES_MAX),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("withdraw" as const), secret, difference }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("dequeue" as const),
      session,
      claims: fc.array(requestNumber, { maxLength: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("cancel-all" as const), secret }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("collect" as const), place }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("extend" as const),
      ...leaseId,
      ttlMs: fc.constantFrom(0, 5, 80, 2 * HOUR_MS),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("release-lease" as const), ...leaseId }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("restore-backup" as const, "lose-entries" as const) }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("cancel" as const), session, claim: requestNumber, place }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("release" as const), session, claim: requestNumber, stale: fc.boolean() }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("end" as const), session }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("pass" as const),
      ms: fc.oneof(
        { weight: 5, arbitrary: fc.integer({ min: 1, max: 60 }) },
        fc.constantFrom(HOUR_MS - 200, HOUR_MS + 1),
      ),
    }),
  },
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
  "copies wait side by side",
  "a copy displaces a recipient",
  "a copy displaces a waiter",
  "a copy has another caller",
  "a copy without a requester joins",
  "a requester joins a lock request without one",
  "a recipient uses its number again",
  "a copy leaves, and another stays",
  "a copy loses its session, and another stays",
  "a recipient outlives its session",
  "a lease is given back",
  "a withdrawal ends a wait",
  "a withdrawal ends a lease",
  "a withdrawal is refused",
  ...["a withdrawal", "a release", "an expiry", "a forced release", "a restore", "a loss"].map(
    (cause) => `a copy follows ${cause}`,
  ),
];

/** Checks what the log answers about a lock request after `acquire`, `collect` or `extend`. */
function expectResult(log: LogOfOne, lockRequest: PlainRequest, result: LockShape["result"], copy?: PlainCopy): void {
  const { state, sequence, token, endsAtMs } = lockRequest;
  if (isLease(lockRequest))
    return assert.deepEqual(result, { kind: "lease", state, sequence, token, remainingMs: endsAtMs - log.logTimeMs });
  assert.ok(result.kind === "claim");
  assert.deepEqual([result.session, result.status.claim, result.status.token], [copy!.session, copy!.id, token]);
  if (state !== "queued") assert.deepEqual([result.status.state, result.status.untilMs], [state, endsAtMs]);
}

type Acquire = Omit<Extract<Action, { kind: "acquire" }>, "kind">;

const hasSameTerms = (one: PlainRequest, other: Acquire): boolean =>
  JSON.stringify([one.wants, one.deadline]) === JSON.stringify([other.wants, other.deadline]);

function acquire(log: LogOfOne, plain: PlainLocks, seen: Set<string>, what: Acquire): void {
  const { session, claim: id, wants, wait, delayMs, sessionTtlMs, deadline, value } = what;
  const requester = deadline?.secret ? what.requester : undefined;
  const terms = { wants, delayMs, sessionTtlMs, deadline, value, requester };
  const result = log.apply(session, { kind: "acquire", claim: id, wait, ...terms });
  const own = plain.findCopy(session, id);
  const copy = own.copy ?? { session, id, isRecipient: false };
  let lockRequest = own.lockRequest ?? plain.findBySecret(deadline?.secret);
  if (own.lockRequest !== undefined) {
    if (copy.isRecipient) seen.add("a recipient uses its number again");
    if (!hasSameTerms(own.lockRequest, what))
      return assert.deepEqual(result, { kind: "refused", reason: "claim-in-use" });
  } else if (lockRequest !== undefined) {
    const hasOtherTerms = !hasSameTerms(lockRequest, what) || lockRequest.delayMs !== delayMs;
    if (hasOtherTerms || (requester !== undefined && !belongsTo(lockRequest, requester, value))) {
      seen.add(hasOtherTerms ? "a repetition has other terms" : "a copy has another caller");
      return assert.deepEqual(result, { kind: "refused", reason: "secret-in-use" });
    }
    if (lockRequest.state === "queued" && !wait) return assert.equal(result.kind, "busy");
    join(lockRequest, copy, requester, seen);
  } else {
    const tombstone = plain.tombstones.get(deadline?.secret);
    // The log may forget a tombstone after an hour, but need not.
    if (tombstone !== undefined && (log.logTimeMs - tombstone.atMs <= HOUR_MS || isDeepStrictEqual(result, ENDED))) {
      seen.add(`a copy follows ${tombstone.cause}`);
      return assert.deepEqual(result, ENDED);
    }
    plain.tombstones.delete(deadline?.secret);
    const start = {
      state: "queued",
      token: 0,
      longestMs: 0,
      endsAtMs: 0,
      wasCollected: false,
      hasUnknownHolder: false,
    } as const;
    lockRequest = { sequence: log.revision, copies: [copy], ...terms, ...start };
    if (!wait && !plain.canHave(lockRequest, plain.lockRequests)) {
      assert.ok(result.kind === "busy");
      if (result.delayedUntilMs > 0) seen.add("busy by delay");
      return;
    }
    plain.lockRequests.push(lockRequest);
    plain.history.push({ ...lockRequest });
    plain.grantAll(log);
  }
  plain.collect(lockRequest!, copy, log.logTimeMs);
  expectResult(log, lockRequest!, result, copy);
}

/** Rules 10 and 12. */
function join(lockRequest: PlainRequest, copy: PlainCopy, requester: Requester | undefined, seen: Set<string>): void {
  if (isLease(lockRequest)) seen.add("a repetition gets the lease");
  if (lockRequest.requester === undefined && requester === undefined) {
    if (isLease(lockRequest)) return;
    seen.add("a repetition takes the place");
    lockRequest.copies = [copy];
    return;
  }
  if (requester === undefined) seen.add("a copy without a requester joins");
  if (lockRequest.requester === undefined) seen.add("a requester joins a lock request without one");
  if (lockRequest.state === "queued") seen.add("copies wait side by side");
  lockRequest.requester ??= requester;
  const { copies } = lockRequest;
  const displaced = copies.length < COPIES_MAX ? null : (copies.find(({ isRecipient }) => isRecipient) ?? copies[0]!);
  if (displaced !== null) seen.add(`a copy displaces a ${displaced.isRecipient ? "recipient" : "waiter"}`);
  if (displaced?.isRecipient) lockRequest.hasUnknownHolder = true;
  lockRequest.copies = [...copies.filter((each) => each !== displaced), copy];
}

/** Returns the terms of the latest lock request with this secret, with that difference. */
function varyTerms(plain: PlainLocks, secret: string, difference: string) {
  const unsent = {
    wants: [want("a")],
    delayMs: 0,
    sessionTtlMs: 20,
    deadline: { ttlMs: 50, secret },
    value: Uint8Array.of(1),
    requester: undefined,
  };
  const first = plain.history.findLast(({ deadline }) => deadline?.secret === secret) ?? unsent;
  const { tokenName, hasOwner } = first.requester ?? { tokenName: "", hasOwner: true };
  return {
    ...first,
    wants:
      difference === "terms"
        ? [want(first.wants[0]!.lock === "a" ? "b" : "a"), ...first.wants.filter(({ lock }) => lock === "c")]
        : first.wants,
    value: difference === "value" ? Uint8Array.of(3) : first.value,
    requester: {
      tokenName: difference === "token" ? "refunds" : tokenName,
      hasOwner: difference === "hasOwner" ? !hasOwner : hasOwner,
    },
  };
}

function withdraw(log: LogOfOne, plain: PlainLocks, seen: Set<string>, secret: string, difference: string): void {
  const { wants, value, requester } = varyTerms(plain, secret, difference);
  const locks = wants.map(({ lock }) => lock);
  const result = log.apply(4, { kind: "withdraw", secret, locks, value, requester });
  const lockRequest = plain.findBySecret(secret);
  if (lockRequest !== undefined) {
    if (
      !isDeepStrictEqual(
        lockRequest.wants.map(({ lock }) => lock),
        locks,
      ) ||
      !belongsTo(lockRequest, requester, value)
    ) {
      seen.add("a withdrawal is refused");
      return assert.deepEqual(result, { kind: "refused", reason: "secret-in-use" });
    }
    seen.add(`a withdrawal ends a ${isLease(lockRequest) ? "lease" : "wait"}`);
  }
  assert.deepEqual(result, { kind: "released", released: lockRequest !== undefined });
  plain.remove((other) => other === lockRequest);
  plain.tombstones.getOrInsert(secret, { atMs: log.logTimeMs, cause: "a withdrawal" });
}

function cancel(log: LogOfOne, plain: PlainLocks, seen: Set<string>, session: number, id: number): void {
  const { lockRequest, copy } = plain.findCopy(session, id);
  const was = lockRequest === undefined ? "none" : lockRequest.state === "queued" ? "queued" : "held";
  assert.deepEqual(log.apply(session, { kind: "cancel", claim: id }), { kind: "cancelled", was });
  if (lockRequest === undefined) return;
  plain.leave(lockRequest, copy!);
  if (plain.lockRequests.includes(lockRequest)) seen.add("a copy leaves, and another stays");
  else if (copy!.isRecipient) seen.add("a lease is given back");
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
    if (lockRequest !== undefined) plain.endRequest(lockRequest, log.logTimeMs, "a release");
    return plain.remove((other) => other === lockRequest);
  }
  const result = log.apply(4, { kind: what.kind, lease, ttlMs: what.ttlMs });
  if (lockRequest === undefined || !isLease(lockRequest)) return assert.deepEqual(result, ENDED);
  if (lockRequest.state === "revoked") seen.add("a revoked lease is not extended");
  plain.extend(lockRequest, log.logTimeMs, what.ttlMs || undefined);
  expectResult(log, lockRequest, result);
}

/** Applies one action to the machine and to the model. */
function perform(log: LogOfOne, plain: PlainLocks, seen: Set<string>, what: Action): void {
  switch (what.kind) {
    case "acquire":
      return acquire(log, plain, seen, what);
    case "repeat": {
      const terms = { ...varyTerms(plain, what.secret, what.difference), ...(what.isOld && { requester: undefined }) };
      for (let index = 0; index < what.count; index++)
        acquire(log, plain, seen, { ...terms, ...what, claim: what.claim + 3 * index });
      return;
    }
    case "collect": {
      const { lockRequest, copy } = plain.listCopies().filter((each) => !each.copy.isRecipient)[what.place] ?? {};
      if (lockRequest === undefined || copy === undefined) return;
      const result = log.apply(copy.session, { kind: "collect", claim: copy.id });
      plain.collect(lockRequest, copy, log.logTimeMs);
      if (isLease(lockRequest)) seen.add("a waiter collects its lease");
      return expectResult(log, lockRequest, result, copy);
    }
    case "extend":
    case "release-lease":
      useLease(log, plain, seen, what);
      break;
    case "withdraw":
      withdraw(log, plain, seen, what.secret, what.difference);
      break;
    case "cancel": {
      const { session, id } = plain.listCopies()[what.place]?.copy ?? { session: what.session, id: what.claim };
      cancel(log, plain, seen, session, id);
      break;
    }
    case "cancel-all":
      for (const { session, id } of plain.findBySecret(what.secret)?.copies ?? [])
        cancel(log, plain, seen, session, id);
      break;
    case "dequeue":
      log.apply(what.session, { kind: "dequeue", claims: what.claims });
      for (const id of what.claims) {
        const { lockRequest, copy } = plain.findCopy(what.session, id);
        if (lockRequest?.state === "queued") plain.leave(lockRequest, copy!);
      }
      break;
    case "release": {
      const { lockRequest, copy } = plain.findCopy(what.session, what.claim);
      const token = (lockRequest?.token ?? 0) + (what.stale ? -1 : 0);
      if (token < 1) return;
      const released = !copy!.isRecipient && !what.stale;
      const result = log.apply(what.session, { kind: "release", claim: what.claim, token });
      assert.deepEqual(result, { kind: "released", released });
      if (released) plain.leave(lockRequest!, copy!);
      break;
    }
    case "end": {
      if (!log.liveSessions.has(what.session)) return;
      log.endSessions(what.session);
      const own = plain.listCopies().filter(({ copy }) => copy.session === what.session);
      if (own.some(({ copy }) => copy.isRecipient)) seen.add("a recipient outlives its session");
      const isLeaving = (copy: PlainCopy): boolean => copy.session === what.session && !copy.isRecipient;
      for (const lockRequest of new Set(own.filter(({ copy }) => isLeaving(copy)).map((each) => each.lockRequest))) {
        if (plain.outlives(lockRequest, isLeaving)) seen.add("a copy loses its session, and another stays");
        else if (lockRequest.state === "queued") plain.remove((other) => other === lockRequest);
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
            plain.endRequest(lockRequest, log.logTimeMs, "an expiry");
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
        plain.endRequest(lockRequest, log.logTimeMs, "a forced release");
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
      lockMachine.lockKeeper!(log.machine).noteRestored!(log.revision, log.logTimeMs);
      assert.deepEqual(imageBytes(log.machine.image()), before);
      return;
    }
    case "restore-backup": {
      log.machine = log.restored();
      log.revision += 1_000;
      lockMachine.lockKeeper!(log.machine).noteRestored!(log.revision, log.logTimeMs);
      if (plain.lockRequests.some(isLease)) seen.add("a restore ends a lease");
      plain.loseLeases(log.logTimeMs, "a restore", ({ endsAtMs }) => endsAtMs);
      return;
    }
    case "lose-entries": {
      const spansMs = SECRETS.map((each) => plain.findBySecret(each)).map(
        (lockRequest) => lockRequest?.longestMs || lockRequest?.deadline!.ttlMs || 0,
      );
      assert.equal(lockMachine.lockKeeper!(log.machine).findLongestLeaseMs!(), Math.max(...spansMs));
      log.machine.entriesLost!(log.now(0));
      if (plain.lockRequests.some(isLease)) seen.add("a loss ends a lease");
      plain.loseLeases(log.logTimeMs, "a loss", ({ longestMs }) => log.logTimeMs + longestMs);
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
        ...ownerOf(lockRequest),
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
  for (const { lockRequest, copy } of plain.listCopies().filter((each) => each.lockRequest.requester !== undefined)) {
    const { state, token } = lockRequest;
    const status = copy.isRecipient ? "none" : token === 0 ? state : `${state} ${token}`;
    assert.equal(log.status(copy.session, copy.id).replace("delayed", "queued"), status);
  }
}

const copyOf = (secret: string) =>
  ({ kind: "repeat", session: 1, claim: 1, secret, wait: true, difference: "none", isOld: false, count: 1 }) as const;
const SESSION_HAS_A_RECIPIENT_AND_A_WAITER: Action[] = [
  copyOf(SECRETS[1]!),
  { ...copyOf(SECRETS[0]!), session: 2, count: 2 },
  { kind: "withdraw", secret: SECRETS[1]!, difference: "none" },
  { kind: "collect", place: 0 },
  { kind: "end", session: 2 },
];
const RESTORE_ENDS_AN_OLD_LEASE: Action[] = [
  copyOf(SECRETS[0]!),
  { kind: "extend", secret: SECRETS[0]!, id: "right", ttlMs: 2 * HOUR_MS },
  { kind: "pass", ms: HOUR_MS + 1 },
  { kind: "restore-backup" },
  { kind: "withdraw", secret: SECRETS[1]!, difference: "none" },
  copyOf(SECRETS[0]!),
];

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
    { seed: 10, numRuns: 800, examples: [[SESSION_HAS_A_RECIPIENT_AND_A_WAITER], [RESTORE_ENDS_AN_OLD_LEASE]] },
  );
  const missed = CONDITIONS.filter((condition) => !seen.has(condition));
  assertCoverage(missed.length === 0, `these never occurred: ${missed.join(", ")}`);
});
