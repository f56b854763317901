import { commandsOf } from "../../world/state/value.ts";
import { type DescribedClaim, type DescribedLock, type HeldLock, LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { type Composite, machineNameOf, type Reply, SESSION_MACHINE } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { LockHistory } from "../ghost/lock-past.ts";
import { BEFORE_COMMANDS, type GhostSessions } from "../ghost/sessions.ts";
import type { SettledRequest } from "../ghost/step-outcomes.ts";
import { Checker } from "./checker.ts";
import { ElectionChecker } from "./election.ts";
import { type ClaimName, LeaseRequestChecker, nameOf } from "./lease-requests.ts";
import { DeadlineChecker, type Grant } from "./lock-deadlines.ts";

const { command: commandCodec, query: queryCodec, answer: answerCodec, result: resultCodec } = lockMachine.codecs;
const LOCKS_MAX = 100;
const LIST_QUERY = queryCodec.encode({ kind: "list", prefix: "", after: "", limit: LOCKS_MAX });

/**
 * Checks the locks in the log after each step (I1 to I5, I7 to I11): who holds each lock, who waits, and in
 * which order. It also checks the answers to clients' queries (J7). `LockHolders` checks the locks
 * that clients believe they hold.
 */
export class LockChecker extends Checker {
  readonly deadlines: DeadlineChecker = new DeadlineChecker(this.report, this.coverage);
  readonly #sessions: GhostSessions;
  readonly #history = new LockHistory();
  #appliedTo = 0;
  /** The earliest log time at which something expires, such as a session or a lock. */
  #dueMs = Infinity;
  /** For each lock, the lock requests (requests) that waited for it after the last checked step. */
  #queues = new Map<string, readonly string[]>();
  /**
   * The grants of all locks after the last checked step. Each key names a lock, a lock request and a
   * token.
   */
  #grants = new Map<string, Grant>();
  /** By session: the true time at which its last lock command was applied, or it was last granted a lock. */
  readonly #answeredAtMs = new Map<number, number>();
  /** The highest tokens so far of each lock: in any mode, and in exclusive mode. */
  readonly #highestTokens = new Map<string, { any: number; exclusive: number }>();
  /** By lock request, for those that the log has queued: the fencing token, or 0 before the grant. */
  readonly #laterGrants = new Map<string, number>();
  readonly #leaseRequests = new LeaseRequestChecker(this.report, this.coverage);
  /** Called with each grant that the log has ended. */
  onGrantEnded: (lock: string, token: number) => void = () => undefined;

  constructor(sessions: GhostSessions, ...base: ConstructorParameters<typeof Checker>) {
    super(...base);
    this.#sessions = sessions;
  }

  override applied(node: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    if (entry.slot <= this.#appliedTo) return;
    this.#appliedTo = entry.slot;
    if (!tookEffect || entry.kind !== "batch") return;
    const isDue = composite.logTimeMs >= Math.min(this.#dueMs, this.deadlines.dueMs);
    this.#dueMs = composite.dueMs();
    if (!isDue && !concernsLocks(entry)) return;
    this.#recordStep(entry, this.ghost.outcomes.all, composite.logTimeMs);
    const answer = answerCodec.decode(composite.query(LOCK_MACHINE, LIST_QUERY));
    if (answer.kind !== "list") return;
    const { locks } = answer;
    this.#history.addStep(composite.revision, locks);
    this.#leaseRequests.checkStep(locks, (name) => hasLockRequest(composite, name));
    const grants = new Map<string, Grant>();
    for (const lock of locks) {
      const where = `after slot ${entry.slot}, at node ${node}, ${lock.name}`;
      this.#checkHoldersAreCompatible(where, lock);
      for (const holder of lock.occupants) {
        const grantKey = `${lock.name} ${this.#identify(holder)} ${holder.token}`;
        grants.set(grantKey, { ...holder, lock: lock.name });
        if (this.#grants.has(grantKey)) continue;
        this.#checkGrant(where, lock, holder);
        if (this.#laterGrants.has(nameOf(holder))) this.#laterGrants.set(nameOf(holder), holder.token);
        this.#answeredAtMs.set(holder.session, this.ghost.trueMs);
      }
      this.#checkWaitersLive(where, lock);
    }
    for (const lock of locks) this.#checkFreeLocksAreGranted(`after slot ${entry.slot}, at node ${node}`, lock, locks);
    for (const [grant, { lock, token }] of this.#grants) if (!grants.has(grant)) this.onGrantEnded(lock, token);
    this.deadlines.checkStep(`after slot ${entry.slot}, at node ${node}`, grants, composite.logTimeMs);
    this.#grants = grants;
    this.#queues = new Map(locks.map((lock) => [lock.name, lock.waiters.map(this.#identify)]));
  }

  /** Returns a name that a lock request keeps when it passes to another session, or becomes a lease. */
  readonly #identify = (lockRequest: DescribedClaim): string => {
    const sequence = this.#leaseRequests.findSequence(lockRequest);
    return sequence === undefined ? nameOf(lockRequest) : `the lock request of revision ${sequence}`;
  };

  #recordStep(entry: Entry, step: readonly SettledRequest[], logTimeMs: number): void {
    this.#leaseRequests.beginStep(entry.slot, logTimeMs, this.#sessions.endedBy(BEFORE_COMMANDS));
    for (const [index, { machine, request, command }] of commandsOf(entry.bytes).entries()) {
      this.#leaseRequests.endSessions(this.#sessions.endedBy(index));
      const { settlement, isNew } = step[index]!;
      if (machineNameOf(machine) !== LOCK_MACHINE || !isNew || settlement.error !== "") continue;
      const { bytes, revision } = settlement;
      this.#answeredAtMs.set(request.session, this.ghost.trueMs);
      const [sent, result] = [commandCodec.decode(command), resultCodec.decode(bytes)];
      this.#history.addCommand(sent, request.session, bytes, revision, logTimeMs);
      this.deadlines.noteResult(result, this.ghost.trueMs);
      this.#leaseRequests.addCommand(request.session, sent, result, revision);
      if (result.kind === "claim" && result.status.state === "queued")
        this.#laterGrants.set(nameOf({ session: result.session, claim: result.status.claim }), 0);
    }
  }

  /**
   * Whether a reply truly reports the grant of a queued lock request, at its revision. Only such a reply may differ from the log's result (lock rule
   * 6).
   */
  isLaterGrant({ revision, bytes }: Reply): boolean {
    const result = resultCodec.decode(bytes);
    if (result.kind !== "claim") return false;
    const { claim, state, token } = result.status;
    const grantedToken = this.#laterGrants.get(nameOf({ session: result.session, claim }));
    return state === "held" && token === grantedToken && token === revision;
  }

  /**
   * Checks that the answer to a client's query shows the locks as they were at its revision (J7).
   */
  queryAnswered(who: string, query: Uint8Array, { revision, bytes }: Reply): void {
    const expected = this.#history.answer(queryCodec.decode(query), revision);
    if (expected === null || sameBytes(answerCodec.encode(expected), bytes)) return;
    const comparison = `${show(answerCodec.decode(bytes))} at revision ${revision}, but ${show(expected)} is correct`;
    this.report("J7", `${who} queried ${show(queryCodec.decode(query))} and received ${comparison}`);
  }

  /**
   * Checks I1 before any harm is done: a holder relies on its lock for at most one lifetime after the log last renewed
   * its session, and after the log last answered it about locks or granted it one.
   */
  checkReliance(who: string, held: HeldLock): void {
    const untilMs = this.ghost.trueMs + held.remainingMs();
    const limits = [...this.#grants.values()]
      .filter(({ lock, token }) => token === held.token && held.names.includes(lock))
      .map(({ session }) => this.#sessions.reliableUntilMs(session, this.#answeredAtMs.get(session)!));
    const excessMs = untilMs - Math.max(...limits);
    if (limits.length > 0 && held.state === "held" && excessMs > 0)
      this.report(
        "I1",
        `${who} relies on ${held.names.join(" and ")} for ${excessMs.toFixed(0)} ms longer than the log promised`,
      );
  }

  /** Creates the checker of a new election observer. */
  createElectionChecker(who: string, lock: string): ElectionChecker {
    return new ElectionChecker(this.report, this.#history, lock, who);
  }

  /** Checks I1: the holders of a lock are compatible. */
  #checkHoldersAreCompatible(where: string, lock: DescribedLock): void {
    const { occupants } = lock;
    for (const [index, each] of occupants.entries()) {
      if (isCompatibleWithHolders(occupants.slice(0, index), each, lock.permitsMax)) continue;
      const all = occupants.map((one) => `${nameOf(one)} (${one.mode}, token ${one.token})`);
      return this.report("I1", `${where} is held at once by ${all.join(" and ")}`);
    }
  }

  /**
   * Checks I5: nobody waits for locks that are all available. A lock request for several locks is granted
   * only when it is first in the queue of each.
   */
  #checkFreeLocksAreGranted(where: string, { name, waiters }: DescribedLock, locks: readonly DescribedLock[]): void {
    const [first] = waiters;
    if (first === undefined) return;
    const lockRequest = nameOf(first);
    const wanted = locks.filter((lock) => lock.waiters.some((each) => nameOf(each) === lockRequest));
    const isReady = wanted.every((lock) => {
      const [head] = lock.waiters as readonly [DescribedClaim];
      return nameOf(head) === lockRequest && isCompatibleWithHolders(lock.occupants, head, lock.permitsMax);
    });
    if (isReady)
      this.report(
        "I5",
        `${where}, lock ${name} is available, but these still wait for it: ${waiters.map(nameOf).join(", ")}`,
      );
  }

  /**
   * Checks a new grant: its token is higher than those of all earlier grants that conflict with it
   * (I2), its session is alive (I3), and no earlier lock request was passed over (I4).
   */
  #checkGrant(where: string, { name, waiters }: DescribedLock, holder: DescribedClaim): void {
    const { token, mode, state, session } = holder;
    const highest = this.#highestTokens.get(name) ?? { any: 0, exclusive: 0 };
    // Compatible lock requests that are granted in the same step share a token.
    const highestConflicting = mode === "exclusive" ? highest.any : highest.exclusive;
    if (token <= highestConflicting || token < highest.any) {
      return this.report(
        "I2",
        `${where} is granted to ${nameOf(holder)} with token ${token}, but an earlier grant had token ${highest.any}`,
      );
    }
    this.#highestTokens.set(name, { any: token, exclusive: mode === "exclusive" ? token : highest.exclusive });
    if (state === "held" && holder.isLease !== true && !this.#sessions.isAlive(session)) {
      const why = `whose session is over: ${this.#sessions.whyEnded(session)}`;
      this.report("I3", `${where} is granted to ${nameOf(holder)}, ${why}`);
    }
    this.#checkGrantOrder(where, this.#identify(holder), this.#queues.get(name) ?? [], waiters.map(this.#identify));
  }

  /** Checks I7: the end of a session takes its lock requests out of all queues. */
  #checkWaitersLive(where: string, { waiters }: DescribedLock): void {
    const dead = waiters.find(({ session }) => !this.#sessions.isAlive(session));
    if (dead === undefined) return;
    const why = `whose session is over: ${this.#sessions.whyEnded(dead.session)}`;
    this.report("I7", `${where} is awaited by ${nameOf(dead)}, ${why}`);
  }

  /** Checks I4: no lock request that has waited longer is still waiting. */
  #checkGrantOrder(where: string, holder: string, queueBefore: readonly string[], queueAfter: readonly string[]): void {
    const place = queueBefore.indexOf(holder);
    const ahead = place < 0 ? queueBefore : queueBefore.slice(0, place);
    const passed = ahead.find((each) => queueAfter.includes(each));
    if (passed !== undefined) this.report("I4", `${where} is granted to ${holder}, but ${passed} has waited longer`);
  }
}

/** Whether another lock request is compatible with the holders. */
function isCompatibleWithHolders(
  occupants: readonly DescribedClaim[],
  { mode, permits }: DescribedClaim,
  permitsMax: number,
): boolean {
  if (occupants.length === 0) return true;
  if (mode === "exclusive" || occupants.some((each) => each.mode !== mode)) return false;
  return mode === "shared" || occupants.reduce((sum, each) => sum + each.permits, permits) <= permitsMax;
}

function hasLockRequest(composite: Composite, { session, claim }: ClaimName): boolean {
  const query = queryCodec.encode({ kind: "claim", session, claim });
  const answer = answerCodec.decode(composite.query(LOCK_MACHINE, query));
  return answer.kind === "claim" && answer.status.state !== "none";
}

/**
 * Whether a batch has commands that can change locks, or is a clock step: an empty batch that ends
 * expired sessions and locks. Any other batch changes locks only if something has expired, which
 * the caller checks.
 */
function concernsLocks({ bytes }: Entry): boolean {
  const commands = commandsOf(bytes);
  return (
    commands.length === 0 ||
    commands.some(({ machine }) => machineNameOf(machine) === LOCK_MACHINE || machine === SESSION_MACHINE)
  );
}

function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}

function show(answer: object): string {
  return JSON.stringify(answer, (_key, value: unknown) =>
    value instanceof Uint8Array ? new TextDecoder().decode(value.subarray(0, 40)) : value,
  );
}
