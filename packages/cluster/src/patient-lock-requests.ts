/**
 * Lets a contended lock pass on with one slot and no watch (lock rules 5 and 6). It concerns only an `acquire` that its
 * client has marked as patient.
 *
 * 1. A lock request that would queue behind an awaited request is _deferred_: it is submitted just before the next command, which
 *    is usually the holder's `release`.
 * 2. If the log queues a request, it is _awaited_: its reply is held back, and this node watches it.
 * 3. If the log grants it meanwhile, the reply reports the grant. Otherwise, the client gets the stored reply, and opens a watch.
 *
 * Invariants:
 * - Commands reach the replica in the order of their arrival. To the protocol, a deferral is a delay of the network.
 * - A request is deferred only while another one waits for one of its locks.
 * - A reply reports only a state that this replica has applied, and its revision is at least the fencing token.
 */
import { type Clock, type QueuedRequestId, QuorateError } from "@quorate/base";
import { LOCK_MACHINE, lockMachine, type LockResult, type Want } from "@quorate/lock";
import type { Done } from "@quorate/log";
import { type BatchCommand, findWorkPhase, machineNameOf, type Reply } from "@quorate/machine";
import type { ServedReplica, ServedWatcher } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import type { NodePart } from "./runtime/node-context.ts";
import { passingRuns } from "./runtime/passing-runs.ts";

const DEFER_MS = 5;
/** Well below the time after which a client pings a node whose reply is late. */
const AWAIT_MS = 25;

const { codecs } = lockMachine;

type Submission = Parameters<ServedReplica["submit"]>;
type AcquireResult = Extract<LockResult, { kind: "claim" }>;

export function patientLockRequests(clock: Clock): NodePart {
  return {
    serve(replica, served): ServedReplica {
      if (replica.group !== MAIN_GROUP) return served;
      const requests = new PatientLockRequests(clock, served);
      return { ...served, submit: requests.submit, submitRun: passingRuns(served, requests.passesRun) };
    },
  };
}

class PatientLockRequests {
  readonly #clock: Clock;
  readonly #served: ServedReplica;
  /** The number of awaited lock requests, by lock. */
  readonly #awaitedCounts = new Map<string, number>();
  #deferred: { readonly wants: readonly Want[]; readonly submission: Submission }[] = [];
  #cancelTimer: (() => void) | null = null;

