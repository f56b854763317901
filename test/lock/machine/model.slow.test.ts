import assert from "node:assert/strict";
import { test } from "node:test";
import { type DescribedClaim, LEASE_CLAIM, lockMachine, type LockShape, type Want } from "@quorate/lock";
import * as fc from "fast-check";
import { imageBytes, LogOfOne, want } from "../log-of-one.ts";
import { assertCoverage } from "../../seeded-random.ts";

/**
 * A claim in the reference model. The model keeps one list of claims in log order, and searches it
 * from the start after every step.
 */
interface PlainClaim {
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

const isLease = ({ id, state }: PlainClaim): boolean => id === LEASE_CLAIM && state !== "lost";

function compatible(want: Want, others: readonly Want[]): boolean {
  if (want.mode === "exclusive") return others.length === 0;
  if (want.mode === "shared") return others.every((other) => other.mode === "shared");
  if (others.some((other) => other.mode !== "permits")) return false;
  return others.reduce((sum, other) => sum + other.permits, want.permits) <= want.permitsMax;
}

class PlainLocks {
  claims: PlainClaim[] = [];
  /** All grants of all locks, in the order in which tokens were issued. */
  readonly grants: { readonly lock: string; readonly token: number; readonly sequence: number }[] = [];

  /** All claims that were ever made. */
  readonly history: PlainClaim[] = [];

  private wantsAt(lock: string, claims: readonly PlainClaim[]): readonly Want[] {
    return claims.flatMap((claim) => claim.wants.filter((want) => want.lock === lock));
  }

  canHave(claim: PlainClaim, before: readonly PlainClaim[]): boolean {
    return claim.wants.every(
      (want) =>
        this.wantsAt(
          want.lock,
          before.filter(({ state }) => state === "queued"),
        ).length === 0 &&
        compatible(
          want,
          this.wantsAt(
            want.lock,
            this.claims.filter(({ state }) => state !== "queued"),
          ),
        ),
    );
  }

  grantAll({ revision, logTimeMs }: LogOfOne): void {
    this.claims.forEach((claim, index) => {
      if (claim.state !== "queued" || !this.canHave(claim, this.claims.slice(0, index))) return;
      claim.state = "held";
      claim.token = revision;
      if (claim.deadline?.secret === "") this.collect(claim, logTimeMs);
      for (const { lock } of claim.wants) this.grants.push({ lock, token: revision, sequence: claim.sequence });
    });
  }

  remove(gone: (claim: PlainClaim) => boolean): void {
    this.claims = this.claims.filter((claim) => !gone(claim));
  }

  findBySecret(secret: string | undefined): PlainClaim | undefined {
    return this.claims.find(({ deadline, state }) => secret && deadline?.secret === secret && state !== "lost");
  }

  /** Starts or postpones the deadline of a held claim. */
  collect(claim: PlainClaim, logTimeMs: number, ttlMs = claim.deadline?.ttlMs): void {
    if (claim.state !== "held" || ttlMs === undefined) return;
    claim.endsAtMs = Math.max(claim.endsAtMs, logTimeMs + ttlMs);
    claim.longestMs = Math.max(claim.longestMs, ttlMs);
    if (claim.deadline!.secret !== "") [claim.session, claim.id] = [claim.sequence, LEASE_CLAIM];
  }

  /** @param findEndMs - returns until when a holder may rely on its lease. */
  loseLeases(findEndMs: (lease: PlainClaim) => number): void {
    for (const claim of this.claims.filter(({ deadline, state }) => deadline?.secret && state !== "lost")) {
      if (isLease(claim)) [claim.state, claim.endsAtMs] = ["lost", findEndMs(claim) + claim.delayMs];
      else claim.deadline = undefined;
    }
  }

