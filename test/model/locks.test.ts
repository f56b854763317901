import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { QuorateError } from "@quorate/base";
import { compare, operation } from "@quorate/kv";
import { decodeLeaseId, election, Fence, lock, type LockClient, type LockCommand } from "@quorate/lock";
import * as fc from "fast-check";
import { isLogWrite } from "../../sim/src/faults/crash.ts";
import { requestIdOf } from "../../sim/src/world/seeded-secrets.ts";
import { Patience } from "./harness/patience.ts";
import { Caller, type Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { Acquisition } from "./locks/acquisition.ts";
import { COPY_EVENTS, Copies, oldLockClientOf, VARIANTS } from "./locks/copies.ts";
import { LeaseRequest, Leases } from "./locks/leases.ts";
import {
  type LockRequest,
  type LockRequests,
  describe,
  findBySecret,
  type Foreign,
  holds,
  isCopy,
  isHeldUnder,
  leaderOf,
  type Limits,
  limitsOf,
  list,
  PlainLocks,
  SESSION_TTL_MS,
  waitingCopiesOf,
  type Wish,
} from "./locks/plain-locks.ts";
import { Tap } from "./locks/tap.ts";
import { Waiting } from "./locks/waiting.ts";

/** The cluster's own locks have another prefix. */
const NAMES = ["l/a", "l/a/1", "l/b"];
/** Only lock requests for several locks have these. They sort differently by code units and by locale. */
const MORE_NAMES = ["l/0", "l/c", "l/B", "l/".padEnd(256, "z")];

/** Each is drawn on its own, so most programs have a few of them. */
const LIMITS = {
  "locks.locksMax": [3, 5],
  "locks.waitersMax": [1, 2],
  "locks.requestsPerSessionMax": [3],
  "locks.requestsMax": [5],
  "locks.leasesMax": [3],
  "locks.confirmedMax": [1, 1, 2],
  "locks.auditMax": [1, 2],
  "locks.describedMax": [1, 2],
  "locks.forcedMax": [1, 2],
};

const some = (fields) => fc.record(fields, { requiredKeys: [] });
const name = fc.constantFrom(...NAMES);
const oneName = fc.tuple(name);
const names = fc.oneof(
  oneName,
  oneName,
  oneName,
  oneName,
  fc.shuffledSubarray(NAMES, { minLength: 2 }),
  fc.shuffledSubarray([...NAMES, ...MORE_NAMES], { minLength: 2, maxLength: 4 }),
);
const flag = fc.boolean();
const mostlyFalse = fc.constantFrom(false, false, false, true);
const waiting = {
  holdMs: fc.constantFrom(0, 5, 40, 40, 300, 900, 2_500),
  holdMsMax: fc.constantFrom(...Array<undefined>(5), 0, 20, 250, 1_300),
  exit: fc.constantFrom("release", "release", "dispose"),
  timeoutMs: fc.constantFrom(0, 0, 0, 1, 4, 30, 200, 600),
  delayMs: fc.constantFrom(undefined, 0, 100, 100),
  onDelayed: fc.constantFrom(undefined, true),
  isStubborn: fc.boolean(),
  abortsAt: fc.constantFrom(...Array<undefined>(12), "start", "grant", 0, 1, 3),
  isSecond: mostlyFalse,
  // A description has only the first 256 bytes of a value.
  valueLength: fc.constantFrom(0, 0, 0, 0, 256, 257, 4_096),
};
const mode = fc.constantFrom(
  ...[{}, {}, { ifAvailable: true }, { shared: false }, { mode: "shared" }, { shared: true }, { shared: true }],
  ...[1, 1, 2, 3].map((take) => ({ permits: { take, of: 3 } })),
  { permits: { take: 1, of: 2 } },
);
const acquiring = [names, fc.tuple(fc.record(waiting), mode).map(([one, other]) => ({ ...one, ...other })), flag];
/** Other commands seldom use these locks, so the queues are as drawn. */
const TANGLED_NAMES = ["l/c", "l/B", "l/0"];
const tangled = fc.tuple(
  fc.oneof(fc.subarray(TANGLED_NAMES.slice(0, 2), { minLength: 1 }), fc.subarray(TANGLED_NAMES, { minLength: 1 })),
  fc.record({ ...waiting, timeoutMs: fc.constantFrom(0, 0, 0, 30), abortsAt: fc.constant(undefined) }),
  fc.oneof(fc.constant({ shared: true }), fc.constant({ shared: true }), mode),
);
/** Holds are so short that a reply can report the grant. Only a lock request with a second to wait is patient. */
const passing = fc
  .tuple(
    fc.record({
      holdMs: fc.constantFrom(0, 0, 2, 30),
      timeoutMs: fc.constantFrom(0, 0, 2_000, 900),
      abortsAt: fc.constantFrom(...Array<undefined>(6), "grant", 1, 3),
    }),
    fc.constantFrom({}, {}, {}, { shared: true }, { permits: { take: 2, of: 3 } }),
  )
  .map(([one, other]) => ({ ...one, ...other }));
/** Answers are slow for this long, which is enough for two confirmations. */
const SLOW_MS = 1_400;
/** How a holder loses touch: which messages get lost, how slow its answers were before, and for how long. */
const cutting = [
  fc.constantFrom("requests", "answers", "both"),
  fc.constantFrom(0, 0, 150, 300, 700),
  fc.constantFrom(600, 1_100, 1_600, 2_400),
];
const reading = some({ level: fc.constantFrom("linearizable", "lease", "stale") });
/** Chooses one of the latest. */
const recent = fc.nat(3);
const LEASE_TTLS_MS = [100, 300, 900, 2_500];
const ttl = fc.constantFrom(...LEASE_TTLS_MS);
const leasing = fc
  .tuple(
    fc.record({
      ttlMs: ttl,
      timeoutMs: waiting.timeoutMs,
      delayMs: waiting.delayMs,
      abortsAt: fc.constantFrom(...Array<undefined>(8), 0, 1, 3, 40),
      isRepeatable: flag,
      hasOwner: flag,
      tokenName: fc.constantFrom(undefined, undefined, "", "billing"),
      declinesAfterMs: fc.constantFrom(undefined, undefined, 0, 20),
    }),
    mode,
  )
  .map(([one, other]) => ({ ...one, ...other }));
const forgery = fc.constantFrom("none", "none", "none", "revision", "secret", "names");
/** What a caller does with a lease, and how long it pauses before. */
const leaseUse = fc.tuple(
  fc.constantFrom("extend", "extend", "release", "force", "repeat", "repeat", "withdraw"),
  fc.constantFrom(0, 0, 0, 80, 400),
  forgery,
  fc.option(ttl, { nil: undefined }),
  fc.constantFrom("same", "same", "same", ...Object.keys(VARIANTS)),
);
const variant = fc.constantFrom(...Array<string>(10).fill("same"), ...Object.keys(VARIANTS));
/** What happens to one request, and the pause after it. Without a pause, the events race. */
const copyEvents = (events: readonly string[], minLength: number, maxLength: number) =>
  fc.array(fc.tuple(fc.constantFrom(...events), fc.constantFrom(0, 10, 10, 40), variant), {
    minLength,
    maxLength,
    size: "max",
  });
const COPIES = ["copy", "copy", "declining copy", "old copy"];
/** Copies come first, something happens to them, and further ones come late. */
const copying = fc
  .tuple(
    copyEvents([...COPIES, ...COPIES, "many copies", "withdraw"], 1, 3),
    copyEvents(COPY_EVENTS, 2, 5),
    copyEvents(COPIES, 0, 2),
  )
  .map((parts) => parts.flat());

const COMMANDS = {
  acquire: [8, ...acquiring],
  tryAcquire: [5, ...acquiring],
  withLock: [4, ...acquiring],
  campaign: [4, oneName, fc.record({ ...waiting, ifAvailable: mostlyFalse })],
  crowd: [4, name, fc.array(acquiring[1]!, { minLength: 2, maxLength: 4 }), flag, fc.option(some({ now: flag }))],
  tangle: [3, fc.array(tangled, { minLength: 2, maxLength: 4, size: "max" })],
  holdSeveral: [1, fc.array(fc.record(waiting), { minLength: 2, maxLength: 3 }), fc.constantFrom(0, 1_300)],
  runSeveral: [2, fc.array(fc.record(waiting), { minLength: 2, maxLength: 3 }), fc.constantFrom(10, 10, 400), flag],
  compete: [3, name, fc.constantFrom(1, 3)],
  passOn: [3, fc.array(passing, { minLength: 3, maxLength: 6 }), fc.constantFrom(1, 2, 3)],
  waitAfterStall: [1, name, flag],
  judgeLeases: [2],
  giveUp: [6, recent],
  proclaim: [2],
  campaignAndProclaim: [3, name, fc.record(waiting)],
  forceRelease: [4, name, some({ now: flag, token: recent })],
  acquireAndForce: [2, fc.constantFrom("acquire", "withLock", "campaign"), names, fc.record(waiting), mostlyFalse],
  describe: [4, name, reading],
  list: [3, fc.constantFrom("l/", "l/", "l/a"), some({ after: name, limit: fc.integer({ min: 1, max: 3 }) }), reading],
  validate: [3, recent, fc.option(name), reading],
  audit: [1, reading],
  leader: [2, name, reading],
  observe: [1, name, fc.constantFrom(0, 0, 100)],
  writeIfHeld: [2, recent, fc.option(name)],
  writeIfAlive: [1, recent],
  writeOutside: [2, recent, mostlyFalse, mostlyFalse],
  pause: [3, fc.constantFrom(30, 30, 150, 700)],
  freeze: [1, fc.constantFrom(1_200, 2_200), flag],
  cutOff: [1, ...cutting],
  acquireAndCutOff: [
    3,
    fc.constantFrom(...NAMES, "l/0", "l/c"),
    acquiring[1]!,
    fc.constantFrom("before", "before", "late", "revoked"),
    ...cutting,
  ],
  waitAndCutOff: [2, fc.record(waiting), fc.constantFrom(60, 480, 900), flag, ...cutting],
  jumpClock: [2, fc.constantFrom(-5_000, 700, 5_000, 5_000)],
  acquireAndFreeze: [1, fc.tuple(fc.constantFrom("l/0", "l/c")), fc.record(waiting), fc.constantFrom(900, 2_200), flag],
  lease: [5, names, leasing],
  useLease: [4, recent, leaseUse],
  leaseAndUse: [3, name, leasing, fc.array(leaseUse, { minLength: 1, maxLength: 4 })],
  useWrongIds: [1, names, flag],
  leaseBehindHolder: [3, leasing, fc.constantFrom("stays", "dies", "gives up", "freezes"), fc.boolean()],
  sendCopies: [5, leasing, flag, copying],
  loseCopy: [
    3,
    leasing,
    fc.constantFrom("first gives up", "hasty copy", "guest dies", "guest dies"),
    copyEvents(COPY_EVENTS, 1, 2),
  ],
  leaseAfterLongWait: [2, leasing, fc.constantFrom(100, 100, 300), fc.constantFrom(400, 400, 900)],
  leaseAndCutOff: [1, name, leasing, ...cutting],
  holdTooLong: [2, fc.constantFrom(20, 250), flag, fc.constantFrom("freezes", "sleeps", "dies")],
  close: [1],
} as const;

const NOT_PERSISTED = new Error("the resource could not store the token");
const NOT_APPLIED = new QuorateError("REFUSED", "a call within the write was refused", { outcome: "not-applied" });

const bytesOf = (text: string) => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
/** Values become texts. */
const plain = (answer: unknown) =>
  JSON.parse(
    JSON.stringify(answer, function (key, each) {
      return this[key] instanceof Uint8Array ? textOf(this[key]) : each;
    }),
  );
const withoutTime = ({ logTimeMs, ...listing }) => {
  assert.ok([...listing.occupants, ...listing.waiters].every(({ queuedAtMs }) => queuedAtMs <= logTimeMs));
  return listing;
};

/** Applies to plain locks what the callers have asked for, in the order of the log, and judges each answer at once. */
class LocksModel {
  readonly run: Run;
  readonly patience: Patience;
  readonly limits: Limits;
  readonly states: { revision: number; atMs: number; lockRequests: LockRequests; audit: unknown[] }[] = [
    { revision: 0, atMs: 0, lockRequests: [], audit: [] },
  ];
  readonly #locks: PlainLocks;
  readonly #tap: Tap;
  /** By caller: how long the answers of the nodes take, and until when. */
  readonly #slowAnswers = new Map<Caller, { readonly latencyMs: number; readonly untilMs: number }>();
  readonly #secondClients = new Map<Caller, LockClient>();
  /** These send a `requestId` without a requester. */
  readonly #oldClients = new Map<Caller, LockClient>();
  /** By caller: until when its timers may be late, or its locks in doubt. */
  readonly #oddUntilMs = new Map<Caller, number>();
  /** By caller, in the order of their numbers. */
  readonly #requests = new Map<Caller, (Acquisition | LeaseRequest)[]>();
  readonly #leases = new Leases(this);
  /** The arguments of the first call of `lease` with each `requestId`. */
  readonly #repeatable: { readonly names: string[]; readonly options: object }[] = [];
  /** By their unique reasons. */
  readonly #forces = new Map<string, { name: string; options; expected?: unknown }>();
  /** The unique values that the log has accepted. */
  readonly #proclaimed = new Set<string>();
  readonly #endRevisions = new Map<number, number>();
  readonly #closing = new AbortController();
  readonly #fence: Fence;
  readonly #outside = { persisted: 0, written: 0, offered: 0, failsToPersist: false };
  /** No fault hits it. */
  readonly #witness: Caller;
  readonly #waiting = new Waiting(this, (caller, name, options) => this.#acquirePlainly(caller, name, options));
  #count = 0;

  constructor(run: Run, tap: Tap) {
    this.run = run;
    this.limits = limitsOf(run.world.lowLimits);
    this.#locks = new PlainLocks(this.limits);
    this.#tap = tap;
    this.patience = new Patience(run);
    this.#witness = new Caller(run.connect());
    const persist = async (token: number) => {
      await run.world.sleep(3);
      const { failsToPersist, persisted } = this.#outside;
      assert.ok(token > persisted, "a fence stores an old token");
      this.#outside.failsToPersist = false;
      if (failsToPersist) throw NOT_PERSISTED;
      this.#outside.persisted = token;
    };
    this.#fence = run.cover("Fence", new Fence({ persist }));
    tap.listener = {
      apply: (command, step, foreign) => this.#step(step, () => this.#apply(command, step, foreign)),
      advance: (step) => this.#step(step, () => this.#advance(step)),
      sessionEnded: (session, step) => this.#step(step, () => this.#endSession(session, step)),
    };
  }

  lockOf(caller: Caller, isSecond = false): LockClient {
    if (this.#oldClients.has(caller)) return this.#oldClients.get(caller)!;
    const { client, process, owner } = caller.client;
    if (isSecond && !this.#secondClients.has(caller))
      this.#secondClients.set(caller, lock(client, process.clock, { owner }));
    return this.run.cover("LockClient", isSecond ? this.#secondClients.get(caller)! : caller.client.lock);
  }

  hasRequestEnded(secret: string | undefined): boolean {
    return this.#locks.tombstones.has(secret);
  }

  hasSessionEnded(session: number): boolean {
    return this.#endRevisions.has(session);
  }

  hasOddClock(caller: Caller): boolean {
    return this.#oddUntilMs.has(caller) && this.#wasRecent(caller, this.#oddUntilMs.get(caller)!);
  }

  /** A fault may have kept the caller from recovering. */
  #wasRecent({ client }: Caller, untilMs: number): boolean {
    return this.run.world.nowMs <= untilMs || this.patience.wasTroubled(client, this.run.world.nowMs - SESSION_TTL_MS);
  }

  electionOf({ client }: Caller, name: string) {
    return this.run.cover("Election", election(name, client.client, client.lock));
  }

  isExcused(caller: Caller): boolean {
    return caller.isClosed || this.#wasRecent(caller, this.#oddUntilMs.get(caller) ?? -Infinity);
  }

  isWindingDown(caller: Caller): boolean {
    return caller.isClosed && this.#acquisitionsOf(caller).some(({ isWorking }) => isWorking);
  }

  // ── the steps of the log ──

  #step(step, change: () => void): void {
    change();
    this.#locks.grant(step);
    const { lockRequests, audit } = this.#locks;
    const before = this.states.at(-1)!.lockRequests;
    if (lockRequests === before) return;
    this.states.push({ revision: step.revision, atMs: this.run.world.nowMs, lockRequests, audit: [...audit] });
    for (const requests of this.#requests.values()) {
      for (const [index, each] of requests.entries()) {
        const isOwn = (copy) => isCopy(copy, each.session, index + 1);
        const lockRequest = lockRequests.findLast(({ copies }) => copies.some(isOwn));
        each.follow(lockRequests, lockRequest, lockRequest?.copies.find(isOwn));
      }
    }
    for (const { session, claim, endsAtMs, names, token } of lockRequests.filter(
      (each) => each.endsAtMs > step.logTimeMs,
    )) {
      const isRunning = (each) => each.session === session && each.claim === claim && each.endsAtMs === endsAtMs;
      if (before.some(isRunning)) continue;
      const [hasEnded, leftMs] = [() => !this.#locks.lockRequests.some(isRunning), endsAtMs - step.logTimeMs];
      this.patience.expect(null, "a deadline, or the end of a delay or a revocation", hasEnded, leftMs);
      // A late write of the holder arrives in this time, whose end a replica may know only from a snapshot.
      this.run.spawn(this.#witness.sleep(0.8 * leftMs).then(() => this.#writeUnder(this.#witness, names[0]!, token)));
    }
  }

  #advance(step): void {
    for (const lockRequest of this.#locks.lockRequests.filter((each) => holds(each) && each.endsAtMs > 0)) {
      if (lockRequest.endsAtMs > step.logTimeMs) continue;
      if (lockRequest.isLease) this.#leases.noteExpiry(lockRequest);
      else if (lockRequest.state === "held") this.run.hit("the log ends a lock at its holdMsMax");
    }
    this.#locks.advance(step);
  }

  #apply(command: LockCommand, step, foreign: Foreign): void {
    if (command.kind === "extend") return this.#extendLease(command, step);
    if (command.kind === "release-lease") return this.#releaseLease(command.lease, step);
    if (command.kind === "withdraw") return this.#withdraw(command, step);
    if (command.kind === "confirm" || command.kind === "dequeue") {
      for (const claim of command.claims) {
        const each = this.#find(step.session, claim);
        if (command.kind === "confirm" && each?.lockRequest?.state === "held") this.noteConfirmation(each);
        if (command.kind !== "dequeue" || each?.lockRequest?.state !== "queued") continue;
        assert.ok(each.isPastHalfTime, "a lock request leaves its queue early");
        this.run.hit("a waiter leaves its queue before its deadline");
        this.#leave(each, claim, step);
      }
      return;
    }
    if (command.kind === "force") return this.#force(command.reason, step);
    const own = this.#find(step.session, command.claim);
    const lockRequest = own?.lockRequest ?? (command.kind === "cancel" ? own?.received : undefined);
    if (lockRequest === undefined || lockRequest.state === "lost") {
      if (command.kind === "acquire" && command.wants[0]!.lock.startsWith("l/"))
        this.#addRequest(command, step, foreign);
    } else if (command.kind === "acquire" || command.kind === "collect") {
      // A client repeats `acquire` if its session has changed meanwhile.
      if (lockRequest.state !== "held") return;
      this.noteConfirmation(own);
      this.#locks.collect(lockRequest, step.session, command.claim, step);
      if (own instanceof LeaseRequest) this.run.hit("a waiter collects its lease");
      this.#noteLease(own, step);
    } else if (command.kind === "proclaim") {
      if (!holds(lockRequest)) return;
      this.#proclaimed.add(textOf(command.value));
      this.#locks.change(lockRequest, { value: textOf(command.value), valueRevision: step.revision });
    } else {
      assert.ok(
        own.hasTimedOut || own.withdrawsAtMs <= this.run.world.nowMs + 0.001,
        "a lock request is withdrawn early",
      );
      this.#leave(own, command.claim, step);
    }
  }

  #leave(request: Acquisition | LeaseRequest, claim: number, step): void {
    // One `dequeue` may name several copies of a lock request, so the one that `request` has seen may be stale.
    const { sequence } = request.lockRequest ?? request.received;
    const lockRequest = this.#locks.lockRequests.find((each) => each.sequence === sequence)!;
    request.wasWithdrawn = true;
    const wasLast = this.#locks.leave(lockRequest, step.session, claim, step);
    if (wasLast && lockRequest.isLease) this.#leases.noteAbandoned(lockRequest);
    if (request.received !== undefined)
      this.run.hit(wasLast ? "a lease is given back" : "a recipient leaves a lease that another copy keeps");
    else if (!wasLast) this.run.hit("a copy gives up, and another stays");
  }

  #addRequest({ claim, value, deadline }, step, foreign: Foreign): void {
    const made =
      this.#findByValue(textOf(value), claim) ?? assert.fail(`lock request ${claim} has the value ${textOf(value)}`);
    const wish = { ...made.wish, deadline: made.deadlineOf(deadline ?? {}) };
    const first = findBySecret(this.#locks.lockRequests, wish.deadline?.secret);
    made.session = step.session;
    made.outcome = this.#locks.acquire(wish, step.session, claim, made.mayWait, step, foreign);
    if (made.outcome === "ended") this.run.hit("a late copy meets a tombstone");
    if (made.outcome === "secret-in-use") this.run.hit("a repetition has other terms, or another caller");
    if (made.outcome !== "made") return made.noteRefusal?.();
    if (first !== undefined) this.#noteRepetition(first, wish);
    this.#noteLease(made, step);
  }

  /** @param first - as it was before the repetition. */
  #noteRepetition(first: LockRequest, { requester, deadline }: Wish): void {
    const { copies } = findBySecret(this.#locks.lockRequests, deadline!.secret)!;
    if (first.isLease) this.run.hit("a repetition gets the lease of another");
    else if (copies.length > 1) this.run.hit("copies wait side by side");
    if ((first.requester === undefined) !== (requester === undefined))
      this.run.hit("copies with and without a requester meet");
    for (const { session, claim, isRecipient } of first.copies) {
      if (copies.some((copy) => isCopy(copy, session, claim))) continue;
      if (!isRecipient) this.#find(session, claim)!.wasDisplaced = true;
      this.run.hit("a repetition displaces a copy");
    }
  }

  #withdraw({ secret, locks, value, requester }, step): void {
    const withdrawal = { secret, locks, value: textOf(value), requester };
    const [lockRequest, hadEnded] = [findBySecret(this.#locks.lockRequests, secret), this.hasRequestEnded(secret)];
    const result = this.#locks.withdraw(withdrawal, step);
    this.#leases.noteAnswer(withdrawal, result);
    if (result === "key-reused") this.run.hit("a withdrawal has other locks, or another caller");
    else if (result) this.run.hit(`a withdrawal ends ${lockRequest!.isLease ? "a lease" : "a wait"}`);
    else this.run.hit(hadEnded ? "a withdrawal follows the end" : "a withdrawal ends a request that the log lacks");
  }

  /** The log answers the request with its lease, if it has one. */
  #noteLease(request: Acquisition | LeaseRequest, step): void {
    const lockRequest = findBySecret(this.#locks.lockRequests, request.secret);
    if (!lockRequest?.isLease || lockRequest.state !== "held") return;
    request.noteServed();
    this.#leases.notePromise(lockRequest, step);
  }

  #extendLease({ lease: key, ttlMs }, step): void {
    const isRefresh = () => this.#all.some((each) => each.secret === key.secret && each.mayExtendBy(ttlMs));
    assert.ok(this.#leases.wasAskedFor({ key, ttlMs }) || isRefresh(), `a client extends a lease by ${ttlMs} ms`);
    const lockRequest = this.#locks.findByKey(key);
    const result = !lockRequest?.isLease ? "lease-ended" : lockRequest.state === "held" ? "held" : "lock-revoked";
    this.#leases.noteAnswer({ key, ttlMs }, result);
    if (result !== "held") return;
    this.#locks.extend(lockRequest!, step, ttlMs || undefined);
    this.#leases.notePromise(this.#locks.findByKey(key)!, step);
  }

  #releaseLease(key, step): void {
    const lockRequest = this.#locks.findByKey(key);
    this.#leases.noteAnswer({ key }, lockRequest !== undefined);
    if (lockRequest !== undefined) this.#locks.releaseLease(lockRequest, step);
    else if (findBySecret(this.#locks.lockRequests, key.secret))
      this.run.hit("an old or wrong id has the secret of a lock request");
    if (key.sequence !== 0 || lockRequest === undefined) return;
    const request = this.#all.find(({ secret }) => secret === key.secret)!;
    assert.ok(!request.isRepeatable && request.lease === null, `${request.what} releases a lease that may be in use`);
  }

  noteConfirmation(request: Acquisition | LeaseRequest): void {
    if (request instanceof LeaseRequest) return;
    const { caller, confirmations } = request;
    const atMs = this.run.world.nowMs;
    const { latencyMs = 0, untilMs = 0 } = this.#slowAnswers.get(caller) ?? {};
    confirmations.push({ atMs, arrivalMs: Math.min(atMs + latencyMs, untilMs) });
  }

  #force(reason: string, step): void {
    const force = this.#forces.get(reason)!;
    assert.equal(force.expected, undefined, "a forced release is applied twice");
    const forced = (force.expected = this.#locks.force(force.name, force.options, step.session, step));
    const owners = forced.map(({ session, claim }) => this.#find(session, claim));
    if (owners.includes(undefined)) this.run.hit("a lease is released by force");
    if (force.options.now) for (const owner of owners.filter((each) => each !== undefined)) owner.wasForcedNow = true;
  }

  #endSession(session: number, step): void {
    const caller = this.#all.find((each) => each.session === session)?.caller;
    assert.ok(caller === undefined || this.isExcused(caller), "a session ends without a reason");
    if (this.#locks.lockRequests.some((lockRequest) => lockRequest.session === session && holds(lockRequest)))
      this.run.hit("a session ends while it holds a lock");
    this.#endRevisions.set(session, step.revision);
    const shared = this.#locks.lockRequests.filter(({ copies, state }) => copies.length > 1 && state !== "lost");
    if (shared.flatMap(waitingCopiesOf).some((copy) => copy.session === session))
      this.run.hit("one of several copies loses its session");
    this.#locks.endSession(session, step);
  }

  get #all(): (Acquisition | LeaseRequest)[] {
    return [...this.#requests.values()].flat();
  }

  #acquisitionsOf(caller: Caller): Acquisition[] {
    return this.#requests.get(caller)?.filter((each) => each instanceof Acquisition) ?? [];
  }

  #find(session: number, claim: number): Acquisition | LeaseRequest | undefined {
    const candidates = [...this.#requests.values()].map((requests) => requests[claim - 1]);
    return candidates.find((each) => each?.session === session);
  }

  /** No two requests have the same value and the same number. */
  #findByValue(value: string, claim: number): Acquisition | LeaseRequest | undefined {
    const candidates = [...this.#requests.values()].map((requests) => requests[claim - 1]);
    return candidates.find((each) => each?.wish.value === value);
  }

  // ── the commands ──

  acquire = (caller, ...rest) => this.#start(caller, "acquire", ...rest);
  tryAcquire = (caller, ...rest) => this.#start(caller, "tryAcquire", ...rest);
  withLock = (caller, ...rest) => this.#start(caller, "withLock", ...rest);
  campaign = (caller, ...rest) => this.#start(caller, "campaign", ...rest, true);
  pause = (caller: Caller, ms: number) => caller.sleep(ms);
  compete = (caller: Caller, name: string, rivals: number) => caller.shield(() => this.#waiting.compete(name, rivals));
  passOn = (caller: Caller, wishes, clients: number) => caller.shield(() => this.#waiting.passOn(wishes, clients));
  waitAfterStall = (caller: Caller, name: string, isFirstCommand: boolean) =>
    caller.shield(() => this.#waiting.waitAfterStall(name, isFirstCommand));

  /** The caller goes on while it waits or holds. */
  async #start(caller: Caller, method: string, names: string[], options, hasValue: boolean): Promise<void> {
    const acquisition = this.#begin(caller, method, names, options, hasValue);
    for (let ms = 0; ms < 6 && !acquisition.isAnswered; ms += 2) await caller.sleep(2);
  }

  #begin(caller: Caller, method: string, names: string[], { valueLength, ...options }, hasValue: boolean): Acquisition {
    const value = hasValue ? this.#uniqueText(caller).padEnd(valueLength, ".") : undefined;
    const earlier = this.#requests.get(caller) ?? [];
    const acquisition = new Acquisition(this, caller, earlier.length + 1, method, names, { ...options, value });
    this.#requests.set(caller, [...earlier, acquisition]);
    return acquisition;
  }

  #acquirePlainly(caller: Caller, name: string, options): Acquisition {
    return this.#begin(caller, "acquire", [name], { timeoutMs: 0, valueLength: 0, ...options }, true);
  }

  /**
   * The log grants a lock request in the caller's next session, and gives the lock to another before the caller hears of
   * it.
   */
  async forceUnseenGrant(caller: Caller): Promise<void> {
    const { world } = this.run;
    await caller.client.client.session();
    const cut = this.cutOff(caller, "requests", 0, SESSION_TTL_MS + 300);
    const unseen = this.#acquirePlainly(caller, "l/a", { holdMs: 0 });
    await cut;
    await world.until(() => holds(unseen.lockRequest));
    caller.client.process.stop();
    const rival = this.#acquirePlainly(this.#witness, "l/a", { holdMs: 4_000 });
    await this.forceRelease(this.#witness, "l/a", { now: true });
    await world.until(() => holds(rival.lockRequest));
    caller.client.process.resume();
    await world.until(() => unseen.lockRequest?.state === "queued");
    await world.until(() => unseen.held !== null);
  }

  /**
   * Both lock requests reach the log in the caller's next session, so the second must blame that session as its own.
   */
  async blameNextSession(caller: Caller): Promise<void> {
    await caller.client.client.session();
    const cut = this.cutOff(caller, "requests", 0, SESSION_TTL_MS + 300);
    this.#acquirePlainly(caller, "l/a", { holdMs: 100 });
    const second = this.#acquirePlainly(caller, "l/a", { holdMs: 0, ifAvailable: true });
    await cut;
    await this.run.world.until(() => second.isOver);
  }

  /** The power fails while the log writes an `acquire`. The seed of the program must make that block unreadable. */
  async loseBlock(caller: Caller): Promise<void> {
    const { world, cluster } = this.run;
    const { memory } = cluster.node(1).disk;
    await caller.client.client.session();
    const acquisition = this.#acquirePlainly(caller, "l/a", { holdMs: 0 });
    await new Promise((resolve) => cluster.whenDiskOperates((_, each) => isLogWrite(each), resolve));
    const restart = this.run.restart(0, 0, "power", 50);
    await world.until(() => memory.paths().some((path) => !memory.isReadable(path)), 10);
    await Promise.all([restart, this.describe(caller, "l/a", {})]);
    await world.until(() => acquisition.isOver);
  }

  /**
   * Lock requests for overlapping locks queue up behind one holder. A grant or a withdrawal in one queue then moves
   * another.
   */
  async tangle(caller: Caller, lockRequests): Promise<void> {
    await this.#start(caller, "acquire", [TANGLED_NAMES[0]!], { holdMs: 60, timeoutMs: 0, valueLength: 0 }, true);
    for (const [names, options, mode] of lockRequests)
      await this.#start(caller, "acquire", names, { ...options, ...mode }, true);
  }

  /** Several callers want one lock at once, and somebody looks at it or takes it. Single calls seldom fill a lock. */
  async crowd(caller: Caller, name: string, wishes, isAlike: boolean, forcing): Promise<void> {
    const { shared, permits, mode } = wishes[0];
    const callers = this.run.callers.filter(({ client, isClosed }) => client.process.isRunning && !isClosed);
    for (const [index, wish] of callers.length === 0 ? [] : wishes.entries()) {
      const options = { ...wish, ...(isAlike && { shared, permits, mode }), holdMs: 40 + wish.holdMs };
      this.#begin(callers[index % callers.length]!, "acquire", [name], options, true);
    }
    await caller.sleep(10);
    if (forcing !== null) await this.forceRelease(caller, name, forcing);
    await this.describe(caller, name, {});
  }

  /** One request confirms all locks of a session. These are free, and held for longer than one confirmation lasts. */
  async holdSeveral(caller: Caller, wishes, pauseMs: number): Promise<void> {
    for (const [index, wish] of wishes.entries())
      this.#begin(caller, "acquire", [MORE_NAMES[index]!], { ...wish, holdMs: 1_200 + wish.holdMs }, true);
    await caller.sleep(pauseMs);
  }

  /** Functions run together in one client, which may then close. Each must learn of its own loss, and of no other. */
  async runSeveral(caller: Caller, wishes, pauseMs: number, closes: boolean): Promise<void> {
    const runs = wishes.map((wish, index) =>
      this.#begin(caller, "withLock", [MORE_NAMES[index]!], { ...wish, holdMs: 40 + wish.holdMs }, true),
    );
    await caller.sleep(pauseMs);
    if (!closes) return;
    const running = runs.filter(({ held }) => held?.state === "held");
    if (running.length > 1) this.run.hit("a client closes while several functions run");
    const closing = this.close(caller);
    for (const { held, what } of running) assert.ok(held.signal.aborted, `${what} misses the close`);
    await closing;
  }

  judgeLeases(): void {
    for (const each of this.#all) if (each instanceof Acquisition) each.judgeLease();
  }

  giveUp(caller: Caller, back: number): void {
    const open = this.#requests.get(caller)?.filter(({ isOver }) => !isOver) ?? [];
    open[back % open.length]?.giveUp();
  }

  async proclaim(caller: Caller): Promise<void> {
    const leaders = this.#acquisitionsOf(caller).filter(({ leadership }) => leadership !== null);
    const leader = leaders.find(({ isOver }) => !isOver) ?? leaders.at(-1);
    if (leader === undefined) return;
    const value = this.#uniqueText(caller);
    await this.#unlessExcused(caller, async () => {
      const [{ reason }] = await Promise.allSettled([leader.leadership!.proclaim(bytesOf(value))]);
      if (reason !== undefined && reason.code !== "LOCK_LOST") throw reason;
      assert.equal(this.#proclaimed.has(value), reason === undefined);
      assert.ok(
        reason === undefined ||
          !holds(leader.lockRequest) ||
          leader.withdrawsAtMs < Infinity ||
          this.hasOddClock(caller),
        reason,
      );
    });
  }

  /** A caller is seldom a leader by chance. */
  async campaignAndProclaim(caller: Caller, name: string, options): Promise<void> {
    await this.campaign(caller, [name], { ...options, holdMs: 40 + options.holdMs });
    await this.proclaim(caller);
  }

  async forceRelease(caller: Caller, name: string, { now, token: back }): Promise<void> {
    const token = back === undefined ? undefined : this.#grantAt(back, name).token;
    const force = { name, options: { now, token, allHolders: token === undefined, reason: this.#uniqueText(caller) } };
    this.#forces.set(force.options.reason, force);
    const lacking = { now, token: undefined, reason: "" };
    await assert.rejects(this.lockOf(caller).forceRelease(name, lacking), { code: "BAD_OPTION" });
    await this.#unlessExcused(caller, async () => {
      const forced = await this.lockOf(caller).forceRelease(name, force.options);
      assert.deepEqual(forced, force.expected);
    });
  }

  /** A forced release at a random moment seldom finds a holder. */
  async acquireAndForce(caller: Caller, method: string, names: string[], options, now: boolean): Promise<void> {
    const wanted = method === "campaign" ? names.slice(0, 1) : names;
    await this.#start(caller, method, wanted, { ...options, holdMs: 40 + options.holdMs }, true);
    await this.forceRelease(caller, wanted.at(-1)!, { now });
  }

  describe(caller: Caller, name: string, options) {
    const read = () => this.lockOf(caller).describe(name, options).then(withoutTime);
    return this.#read(options, read, ({ lockRequests }) => describe(lockRequests, name, this.limits));
  }

  list(caller: Caller, prefix: string, page, options) {
    const read = async () => {
      const { locks, more } = await this.lockOf(caller).list({ prefix, ...page, ...options });
      return { locks: locks.map(withoutTime), more };
    };
    return this.#read(options, read, ({ lockRequests }) => list(lockRequests, { prefix, ...page }, this.limits));
  }

  validate(caller: Caller, back: number, otherName: string | null, options) {
    const { name, token } = this.#grantAt(back, otherName);
    const read = () => this.lockOf(caller).validate(name, token, options);
    return this.#read(options, read, ({ lockRequests }) => isHeldUnder(lockRequests, name, token));
  }

  audit(caller: Caller, options) {
    return this.#read(
      options,
      () => this.lockOf(caller).audit(options),
      ({ audit }) => audit,
    );
  }

  leader(caller: Caller, name: string, options) {
    const read = () => this.electionOf(caller, name).leader(options);
    return this.#read(options, read, ({ lockRequests }) => leaderOf(lockRequests, name));
  }

  /** One of the states during the call must explain its answer. */
  async #read({ level }, read: () => Promise<unknown>, expect: (state) => unknown): Promise<void> {
    const floor = level === "stale" ? 0 : this.states.length - 1;
    const [{ value, reason }] = await Promise.allSettled([read()]);
    if (level === "stale" && reason?.code === "TOO_STALE") return;
    if (reason !== undefined) throw reason;
    const [answer, possible] = [plain(value), this.states.slice(floor).map(expect)];
    if (!possible.some((each) => isDeepStrictEqual(each, answer))) assert.deepEqual(answer, possible.at(-1));
  }

  /** An observer may miss leaders, but never repeats one, goes back, or stays behind. */
  observe(caller: Caller, name: string, readerMs: number): void {
    const { signal } = this.#closing;
    const isAt = (leader, state) => isDeepStrictEqual(leader, leaderOf(state.lockRequests, name));
    let [position, last] = [0, undefined];
    const isStopped = () => signal.aborted || caller.isClosed;
    const read = async () => {
      for await (const seen of this.electionOf(caller, name).observe({ signal })) {
        const leader = plain(seen);
        assert.notDeepEqual(leader, last);
        position = this.states.findIndex((state, index) => index >= position && isAt(leader, state));
        assert.ok(position >= 0, `an observer sees ${JSON.stringify(leader)} after ${JSON.stringify(last)}`);
        last = leader;
        if (readerMs > 0) await caller.sleep(readerMs);
      }
      assert.ok(isStopped(), "an observer ends by itself");
    };
    this.run.spawn(
      read().catch((error) => assert.ok(isStopped() && ["ABORTED", "CLOSED"].includes(error.code), error)),
    );
    // A slow reader has a backlog.
    let [lastSeen, seenMs] = [last, 0];
    const keepsUp = () => {
      if (last !== lastSeen) [lastSeen, seenMs] = [last, this.run.world.nowMs];
      return isStopped() || isAt(last, this.#locks) || this.run.world.nowMs <= seenMs + readerMs;
    };
    this.patience.keep(caller.client, `an observer of ${name} keeps up`, keepsUp);
  }

  writeIfHeld(caller: Caller, back: number, otherName: string | null) {
    const { name, token } = this.#grantAt(back, otherName);
    return this.#writeUnder(caller, name, token);
  }

  #writeUnder(caller: Caller, name: string, token: number): Promise<void> {
    const requestsAt = (revision: number) => this.states.findLast((state) => state.revision <= revision)!.lockRequests;
    return this.#writeIf(caller, compare.lockHeld(name, token), (at) => isHeldUnder(requestsAt(at), name, token));
  }

  async writeIfAlive(caller: Caller, back: number): Promise<void> {
    const sessions = [...new Set(this.#all.map(({ session }) => session))].filter((each) => each > 0);
    const session = sessions[back % sessions.length];
    const livesAt = (revision: number) => revision < (this.#endRevisions.get(session!) ?? Infinity);
    if (session !== undefined) await this.#writeIf(caller, compare.sessionLives(session), livesAt);
  }

  #writeIf(caller: Caller, condition, holdsAt: (revision: number) => boolean): Promise<void> {
    return this.#unlessExcused(caller, async () => {
      const transaction = caller.client.kv.transaction().when(condition);
      const { succeeded, revision } = await transaction.do(operation.put("guarded", "")).commit();
      assert.equal(succeeded, holdsAt(revision), `${JSON.stringify(condition)} at ${revision}`);
    });
  }

  /** Writes to a resource behind a fence, and does not wait. */
  writeOutside(_caller: Caller, back: number, failsToPersist: boolean, throws: boolean): void {
    const [{ token }, outside] = [this.#grantAt(back, null), this.#outside];
    outside.offered = Math.max(outside.offered, token);
    outside.failsToPersist ||= failsToPersist;
    const write = async () => {
      assert.deepEqual([outside.persisted, outside.offered], [token, token]);
      await this.run.world.sleep(10);
      assert.ok(token >= outside.written);
      outside.written = token;
      if (throws) throw NOT_APPLIED;
    };
    const judgeError = (error) => {
      if (error.code === "FENCED") assert.ok(token < outside.offered, error);
      else if (error !== NOT_PERSISTED) assert.deepEqual([error.outcome, error.cause], ["applied", NOT_APPLIED]);
    };
    this.run.spawn(this.#fence.run(token, write).catch(judgeError));
    assert.equal(this.#fence.highestToken, outside.offered);
  }

  /** The process stalls for about as long as its session lasts. If its machine sleeps, its timers stop too. */
  async freeze(caller: Caller, ms: number, sleeps: boolean): Promise<void> {
    const { process } = caller.client;
    process.stop();
    if (sleeps) process.clocks.sleep();
    if (sleeps) this.#oddUntilMs.set(caller, this.run.world.nowMs + ms + SESSION_TTL_MS);
    await this.run.world.sleep(ms);
    if (sleeps) process.clocks.wake();
    process.resume();
    if (sleeps) this.judgeLeases();
  }

  /** The process runs, but loses touch with the cluster. */
  async cutOff(caller: Caller, lost: "requests" | "answers" | "both", latencyMs: number, ms: number): Promise<void> {
    const [{ world, cluster }, { client }] = [this.run, caller];
    const slowMs = latencyMs === 0 ? 0 : SLOW_MS;
    this.patience.excuse(client, slowMs + ms);
    const speedUp = world.delay(cluster.nodes, client, latencyMs, { isOneWay: true });
    this.#slowAnswers.set(caller, { latencyMs, untilMs: world.nowMs + slowMs });
    for (let passedMs = 0; passedMs < slowMs; passedMs += SLOW_MS / 10)
      await world.sleep(SLOW_MS / 10).then(() => this.judgeLeases());
    const [from, to] = lost === "answers" ? [cluster.nodes, client] : [client, cluster.nodes];
    const heal = world.cut(from, to, { isOneWay: lost !== "both" });
    speedUp();
    await world.sleep(ms);
    this.judgeLeases();
    heal();
  }

  /** @param grant - whether the grant comes before the answers slow down, and whether somebody revokes it then. */
  async acquireAndCutOff(
    caller: Caller,
    name: string,
    options,
    grant: string,
    lost,
    latencyMs: number,
    ms: number,
  ): Promise<void> {
    this.#begin(caller, "acquire", [name], { ...options, holdMs: options.holdMs + (latencyMs && SLOW_MS) + ms }, true);
    if (grant !== "late") await caller.sleep(10);
    const revoke = () => this.forceRelease(this.#witness, name, {});
    const revoking = grant === "revoked" ? this.#witness.sleep(0.6 * SESSION_TTL_MS).then(revoke) : null;
    await Promise.all([this.cutOff(caller, lost, latencyMs, ms), revoking]);
  }

  /** The event of a grant is slow or lost, perhaps after a long wait. A revocation may follow the grant closely. */
  async waitAndCutOff(caller: Caller, options, waitMs: number, revokes: boolean, lost, latencyMs, ms): Promise<void> {
    const wish = { ...options, timeoutMs: 0, abortsAt: undefined };
    await this.#start(caller, "acquire", ["l/0"], { ...wish, holdMs: waitMs }, true);
    await this.#start(caller, "acquire", ["l/0"], { ...wish, holdMs: SLOW_MS + ms }, true);
    await caller.sleep(waitMs - 30);
    const revoking = revokes ? this.#witness.sleep(60).then(() => this.forceRelease(this.#witness, "l/0", {})) : null;
    await Promise.all([this.cutOff(caller, lost, latencyMs, ms), revoking]);
  }

  /** Somebody sets the wall clock of the caller. */
  jumpClock(caller: Caller, ms: number): void {
    const { process } = caller.client;
    if (!process.isRunning) return;
    this.#oddUntilMs.set(caller, Math.max(this.#oddUntilMs.get(caller) ?? 0, this.run.world.nowMs + SESSION_TTL_MS));
    process.clocks.jumpWallClock(ms);
    for (const each of this.#acquisitionsOf(caller)) {
      if (ms > SESSION_TTL_MS) each.judgeJump();
      each.judgeLease();
    }
  }

  /** A freeze at a random moment seldom finds a holder. */
  async acquireAndFreeze(caller: Caller, names: string[], options, ms: number, sleeps: boolean): Promise<void> {
    await this.#start(caller, "acquire", names, { ...options, holdMs: 900 + ms, shared: true }, true);
    await this.freeze(caller, ms, sleeps);
  }

  async lease(caller: Caller, names: string[], options): Promise<void> {
    await this.#startLease(caller, names, options);
  }

  /** After `waitMs`, the caller goes on while it waits. */
  async #startLease(caller: Caller, names: string[], drawn, waitMs = 6): Promise<LeaseRequest> {
    const request = this.#beginLease(caller, names, this.#prepareLease(caller, names, drawn));
    for (let ms = 0; ms < waitMs && !request.isOver; ms += 2) await caller.sleep(2);
    return request;
  }

  /** Returns the options that all copies of the request share. */
  #prepareLease(caller: Caller, names: string[], { isRepeatable, hasOwner, ...options }) {
    if (hasOwner) options.owner = this.#uniqueText(caller);
    if (isRepeatable) options.requestId = requestIdOf(++this.#count);
    if (isRepeatable) this.#repeatable.push({ names, options });
    return options;
  }

  #beginLease(caller: Caller, names: string[], options): LeaseRequest {
    // The copies of a request may share their value. A call that is aborted at once only uses up a number.
    while (this.#findByValue(options.owner, (this.#requests.get(caller)?.length ?? 0) + 1) !== undefined)
      this.#acquirePlainly(caller, names[0]!, { abortsAt: "start" });
    const request = new LeaseRequest(this, this.#leases, caller, names, {
      ...options,
      isOld: this.#oldClients.has(caller),
      ...(options.tokenName !== undefined && { defaultValue: this.#uniqueText(caller) }),
    });
    this.#requests.getOrInsert(caller, []).push(request);
    return request;
  }

  /** Uses a recent lease or `requestId` of any caller. It may have ended. */
  async useLease(caller: Caller, back: number, [use, pauseMs, forgery, ttlMs, variant = "same"]): Promise<void> {
    await caller.sleep(pauseMs);
    if (use === "repeat" || use === "withdraw") {
      const first = this.#repeatable.at(-1 - back);
      if (first === undefined) return;
      const { names, options } = VARIANTS[variant](first);
      if (use === "withdraw") return this.#unlessExcused(caller, () => this.#leases.withdraw(caller, names, options));
      return this.lease(caller, names, { ...options, abortsAt: undefined, declinesAfterMs: undefined });
    }
    const id = this.#leases.ids.at(-1 - back);
    if (id === undefined) return;
    if (use === "force") return this.forceRelease(caller, decodeLeaseId(id).locks[0]!, { now: forgery === "names" });
    await this.#unlessExcused(caller, () => this.#leases[use](caller, id, forgery, ttlMs));
  }

  /** A lease is seldom used in time by chance. Another client uses it, and in the end tries its first id. */
  async leaseAndUse(caller: Caller, name: string, options, uses): Promise<void> {
    const { lease } = await this.#startLease(caller, [name], options, 60);
    await caller.shield(async () => {
      for (const use of uses) await this.useLease(this.#witness, 0, use);
      await this.describe(this.#witness, name, {});
      if (lease !== null) await this.#leases.release(this.#witness, lease.id, "none");
    });
  }

  /**
   * Each id has the secret of a living lock request, or all but the secret. The last one is that of an earlier request,
   * whose secret only an old client can use again.
   */
  async useWrongIds(caller: Caller, names: string[], extendsLease: boolean): Promise<void> {
    const options = { ttlMs: 900, timeoutMs: 200, isRepeatable: true };
    const use = extendsLease ? "extend" : "release";
    await caller.shield(async () => {
      const old = await this.#connectGuest(true);
      const first = this.#prepareLease(old, names, options);
      const request = this.#beginLease(old, names, first);
      while (!request.isOver) await old.sleep(2);
      const { lease } = request;
      if (lease === null) return;
      for (const forgery of ["revision", "secret", "names"]) await this.#leases[use](this.#witness, lease.id, forgery);
      await this.#leases.release(this.#witness, lease.id, "none");
      await this.lease(old, names, first);
      await this.#leases[use](this.#witness, lease.id, "none");
      await this.describe(this.#witness, names[0]!, {});
    });
  }

  /** A waiter for a lease may go away before its grant. Another client may repeat its request. */
  async leaseBehindHolder(caller: Caller, options, fate: string, isRepeated: boolean): Promise<void> {
    await caller.shield(async () => {
      const waiter = await this.#connectGuest();
      this.#acquirePlainly(this.#witness, "l/0", { holdMs: 60 });
      const wish = { ...options, timeoutMs: 0, ifAvailable: false, isRepeatable: options.isRepeatable || isRepeated };
      const request = await this.#startLease(waiter, ["l/0"], wish);
      if (fate === "dies") this.#kill(waiter);
      if (isRepeated) await this.useLease(this.#witness, 0, ["repeat", 0]);
      if (fate === "gives up") request.giveUp();
      if (fate === "freezes") await this.freeze(waiter, 400, false);
      await this.describe(this.#witness, "l/0", {});
    });
  }

  /** Several processes send copies of one request, which may have to wait. They end in all ways, in any order. */
  async sendCopies(caller: Caller, drawn, isBehindHolder: boolean, events): Promise<void> {
    const name = `l/copied/${++this.#count}`;
    // The events say when a copy leaves.
    const patient = { timeoutMs: 0, ifAvailable: false, abortsAt: undefined, declinesAfterMs: undefined };
    const wish = { ...drawn, ...patient, isRepeatable: true };
    const copies = new Copies(this, this.#leases, this.#witness, name, this.#prepareLease(caller, [name], wish), {
      beginLease: (...all) => this.#beginLease(...all),
      connectGuest: (isOld) => this.#connectGuest(isOld),
      kill: (guest) => this.#kill(guest),
      hold: (holdMs) => this.#acquirePlainly(this.#witness, name, { holdMs }),
      force: (now) => this.forceRelease(this.#witness, name, { now }),
      describe: () => this.describe(this.#witness, name, {}),
    });
    await caller.shield(() => copies.play(isBehindHolder, events));
  }

  /** A copy seldom leaves by chance while another one waits. */
  loseCopy(caller: Caller, drawn, loss: string, events): Promise<void> {
    return this.sendCopies(caller, drawn, true, [["copy", 0], ["copy", 10], [loss, 40], ...events]);
  }

  /** The drift during the wait would cost more than a tenth of the lease, or a little less. */
  async leaseAfterLongWait(caller: Caller, options, ttlMs: number, waitMs: number): Promise<void> {
    await this.#start(caller, "acquire", ["l/slow"], { holdMs: waitMs, timeoutMs: 0, valueLength: 0 }, true);
    await this.lease(caller, ["l/slow"], { ...options, ttlMs, timeoutMs: 0, ifAvailable: false, abortsAt: undefined });
    await caller.sleep(waitMs + 20);
  }

  /** The reply with a lease is slow or lost. */
  async leaseAndCutOff(caller: Caller, name: string, options, lost, latencyMs: number, ms: number): Promise<void> {
    await caller.client.client.session({ timeoutMs: 0 });
    await Promise.all([this.cutOff(caller, lost, latencyMs, ms), this.lease(caller, [name], options)]);
  }

  /** A holder with `holdMsMax` cannot release, and its session outlasts the deadline. */
  async holdTooLong(caller: Caller, holdMsMax: number, waits: boolean, fate: string): Promise<void> {
    await caller.shield(async () => {
      const holder = await this.#connectGuest();
      if (waits) this.#acquirePlainly(this.#witness, "l/c", { holdMs: 20 });
      await holder.sleep(5);
      this.#acquirePlainly(holder, "l/c", { holdMsMax, holdMs: 2_500, delayMs: 100 });
      await holder.sleep(waits ? 30 : 10);
      if (fate === "dies") this.#kill(holder);
      else await this.freeze(holder, 900, fate === "sleeps");
      await this.describe(this.#witness, "l/c", {});
    });
  }

  async #connectGuest(isOld = false): Promise<Caller> {
    const guest = new Caller(this.run.connect());
    if (isOld) this.#oldClients.set(guest, oldLockClientOf(guest));
    this.patience.guests.add(guest);
    await guest.client.client.session({ timeoutMs: 0 });
    return guest;
  }

  #kill(guest: Caller): void {
    guest.client.process.end();
    this.patience.guests.delete(guest);
  }

  async close(caller: Caller): Promise<void> {
    const wasCalm = !this.isExcused(caller);
    const sinceMs = this.run.world.nowMs;
    caller.isClosed = true;
    await caller.client.close();
    const isCalm = wasCalm && !this.patience.wasTroubled(caller.client, sinceMs);
    for (const each of this.#requests.get(caller) ?? []) {
      assert.ok(
        !isCalm || each.lockRequest === undefined || each.lockRequest.state === "lost",
        "a lock request outlives its client",
      );
      this.patience.expect(caller.client, "a closed client ends its waits", () => each.isAnswered);
    }
    await caller.shield(async () => {
      const lane = this.run.callers.indexOf(caller);
      if (lane >= 0) this.run.callers[lane] = this.run.createCaller(lane);
    });
  }

  async end(): Promise<void> {
    const caller = this.run.callers[0]!;
    const isRevoked = ({ state }) => state === "revoked";
    const longestMs = Math.max(SESSION_TTL_MS, ...LEASE_TTLS_MS);
    await this.patience.until("revocations end", () => !this.#locks.lockRequests.some(isRevoked), longestMs);
    await this.patience.end();
    for (const each of this.#all.filter(({ isOver }) => !isOver)) each.giveUp();
    await this.patience.until("all locks are free", () => this.#locks.lockRequests.length === 0, longestMs + 1_000);
    await this.patience.end();
    await this.list(caller, "l/", {}, {});
    await this.audit(caller, {});
    this.#closing.abort();
    // A replica that restarts, or gets a snapshot, misses steps.
    if (this.run.small !== null && this.run.cluster.node(1).startCount === 1) await this.#judgeCounts();
  }

  async #judgeCounts(): Promise<void> {
    const { revision } = this.states.at(-1)!;
    await this.run.world.until(() => this.run.cluster.node(1).replica()!.state().revision >= revision);
    const { waits, lost, busyTries } = this.#tap.counts;
    const [granted, abandoned] = [waits.granted, waits.abandoned].map(({ counts }) => counts.reduce((a, b) => a + b));
    const { waitedMs, ...expected } = this.#locks.counts;
    const ended = lost.expired + lost.closed;
    assert.deepEqual({ granted, abandoned, forced: lost.forced, ended, busyTries }, expected);
    assert.ok(Math.abs(waits.granted.sumMs + waits.abandoned.sumMs - waitedMs) < 0.001, "the metrics sum other waits");
    assert.ok(lost.closed === 0 || this.#all.some(({ caller }) => caller.isClosed), "an expiry counts as a close");
  }

  /** Returns a recent grant, or its token with another name. */
  #grantAt(back: number, name: string | null): { name: string; token: number } {
    const grants = new Map(
      this.states.flatMap(({ lockRequests }) => lockRequests.filter(holds).map((each) => [each.token, each])),
    );
    const grant = [...grants.values()].at(-1 - back);
    return { name: name ?? grant?.names.at(-1) ?? NAMES[0]!, token: grant?.token ?? 1 };
  }

  async #unlessExcused(caller: Caller, work: () => Promise<void>): Promise<void> {
    await work().catch((error) => assert.ok(error.code === "SESSION_ENDED" && this.isExcused(caller), error));
  }

  #uniqueText({ client }: Caller): string {
    return `${client.owner}, text ${++this.#count}`;
  }
}

/** The lease outlasts the time in which a client must give it back. */
const copiesAtFreeLock = (...events: string[]) =>
  ["sendCopies", { ttlMs: 900, delayMs: 0 }, false, events.map((event) => [event, 10])] as const;
const copiesBehindHolder = (...events: string[]) => copiesAtFreeLock(...events).with(2, true);

testModel("locks and elections agree with a list of lock requests", {
  runs: 1,
  small: { runs: 40, quickRuns: 6 },
  commands: COMMANDS,
  conditions: [
    "a holder is revoked",
    "a waiter is granted after a lock delay",
    "a waiter is granted several locks at once",
    "a waiter is granted permits",
    "a lock is granted to a caller that has given up",
    "a frozen holder loses its lock",
    "a lock in jeopardy is held again",
    "a session ends while it holds a lock",
    "a lock request is refused at a limit",
    "a late acquisition names the holder",
    "a lock is in doubt",
    "a holder exceeds its time",
    "a client closes while several functions run",
    "a waiter leaves its queue before its deadline",
    "clients compete for a lock that cannot serve them all",
    "a lock request is deferred",
    "a reply reports a later grant",
    "the log ends a lock at its holdMsMax",
    "a lease expires",
    "a lease is released by force",
    "a waiter collects its lease",
    "a repetition gets the lease of another",
    "a repetition has other terms, or another caller",
    "a repetition displaces a copy",
    "copies wait side by side",
    "copies with and without a requester meet",
    "a copy gives up, and another stays",
    "one of several copies loses its session",
    "a lease is given back",
    "a recipient leaves a lease that another copy keeps",
    "a late copy meets a tombstone",
    "a withdrawal ends a wait",
    "a withdrawal ends a lease",
    "a withdrawal ends a request that the log lacks",
    "a withdrawal follows the end",
    "a withdrawal has other locks, or another caller",
    "a long wait needs an allowance for drift",
    "an old or wrong id has the secret of a lock request",
    "the outcome of a request for a lease is unknown",
  ],
  examples: {
    "clients compete for a hot lock": { commands: [["compete", "l/a", 3]] },
    "a lock passes on quickly, also to lock requests that are not patient": {
      commands: [["passOn", [0, 0, 900, 0, 0].map((timeoutMs) => ({ timeoutMs, holdMs: 2 })), 1]],
    },
    "a waiter's first reply is slow": { commands: [["waitAfterStall", "l/a", true]] },
    "a grant is forced before its caller has seen it": { commands: [["forceUnseenGrant"]] },
    "a caller finds its own lock busy in its next session": { commands: [["blameNextSession"]] },
    "one of several functions exceeds its time, and then their client closes": {
      commands: [["runSeveral", [250, 0, 0].map((holdMsMax) => ({ holdMsMax, holdMs: 900, timeoutMs: 0 })), 400, true]],
    },
    "a closing client waits for one function long after another has ended": {
      commands: [
        [
          "runSeveral",
          [
            { holdMs: 900, delayMs: 100 },
            { holdMs: 2_500, isStubborn: true },
          ].map((wish) => ({ ...wish, timeoutMs: 0 })),
          100,
          true,
        ],
      ],
    },
    "old and wrong ids free nothing": { commands: [["useWrongIds", ["l/a", "l/b"], false]] },
    "a lease is extended by less than it has left, revoked, and extended again": {
      commands: [
        ["leaseAndUse", "l/a", { ttlMs: 2_500 }, ["extend", "force", "extend"].map((use) => [use, 0, "none", 100])],
      ],
    },
    "a waiter for a lease dies": { commands: [["leaseBehindHolder", { ttlMs: 2_500 }, "dies", false]] },
    "a repetition keeps the place of a waiter that gives up": {
      commands: [["leaseBehindHolder", { ttlMs: 300 }, "gives up", true]],
    },
    "copies wait side by side, and leave alone": {
      commands: [
        copiesBehindHolder("copy", "copy", "last gives up", "hasty copy", "old copy", "guest dies", "grant"),
        copiesBehindHolder("copy", "first gives up", "grant", "copy"),
        copiesBehindHolder("copy", "many copies", "grant"),
      ],
    },
    "recipients give a lease back": {
      commands: [
        copiesAtFreeLock("declining copy", "copy", "declining copy", "guest dies", "declining copy"),
        copiesBehindHolder("declining copy", "declining copy", "grant", "copy"),
        copiesAtFreeLock("copy", "many declining copies"),
      ],
    },
    "a request is withdrawn before, during and after its lease": {
      commands: [
        copiesAtFreeLock("withdraw", "copy", "old copy"),
        copiesBehindHolder("copy", "copy", "withdraw", "grant", "copy"),
        copiesAtFreeLock("copy", "withdraw", "withdraw", "copy"),
      ],
    },
    "copies come late after each kind of end": {
      commands: [
        ...["release", "expire", "revoke", "force now"].map((end) => copiesAtFreeLock("copy", end, "copy", "old copy")),
        copiesAtFreeLock("copy", "revoke", "expire", "copy"),
        copiesBehindHolder("busy copy", "grant", "copy"),
      ],
    },
    "other callers know a requestId": {
      commands: [false, true].map((hasOwner) => [
        "sendCopies",
        { ttlMs: 900, timeoutMs: 0, hasOwner, tokenName: "billing" },
        hasOwner,
        [
          ["copy", 10],
          ...Object.keys(VARIANTS)
            .flatMap((variant) => ["copy", "withdraw"].map((event) => [event, 10, variant]))
            .reverse(),
        ],
      ]),
    },
    "a secret is used again without a requester": {
      commands: [
        copiesAtFreeLock("old copy", "release", "old copy", "declining copy", "release", "old copy"),
        copiesBehindHolder("old copy", "old copy", "copy", "grant"),
      ],
    },
    "a short lease follows a long wait": { commands: [["leaseAfterLongWait", {}, 300, 900]] },
    "the reply with a lease is slow": { commands: [["leaseAndCutOff", "l/a", { ttlMs: 900 }, "both", 300, 600]] },
    "a request with a requestId ends before its reply": {
      commands: [["leaseAndCutOff", "l/a", { ttlMs: 2_500, timeoutMs: 200, isRepeatable: true }, "both", 300, 600]],
    },
    "a holder with holdMsMax has waited, and freezes": { commands: [["holdTooLong", 250, true, "freezes"]] },
    "slow answers leave a holder less than its holdMsMax": {
      commands: [["waitAndCutOff", { holdMs: 0, holdMsMax: 1_300 }, 60, false, "requests", 700, 600]],
    },
    "a step of the wall clock brings the deadline of holdMsMax near": {
      commands: [
        ["acquire", ["l/a"], { holdMs: 900, holdMsMax: 1_300, timeoutMs: 0 }, false],
        ["pause", 700],
        ["jumpClock", 700],
      ],
    },
    "a power cut leaves a block unreadable": { world: "cluster", seed: 552_081_223, commands: [["loseBlock"]] },
  },
  limits: LIMITS,
  prepare: (run) => new Tap(run),
  start: (run, tap) => new LocksModel(run, tap as Tap),
  client: { sessionTtlMs: SESSION_TTL_MS },
});
