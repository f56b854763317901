import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { compare, operation } from "@quorate/kv";
import { election, Fence, type LockCommand } from "@quorate/lock";
import fc from "fast-check";
import { Patience } from "./harness/patience.ts";
import { Caller, type Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { Acquisition, SESSION_TTL_MS } from "./locks/acquisition.ts";
import { type Claims, describe, holds, isHeldUnder, leaderOf, list, PlainLocks } from "./locks/plain-locks.ts";
import { listen, TAPPED } from "./locks/tap.ts";

/** The cluster's own locks have another prefix. */
const NAMES = ["l/a", "l/a/1", "l/b"];

const some = (fields) => fc.record(fields, { requiredKeys: [] });
const name = fc.constantFrom(...NAMES);
const oneName = fc.tuple(name);
const names = fc.oneof(oneName, oneName, fc.shuffledSubarray([...NAMES, "l/0", "l/c"], { minLength: 2 }));
const flag = fc.boolean();
const mostlyFalse = fc.constantFrom(false, false, false, true);
const waiting = {
  holdMs: fc.constantFrom(0, 5, 40, 40, 300, 900, 2_500),
  exit: fc.constantFrom("release", "release", "dispose"),
  timeoutMs: fc.constantFrom(0, 0, 1, 30, 600),
  delayMs: fc.constantFrom(undefined, 0, 100, 100),
  onDelayed: fc.constantFrom(undefined, true),
  isStubborn: fc.boolean(),
};
const mode = fc.constantFrom(
  ...[{}, {}, { ifAvailable: true }, { shared: false }, { mode: "shared" }, { shared: true }, { shared: true }],
  ...[1, 1, 2, 3].map((take) => ({ permits: { take, of: 3 } })),
  { permits: { take: 1, of: 2 } },
);
const acquiring = [names, fc.tuple(fc.record(waiting), mode).map(([one, other]) => ({ ...one, ...other })), flag];
const reading = some({ level: fc.constantFrom("linearizable", "lease", "stale") });
/** Chooses one of the latest. */
const recent = fc.nat(3);

const COMMANDS = {
  acquire: [8, ...acquiring],
  tryAcquire: [5, ...acquiring],
  withLock: [4, ...acquiring],
  campaign: [4, oneName, fc.record(waiting)],
  giveUp: [6, recent],
  proclaim: [3],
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
  writeOutside: [2, recent],
  pause: [3, fc.constantFrom(30, 30, 150, 700)],
  freeze: [1, fc.constantFrom(1_200, 2_200)],
  acquireAndFreeze: [1, fc.tuple(fc.constantFrom("l/0", "l/c")), fc.record(waiting), fc.constantFrom(900, 2_200)],
  close: [1],
} as const;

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
  readonly #locks = new PlainLocks();
  readonly #states: { revision: number; claims: Claims; audit: unknown[] }[] = [{ revision: 0, claims: [], audit: [] }];
  /** By caller, in the order of their numbers. */
  readonly #acquisitions = new Map<Caller, Acquisition[]>();
  /** By their unique reasons. */
  readonly #forces = new Map<string, { name: string; options; expected?: unknown }>();
  /** The unique values that the log has accepted. */
  readonly #proclaimed = new Set<string>();
  readonly #endRevisions = new Map<number, number>();
  readonly #closed = new Set<Caller>();
  readonly #closing = new AbortController();
  readonly #fence: Fence;
  readonly #outside = { persisted: 0, written: 0, offered: 0 };
  /** No fault hits it. */
  readonly #witness: Caller;
  #count = 0;

  constructor(run: Run) {
    this.run = run;
    this.patience = new Patience(run);
    this.#witness = new Caller(run.connect());
    const persist = (token: number) => run.world.sleep(3).then(() => void (this.#outside.persisted = token));
    this.#fence = run.cover("Fence", new Fence({ persist }));
    listen(run, {
      apply: (command, step) => this.#step(step, () => this.#apply(command, step)),
      advance: (step) => this.#step(step, () => this.#locks.advance(step)),
      sessionEnded: (session, step) => this.#step(step, () => this.#endSession(session, step)),
    });
  }

  electionOf({ client }: Caller, name: string) {
    return this.run.cover("Election", election(name, client.client, client.lock));
  }

  isExcused(caller: Caller): boolean {
    return this.#closed.has(caller) || this.patience.wasTroubled(caller.client, this.run.world.nowMs - SESSION_TTL_MS);
  }

  // ── the steps of the log ──

  #step(step, change: () => void): void {
    change();
    this.#locks.grant(step);
    const { claims, audit } = this.#locks;
    const before = this.#states.at(-1)!.claims;
    if (claims === before) return;
    this.#states.push({ revision: step.revision, claims, audit: [...audit] });
    for (const acquisitions of this.#acquisitions.values())
      for (const [index, each] of acquisitions.entries())
        each.follow(
          claims,
          claims.find(({ session, claim }) => session === each.session && claim === index + 1),
        );
    for (const { session, claim, endsAtMs, names, token } of claims.filter((each) => each.endsAtMs > step.logTimeMs)) {
      const isRunning = (each) => each.session === session && each.claim === claim && each.endsAtMs === endsAtMs;
      if (before.some(isRunning)) continue;
      const [hasEnded, leftMs] = [() => !this.#locks.claims.some(isRunning), endsAtMs - step.logTimeMs];
      this.patience.expect(null, "the end of a delay or a revocation", hasEnded, leftMs);
      // A late write of the holder arrives in this time, whose end a replica may know only from a snapshot.
      this.run.spawn(this.#witness.sleep(0.8 * leftMs).then(() => this.#writeUnder(this.#witness, names[0]!, token)));
    }
  }

  #apply(command: LockCommand, step): void {
    if (command.kind === "confirm") return;
    if (command.kind === "force") return this.#force(command.reason, step);
    const own = this.#find(step.session, command.claim);
    if (command.kind === "acquire") {
      if (!command.wants[0]!.lock.startsWith("l/") || own?.claim !== undefined) return;
      const owner = /^client \d+/u.exec(textOf(command.value))?.[0];
      const asked = this.#all.find(({ caller }) => caller.client.owner === owner)?.caller;
      const made = this.#acquisitions.get(asked!)?.[command.claim - 1] ?? assert.fail("a claim has a foreign value");
      made.session = step.session;
      made.outcome = this.#locks.acquire(made.wish, step.session, command.claim, made.mayWait, step);
    } else if (own?.claim === undefined) return;
    else if (command.kind === "proclaim") {
      if (!holds(own.claim)) return;
      this.#proclaimed.add(textOf(command.value));
      this.#locks.change(own.claim, { value: textOf(command.value), valueRevision: step.revision });
    } else if (own.claim.state !== "lost") {
      assert.ok(own.hasTimedOut || own.withdrawsAtMs <= this.run.world.nowMs + 0.001, "a claim is withdrawn early");
      own.wasWithdrawn = true;
      this.#locks.remove(own.claim);
    }
  }

  #force(reason: string, step): void {
    const force = this.#forces.get(reason)!;
    assert.equal(force.expected, undefined, "a forced release is applied twice");
    const forced = (force.expected = this.#locks.force(force.name, force.options, step.session, step));
    if (force.options.now) for (const { session, claim } of forced) this.#find(session, claim)!.wasForcedNow = true;
  }

  #endSession(session: number, step): void {
    const caller = this.#all.find((each) => each.session === session)?.caller;
    assert.ok(caller === undefined || this.isExcused(caller), "a session ends without a reason");
    if (this.#locks.claims.some((claim) => claim.session === session && holds(claim)))
      this.run.hit("a session ends while it holds a lock");
    this.#endRevisions.set(session, step.revision);
    this.#locks.endSession(session, step);
  }

  get #all(): Acquisition[] {
    return [...this.#acquisitions.values()].flat();
  }

  #find(session: number, claim: number): Acquisition | undefined {
    const candidates = [...this.#acquisitions.values()].map((acquisitions) => acquisitions[claim - 1]);
    return candidates.find((each) => each?.session === session);
  }

  // ── the commands ──

  acquire = (caller, ...rest) => this.#start(caller, "acquire", ...rest);
  tryAcquire = (caller, ...rest) => this.#start(caller, "tryAcquire", ...rest);
  withLock = (caller, ...rest) => this.#start(caller, "withLock", ...rest);
  campaign = (caller, ...rest) => this.#start(caller, "campaign", ...rest, true);
  pause = (caller: Caller, ms: number) => caller.sleep(ms);

  /** The caller goes on while it waits or holds. */
  async #start(caller: Caller, method: string, names: string[], options, hasValue: boolean): Promise<void> {
    const value = hasValue ? this.#uniqueText(caller) : undefined;
    const acquisition = new Acquisition(this, caller, method, names, options, value);
    this.#acquisitions.set(caller, [...(this.#acquisitions.get(caller) ?? []), acquisition]);
    for (let ms = 0; ms < 6 && !acquisition.isAnswered; ms += 2) await caller.sleep(2);
  }

  giveUp(caller: Caller, back: number): void {
    const open = this.#acquisitions.get(caller)?.filter(({ isOver }) => !isOver) ?? [];
    open[back % open.length]?.giveUp();
  }

  async proclaim(caller: Caller): Promise<void> {
    const leaders = this.#acquisitions.get(caller)?.filter(({ leadership }) => leadership !== null) ?? [];
    const leader = leaders.find(({ isOver }) => !isOver) ?? leaders.at(-1);
    if (leader === undefined) return;
    const value = this.#uniqueText(caller);
    await this.#unlessExcused(caller, async () => {
      const [{ reason }] = await Promise.allSettled([leader.leadership!.proclaim(bytesOf(value))]);
      if (reason !== undefined && reason.code !== "LOCK_LOST") throw reason;
      assert.equal(this.#proclaimed.has(value), reason === undefined);
      assert.ok(reason === undefined || !holds(leader.claim) || leader.withdrawsAtMs < Infinity, reason);
    });
  }

  async forceRelease(caller: Caller, name: string, { now, token: back }): Promise<void> {
    const token = back === undefined ? undefined : this.#grantAt(back, name).token;
    const force = { name, options: { now, token, reason: this.#uniqueText(caller) } };
    this.#forces.set(force.options.reason, force);
    await this.#unlessExcused(caller, async () => {
      const forced = await this.#lockOf(caller).forceRelease(name, force.options);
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
    const read = () => this.#lockOf(caller).describe(name, options).then(withoutTime);
    return this.#read(options, read, ({ claims }) => describe(claims, name));
  }

  list(caller: Caller, prefix: string, page, options) {
    const read = async () => {
      const { locks, more } = await this.#lockOf(caller).list({ prefix, ...page, ...options });
      return { locks: locks.map(withoutTime), more };
    };
    return this.#read(options, read, ({ claims }) => list(claims, { prefix, ...page }));
  }

  validate(caller: Caller, back: number, otherName: string | null, options) {
    const { name, token } = this.#grantAt(back, otherName);
    const read = () => this.#lockOf(caller).validate(name, token, options);
    return this.#read(options, read, ({ claims }) => isHeldUnder(claims, name, token));
  }

  audit(caller: Caller, options) {
    return this.#read(
      options,
      () => this.#lockOf(caller).audit(options),
      ({ audit }) => audit,
    );
  }

  leader(caller: Caller, name: string, options) {
    const read = () => this.electionOf(caller, name).leader(options);
    return this.#read(options, read, ({ claims }) => leaderOf(claims, name));
  }

  /** One of the states during the call must explain its answer. */
  async #read({ level }, read: () => Promise<unknown>, expect: (state) => unknown): Promise<void> {
    const floor = level === "stale" ? 0 : this.#states.length - 1;
    const [{ value, reason }] = await Promise.allSettled([read()]);
    if (level === "stale" && reason?.code === "TOO_STALE") return;
    if (reason !== undefined) throw reason;
    const [answer, possible] = [plain(value), this.#states.slice(floor).map(expect)];
    if (!possible.some((each) => isDeepStrictEqual(each, answer))) assert.deepEqual(answer, possible.at(-1));
  }

  /** An observer may miss leaders, but never repeats one, goes back, or stays behind. */
  observe(caller: Caller, name: string, readerMs: number): void {
    const { signal } = this.#closing;
    const isAt = (leader, state) => isDeepStrictEqual(leader, leaderOf(state.claims, name));
    let [position, last] = [0, undefined];
    const isStopped = () => signal.aborted || this.#closed.has(caller);
    const read = async () => {
      for await (const seen of this.electionOf(caller, name).observe({ signal })) {
        const leader = plain(seen);
        assert.notDeepEqual(leader, last);
        position = this.#states.findIndex((state, index) => index >= position && isAt(leader, state));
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
    const claimsAt = (revision: number) => this.#states.findLast((state) => state.revision <= revision)!.claims;
    return this.#writeIf(caller, compare.lockHeld(name, token), (at) => isHeldUnder(claimsAt(at), name, token));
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
  writeOutside(_caller: Caller, back: number): void {
    const [{ token }, outside] = [this.#grantAt(back, null), this.#outside];
    outside.offered = Math.max(outside.offered, token);
    const write = async () => {
      assert.deepEqual([outside.persisted, outside.offered], [token, token]);
      await this.run.world.sleep(10);
      assert.ok(token >= outside.written);
      outside.written = token;
    };
    const judgeError = (error) => assert.ok(error.code === "FENCED" && token < outside.offered, error);
    this.run.spawn(this.#fence.run(token, write).catch(judgeError));
    assert.equal(this.#fence.highestToken, outside.offered);
  }

  /** The process stalls for about as long as its session lasts. */
  async freeze({ client }: Caller, ms: number): Promise<void> {
    client.process.stop();
    await this.run.world.sleep(ms);
    client.process.resume();
  }

  /** A freeze at a random moment seldom finds a holder. */
  async acquireAndFreeze(caller: Caller, names: string[], options, ms: number): Promise<void> {
    await this.#start(caller, "acquire", names, { ...options, holdMs: 900 + ms, shared: true }, true);
    await this.freeze(caller, ms);
  }

  async close(caller: Caller): Promise<void> {
    const wasCalm = !this.isExcused(caller);
    const sinceMs = this.run.world.nowMs;
    this.#closed.add(caller);
    await caller.client.close();
    const isCalm = wasCalm && !this.patience.wasTroubled(caller.client, sinceMs);
    for (const each of this.#acquisitions.get(caller) ?? []) {
      assert.ok(!isCalm || each.claim === undefined || each.claim.state === "lost", "a claim outlives its client");
      this.patience.expect(caller.client, "a closed client ends its waits", () => each.isAnswered);
    }
    await caller.shield(async () => {
      const lane = this.run.callers.indexOf(caller);
      if (lane >= 0) this.run.callers[lane] = new Caller(this.run.connect());
    });
  }

  async end(): Promise<void> {
    const caller = this.run.callers[0]!;
    const isRevoked = ({ state }) => state === "revoked";
    await this.patience.until("revocations end", () => !this.#locks.claims.some(isRevoked), SESSION_TTL_MS);
    await this.patience.end();
    for (const each of this.#all.filter(({ isOver }) => !isOver)) each.giveUp();
    await this.patience.until("all locks are free", () => this.#locks.claims.length === 0, SESSION_TTL_MS + 1_000);
    await this.patience.end();
    await this.list(caller, "l/", {}, {});
    await this.audit(caller, {});
    this.#closing.abort();
  }

  /** Returns a recent grant, or its token with another name. */
  #grantAt(back: number, name: string | null): { name: string; token: number } {
    const grants = new Map(
      this.#states.flatMap(({ claims }) => claims.filter(holds).map((each) => [each.token, each])),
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

  #lockOf({ client }: Caller) {
    return this.run.cover("LockClient", client.lock);
  }
}

testModel("locks and elections agree with a list of claims", {
  runs: 16,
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
  ],
  start: (run) => new LocksModel(run),
  cluster: TAPPED,
  client: { sessionTtlMs: SESSION_TTL_MS },
});