  constructor(clock: Clock, served: ServedReplica) {
    this.#clock = clock;
    this.#served = served;
    // A follower relays calls to the leader, so later ones would overtake those that are deferred here.
    served.followLeader(this.#submitDeferred);
  }

  readonly submit: ServedReplica["submit"] = (request, releasedTo, machine, command, done) => {
    const isPatient = (request as QueuedRequestId).isPatient === true && findWorkPhase(machine, command) === "begins";
    const answer = isPatient ? this.#awaitingGrant(command, done) : this.#afterGrants(machine, command, done);
    const wants = isPatient && this.#awaitedCounts.size > 0 ? findWants(command) : null;
    if (wants !== null && this.#hasWaiterAhead(wants)) {
      this.#clock.reached?.("lock-request-deferred");
      this.#deferred.push({ wants, submission: [request, releasedTo, machine, command, answer] });
      this.#cancelTimer ??= this.#clock.after(DEFER_MS, this.#submitDeferred);
      return;
    }
    this.#submitDeferred();
    this.#served.submit(request, releasedTo, machine, command, answer);
  };

  /** No call of a run is patient. But while a request is awaited, a call may release its lock. */
  readonly passesRun = ({ machine }: BatchCommand): boolean => {
    this.#submitDeferred();
    return this.#awaitedCounts.size === 0 || machineNameOf(machine) !== LOCK_MACHINE;
  };

  /** The next holder's reply is on the critical path of a hand-over, and that of the `release` is not. */
  #afterGrants(machine: string, command: Uint8Array, done: Done<Reply>): Done<Reply> {
    if (this.#awaitedCounts.size === 0 || findWorkPhase(machine, command) !== "ends") return done;
    return (error, reply) => this.#clock.endOfTurn(() => done(error, reply));
  }

  #hasWaiterAhead(wants: readonly Want[]): boolean {
    return wants.some(({ lock }) => this.#awaitedCounts.has(lock));
  }

  readonly #submitDeferred = (): void => {
    if (this.#cancelTimer === null) return;
    this.#cancelTimer();
    this.#cancelTimer = null;
    for (const { submission } of this.#deferred.splice(0)) this.#served.submit(...submission);
  };

  #awaitingGrant(command: Uint8Array, done: Done<Reply>): Done<Reply> {
    return (error, reply) => {
      const result = error === null ? findQueuedRequest(reply.bytes) : null;
      if (result === null) return done(error, reply);
      const wants = findWants(command) ?? [];
      this.#countAwaited(wants, 1);
      const awaited = new AwaitedRequest(this.#clock, result, reply, (lastReply) => {
        this.#countAwaited(wants, -1);
        // A shared lock request, or one for permits, may be granted as soon as it is first.
        if (!this.#deferred.every((each) => this.#hasWaiterAhead(each.wants))) this.#submitDeferred();
        done(null, lastReply);
      });
      awaited.watch(this.#served);
    };
  }

  #countAwaited(wants: readonly Want[], change: 1 | -1): void {
    for (const { lock } of wants) {
      const count = (this.#awaitedCounts.get(lock) ?? 0) + change;
      if (count === 0) this.#awaitedCounts.delete(lock);
      else this.#awaitedCounts.set(lock, count);
    }
  }
}

/** Returns the locks of an `acquire` that may wait; null for any other command. */
function findWants(bytes: Uint8Array): readonly Want[] | null {
  try {
    const command = codecs.command.decode(bytes);
    return command.kind === "acquire" && command.wait ? command.wants : null;
  } catch {
    // The log refuses it, and tells its caller why.
    return null;
  }
}

function findQueuedRequest(bytes: Uint8Array): AcquireResult | null {
  try {
    const result = codecs.result.decode(bytes);
    return result.kind === "claim" && result.status.state === "queued" ? result : null;
  } catch {
    // A faulty client has reused a request number, so this is the stored result of another machine.
    return null;
  }
}

/** A queued lock request whose reply is held back until its state changes, or the time is up. */
class AwaitedRequest {
  readonly #clock: Clock;
  readonly #result: AcquireResult;
  readonly #storedReply: Reply;
  readonly #answer: (reply: Reply) => void;
  readonly #cancelTimer: () => void;
  #watcher: ServedWatcher | null = null;
  #isAnswered = false;

  constructor(clock: Clock, result: AcquireResult, storedReply: Reply, answer: (reply: Reply) => void) {
    this.#clock = clock;
    this.#result = result;
    this.#storedReply = storedReply;
    this.#answer = answer;
    this.#cancelTimer = clock.after(AWAIT_MS, () => this.#end(storedReply));
  }

  watch(served: ServedReplica): void {
    const { session, status } = this.#result;
    const request = codecs.watch.encode({ kind: "claim", session, claim: status.claim });
    served.watch(this.#storedReply.revision, LOCK_MACHINE, request, this.#check, (error, watcher) => {
      if (error !== null) return this.#end(this.#storedReply);
      if (this.#isAnswered) return watcher.close();
      this.#watcher = watcher;
      this.#check();
    });
  }

  readonly #check = (): void => {
    if (this.#isAnswered || this.#watcher === null) return;
    let bytes: Uint8Array | undefined;
    try {
      bytes = this.#watcher.pull(Infinity).at(-1);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The replica has closed the watcher, so the client opens its own.
      return this.#end(this.#storedReply);
    }
    const event = bytes === undefined ? null : codecs.event.decode(bytes);
    if (event?.kind !== "claim" || event.status.state === "queued") return;
    const { status } = event;
    if (status.state !== "held") return this.#end(this.#storedReply);
    this.#clock.reached?.("grant-in-reply");
    // The holder's reads of level `session` must show what the last holder wrote.
    const revision = status.token;
    this.#end({ ...this.#storedReply, revision, bytes: codecs.result.encode({ ...this.#result, status }) });
  };

  #end(reply: Reply): void {
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    this.#cancelTimer();
    this.#watcher?.close();
    this.#answer(reply);
  }
}