  lose(claim: PlainClaim, logTimeMs: number): void {
    claim.state = "lost";
    claim.endsAtMs = logTimeMs + claim.delayMs;
    if (claim.delayMs === 0) this.remove((other) => other === claim);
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
const claimId = fc.integer({ min: 1, max: 3 });

const SECRETS = ["a", "b", "c"].map((digit) => digit.repeat(32));
const secret = fc.constantFrom(...SECRETS);
const deadline = fc.option(fc.record({ ttlMs: fc.constantFrom(10, 50), secret: fc.constantFrom("", ...SECRETS) }), {
  nil: undefined,
  freq: 2,
});
/** The id of the latest claim with this secret, of the one before it, or one that is wrong in one part. */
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
      claim: claimId,
      wants,
      wait: fc.boolean(),
      delayMs: fc.constantFrom(0, 0, 30),
      sessionTtlMs: fc.constant(20),
      deadline,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("repeat" as const), session, claim: claimId, secret, wait: fc.boolean() }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("collect" as const), place: fc.nat(3) }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("extend" as const), ...leaseId, ttlMs: fc.constantFrom(0, 5, 80) }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("release-lease" as const), ...leaseId }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("restore-backup" as const, "lose-entries" as const) }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("cancel" as const), session, claim: claimId }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("release" as const), session, claim: claimId, stale: fc.boolean() }),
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
  "an old id has the secret of a claim",
  "a revoked lease is not extended",
  "a restore ends a lease",
  "a loss ends a lease",
];

/** Checks what the log answers about a claim after `acquire`, `collect` or `extend`. */
function expectResult(log: LogOfOne, claim: PlainClaim, result: LockShape["result"]): void {
  const { state, sequence, token, endsAtMs } = claim;
  if (isLease(claim))
    return assert.deepEqual(result, { kind: "lease", state, sequence, token, remainingMs: endsAtMs - log.logTimeMs });
  assert.ok(result.kind === "claim");
  assert.deepEqual([result.session, result.status.claim, result.status.token], [claim.session, claim.id, token]);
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
  const own = plain.claims.find((claim) => claim.state !== "lost" && claim.session === session && claim.id === id);
  let claim = own ?? plain.findBySecret(deadline?.secret);
  if (claim === undefined) {
    const terms = { session, id, wants, delayMs, sessionTtlMs, deadline };
    claim = { sequence: log.revision, ...terms, state: "queued", token: 0, longestMs: 0, endsAtMs: 0 };
    if (!wait && !plain.canHave(claim, plain.claims)) {
      assert.ok(result.kind === "busy");
      if (result.delayedUntilMs > 0) seen.add("busy by delay");
      return;
    }
    plain.claims.push(claim);
    plain.history.push({ ...claim });
    plain.grantAll(log);
  } else if (
    JSON.stringify([claim.wants, claim.deadline]) !== JSON.stringify([wants, deadline]) ||
    (own === undefined && claim.delayMs !== delayMs)
  ) {
    if (own === undefined) seen.add("a repetition has other terms");
    return assert.deepEqual(result, { kind: "refused", reason: own ? "claim-in-use" : "secret-in-use" });
  } else if (isLease(claim)) {
    seen.add("a repetition gets the lease");
  } else if (own === undefined) {
    if (claim.state === "queued" && !wait) return assert.equal(result.kind, "busy");
    [claim.session, claim.id] = [session, id];
    seen.add("a repetition takes the place");
  }
  plain.collect(claim, log.logTimeMs);
  expectResult(log, claim, result);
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
  const claim = ["right", "any revision"].includes(what.id) ? living : undefined;
  if (what.id === "old" && living !== undefined) seen.add("an old id has the secret of a claim");
  if (what.kind === "release-lease") {
    assert.deepEqual(log.apply(4, { kind: what.kind, lease }), { kind: "released", released: claim !== undefined });
    return plain.remove((other) => other === claim);
  }
  const result = log.apply(4, { kind: what.kind, lease, ttlMs: what.ttlMs });
  if (claim === undefined || !isLease(claim))
    return assert.deepEqual(result, { kind: "lease", state: "ended", sequence: 0, token: 0, remainingMs: 0 });
  if (claim.state === "revoked") seen.add("a revoked lease is not extended");
  plain.collect(claim, log.logTimeMs, what.ttlMs || undefined);
  expectResult(log, claim, result);
}

/** Applies one action to the machine and to the model. */
function perform(log: LogOfOne, plain: PlainLocks, seen: Set<string>, what: Action): void {
  const live = (): ((claim: PlainClaim) => boolean) => (claim) => claim.state !== "lost";
  const find = (owner: number, id: number): PlainClaim | undefined =>
    plain.claims.filter(live()).find((claim) => claim.session === owner && claim.id === id);
  switch (what.kind) {
    case "acquire":
      return acquire(log, plain, seen, what);
    case "repeat": {
      const first = plain.history.findLast(({ deadline }) => deadline?.secret === what.secret);
      if (first !== undefined) acquire(log, plain, seen, { ...first, ...what, kind: "acquire" });
      return;
    }
    case "collect": {
      const claim = plain.claims.filter((each) => each.state !== "lost" && !isLease(each))[what.place];
      if (claim === undefined) return;
      const result = log.apply(claim.session, { kind: "collect", claim: claim.id });
      plain.collect(claim, log.logTimeMs);
      if (isLease(claim)) seen.add("a waiter collects its lease");
      return expectResult(log, claim, result);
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
      plain.remove((claim) => claim === found);
      break;
    }
    case "release": {
      const found = find(what.session, what.claim);
      const token = (found?.token ?? 0) + (what.stale ? -1 : 0);
      if (token < 1) return;
      const released = found !== undefined && !what.stale;
      const result = log.apply(what.session, { kind: "release", claim: what.claim, token });
      assert.deepEqual(result, { kind: "released", released });
      if (released) plain.remove((claim) => claim === found);
      break;
    }
    case "end": {
      if (!log.liveSessions.has(what.session)) return;
      log.endSessions(what.session);
      for (const claim of [...plain.claims].filter((one) => one.session === what.session && one.state !== "lost")) {
        if (claim.state === "queued") plain.remove((other) => other === claim);
        else {
          plain.lose(claim, log.logTimeMs);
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
        for (const claim of [...plain.claims].filter((one) => one.endsAtMs > 0 && one.endsAtMs <= log.logTimeMs)) {
          if (claim.state === "lost") plain.remove((other) => other === claim);
          else {
            seen.add(claim.state === "held" ? "held to its deadline" : "revoked to the end");
            plain.lose(claim, log.logTimeMs);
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
      for (const claim of [...plain.claims]) {
        if (claim.state === "queued" || !claim.wants.some(({ lock }) => lock === what.lock)) continue;
        if (what.now) plain.remove((other) => other === claim);
        else if (claim.state === "held") {
          claim.state = "revoked";
          if (!isLease(claim))
            claim.endsAtMs = Math.min(claim.endsAtMs || Infinity, log.logTimeMs + claim.sessionTtlMs);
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
      if (plain.claims.some(isLease)) seen.add("a restore ends a lease");
      plain.loseLeases(({ endsAtMs }) => endsAtMs);
      return;
    }
    case "lose-entries": {
      const spansMs = SECRETS.map((each) => plain.findBySecret(each)).map(
        (claim) => claim?.longestMs || claim?.deadline!.ttlMs || 0,
      );
      assert.equal(lockMachine.lockKeeper!(log.machine).findLongestLeaseMs!(), Math.max(...spansMs));
      log.machine.entriesLost!(log.now(0));
      if (plain.claims.some(isLease)) seen.add("a loss ends a lease");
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
    const inLock = plain.claims.filter((claim) => claim.wants.some(({ lock }) => lock === name));
    const told = (claims: readonly DescribedClaim[]): unknown =>
      claims.map((claim) => [claim.session, claim.claim, claim.state, claim.token, claim.endsAtMs]);
    const meant = (claims: readonly PlainClaim[]): unknown =>
      claims.map((claim) => [claim.session, claim.id, claim.state, claim.token, claim.endsAtMs]);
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

test("the machine does what a plain list of claims, searched from the front, would do", async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.property(fc.array(action, { minLength: 1, maxLength: 60, size: "max" }), (actions) => {
      const log = new LogOfOne();
      const plain = new PlainLocks();
      for (const what of actions) {
        perform(log, plain, seen, what);
        compare(log, plain);
      }
      // Grants must follow the order of arrival: no claim may overtake an earlier one.
      for (const lock of locks) {
        const order = plain.grants.filter((grant) => grant.lock === lock);
        for (let index = 1; index < order.length; index++) {
          assert.ok(order[index - 1]!.sequence < order[index]!.sequence, `a claim was overtaken at ${lock}`);
          assert.ok(order[index - 1]!.token <= order[index]!.token);
        }
      }
    }),
    { seed: 10, numRuns: 800 },
  );
  const missed = CONDITIONS.filter((condition) => !seen.has(condition));
  assertCoverage(missed.length === 0, `these never occurred: ${missed.join(", ")}`);
});
