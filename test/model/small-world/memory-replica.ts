/**
 * A replica of the small world. It connects the real batcher, pending requests, reads and watches with a `SharedLog`.
 *
 * As in `GroupReplica`, requests and news only queue their input. A turn then:
 * 1. stops the batcher if the leadership has ended, applies the chosen entries, and refuses what is left undecided;
 * 2. proposes, if this node leads;
 * 3. answers reads and watches, and sets a timer for whatever is due next. An idle replica has none.
 */
import assert from "node:assert/strict";
import { type Clock, QuorateError, type RequestId } from "@quorate/base";
import type { Done, LogLimits, Replica, ReplicaOptions, ReplicaState, ReplicaStatus, RunDone } from "@quorate/log";
import { type BatchCommand, findSettledNumber, type ReadLevel, type Reply, type Watcher } from "@quorate/machine";
import { type MembershipEpoch, nodeOf, type Sender } from "@quorate/paxos";
import { closed, noLeader, overloaded, requestRefused, tooLarge } from "../../../packages/log/src/errors.ts";
import { Upgrades } from "../../../packages/log/src/replica/apply/upgrades.ts";
import type { CallbackQueue } from "../../../packages/log/src/replica/context/callback-queue.ts";
import { Inspector } from "../../../packages/log/src/replica/inspector.ts";
import { Batcher } from "../../../packages/log/src/replica/requests/batcher.ts";
import { PendingRequests } from "../../../packages/log/src/replica/requests/pending-requests.ts";
import type { ReadTurns } from "../../../packages/log/src/replica/context/read-turns.ts";
import { Reads } from "../../../packages/log/src/replica/requests/reads.ts";
import { Watches } from "../../../packages/log/src/replica/requests/watches.ts";
import type { MemoryStore } from "./memory-store.ts";
import type { Listener, LogView, SharedLog } from "./shared-log.ts";

/** Waiting reads and watches are checked for their time limits this often. */
const TICK_MS = 10;
/** See `LogClock`. */
const FIRST_STEP_MS = 2 ** -10;
const NO_DAMAGE = { faulty: 0, repaired: 0, abstains: false };

export interface MemoryReplicaContext {
  readonly sender: Sender;
  readonly clock: Clock;
  readonly limits: LogLimits;
  readonly callbacks: CallbackQueue;
  readonly readTurns: ReadTurns;
  readonly log: SharedLog;
  readonly store: MemoryStore;
  readonly membership: MembershipEpoch;
  readonly observer: ReplicaOptions["observer"];
  /** Makes sure that the replica soon has a turn. */
  readonly wake: () => void;
  /** Whether a fault refuses the request that has just arrived. */
  readonly isRefusing: () => boolean;
}

export class MemoryReplica implements Replica, Listener {
  readonly group: number;
  readonly applied = { find: () => this.#context.store.composite };
  readonly #context: MemoryReplicaContext;
  readonly #node: number;
  readonly #openedMs: number;
  readonly #requests: PendingRequests;
  readonly #batcher: Batcher;
  readonly #reads: Reads;
  readonly #watches: Watches;
  readonly #upgrades: Upgrades;
  readonly #leaderListeners: ((leader: number) => void)[] = [];
  readonly #news: LogView[] = [];
  #view: LogView = { ballot: 0, chosenTo: 0 };
  #promised = 0;
  #leadsSinceMs = 0;
  #commandsApplied = 0;
  #readCount = 0;
  #timer = { dueMs: Infinity, cancel: (): void => undefined };
  #failure: QuorateError | null = null;

  constructor(context: MemoryReplicaContext) {
    const { sender, clock, limits, callbacks, log, store, membership, wake } = context;
    const { group } = log;
    this.group = group;
    this.#context = context;
    this.#node = sender.node;
    this.#openedMs = clock.nowMs();
    this.#requests = new PendingRequests(callbacks);
    this.#batcher = new Batcher(limits, clock, undefined, () =>
      store.composite.needsDates === true ? Math.floor(clock.wallMs()) : undefined,
    );
    this.#watches = new Watches(group, limits, callbacks, store as never);
    const shared = { group, callbacks, composite: () => store.composite, leader: () => this.leader };
    this.#reads = new Reads({
      ...shared,
      limits,
      wake,
      store: store as never,
      turns: context.readTurns,
      isReadable: () => true,
      appliedTo: () => store.appliedTo,
      isLeaseValid: () => assert.fail("the small world has no leases"),
      nextToken: () => ++this.#readCount,
      observer: null,
    });
    this.#upgrades = new Upgrades({
      ...shared,
      node: sender.node,
      upgradesAutomatically: true,
      members: () => membership.members,
      mainMembers: () => membership.members,
      machinesOf: () => store.composite.machines,
      onUnprepared: (_machine, _version, thrown) => {
        throw thrown;
      },
    });
    this.#applyTo(log.entries.length);
    log.join(sender.node, this);
  }

  /** As far as this replica knows; 0 if there is none. */
  get leader(): number {
    return nodeOf(this.#view.ballot);
  }

  // ── for the callers ──

  submit(request: RequestId, releasedTo: number, machine: string, command: Uint8Array, done: Done<Reply>): void {
    const pending = this.#requests.find(request);
    if (pending !== undefined) return void pending.callbacks.push(done);
    if (this.#batcher.gate.heldCount > 0) this.#dropAbandoned(request.session, findSettledNumber(machine, command));
    const refusal = this.#failure ?? this.#findRefusal(request, machine, command);
    if (refusal !== null) return this.#context.callbacks.refuse(done, refusal);
    this.#batcher.add(this.#requests.add(request, releasedTo, machine, command, done));
    this.#context.wake();
  }

  submitRun(calls: readonly BatchCommand[], done: RunDone): boolean {
    if (this.#failure !== null || !this.#requests.areNew(calls) || !this.#batcher.gate.passesAtOnce(calls))
      return false;
    if (this.#batcher.waitingCount + calls.length > this.#context.limits.waitingCommandsMax) return false;
    if (calls.some(({ request, machine, command }) => this.#findRefusal(request, machine, command) !== null))
      return false;
    this.#batcher.addRun(this.#requests.addRun(calls, done));
    this.#context.wake();
    return true;
  }

  read(level: ReadLevel, minRevision: number, machine: string, query: Uint8Array, done: Done<Reply>): void {
    const { callbacks, clock, wake } = this.#context;
    const refusal = this.#failure ?? this.#findFault("readsMax", null);
    if (refusal !== null) return callbacks.refuse(done, refusal);
    this.#reads.add(level, minRevision, machine, query, clock.nowMs(), done);
    wake();
  }

  watch(revision: number, machine: string, request: Uint8Array, notify: () => void, done: Done<Watcher<Uint8Array>>) {
    const { callbacks, clock, wake } = this.#context;
    const refusal = this.#failure ?? this.#findFault("watchersMax", null);
    if (refusal !== null) return callbacks.refuse(done, refusal);
    this.#watches.add(revision, machine, request, notify, clock.nowMs(), done);
    wake();
  }

  transferTo(node: number, done: Done): void {
    const { log, callbacks } = this.#context;
    const leads = log.leader === this.#node;
    if (!leads || !log.has(node))
      return callbacks.refuse(done, requestRefused(this.group, this.leader, leads, "the transfer is impossible now"));
    log.transferTo(node);
    callbacks.add(done, null, undefined);
  }

  changeMembers(_target: unknown, done: Done): void {
    const refusal = requestRefused(this.group, this.leader, true, "the members of the small world are fixed");
    this.#context.callbacks.refuse(done, refusal);
  }

  stepDown(): void {
    if (this.#context.log.leader === this.#node) this.#context.log.depose({ keptShare: 1 });
  }

  activate(force: boolean, done: Done): void {
    this.#upgrades.activate(force, done);
    this.#context.wake();
  }

  inspect(onReady: () => void): Inspector {
    const { clock, limits, store, callbacks } = this.#context;
    const context = { clock, limits, store, callbacks, directory: { commandBytesLowest: limits.commandBytesMax } };
    const parts = { batcher: this.#batcher, applier: store };
    return new Inspector(context as never, parts as never, () => this.#failure === null, onReady);
  }

  snapshot = (): never => assert.fail("the small world has no snapshot files");
  fallBack = (): never => assert.fail("the small world has no standby");

  followLeader(changed: (leader: number) => void): void {
    this.#leaderListeners.push(changed);
  }

  state(): ReplicaState {
    const { clock, store, membership } = this.#context;
    const { composite, appliedTo } = store;
    const { openBallot } = this.#batcher;
    return {
      group: this.group,
      role: openBallot === 0 ? "follower" : "leader",
      leader: this.leader,
      ballot: this.#promised,
      openBallot,
      opening: openBallot,
      chosenTo: appliedTo,
      durableTo: appliedTo,
      appliedTo,
      revision: composite.revision,
      logTimeMs: composite.logTimeMs,
      digest: composite.digest,
      membership,
      governing: membership,
      membershipMs: clock.nowMs() - this.#openedMs,
      leadingMs: openBallot === 0 ? 0 : clock.nowMs() - this.#leadsSinceMs,
      voterLag: 0,
      standby: null,
      commandsApplied: this.#commandsApplied,
      slotFirst: 1,
      checkpointTo: store.checkpointTo,
      snapshotBytes: 0,
      waiting: this.#batcher.waitingCount,
      waitingBytes: this.#batcher.waitingBytes,
      queueMs: this.#batcher.gate.delayMs,
      undecided: this.#batcher.undecidedCount,
      watchers: this.#watches.count,
      machines: composite.machines,
      versions: composite.versions,
      upgrade: null,
      damage: NO_DAMAGE,
      checkpointError: null,
      halt: null,
      error: this.#failure,
    };
  }

  status(): ReplicaStatus {
    return { ...this.state(), counters: {} };
  }

  // ── for the log, the host and the faults ──

  hear(view: LogView): void {
    this.#news.push(view);
    this.#context.wake();
  }

  turn(): void {
    if (this.#failure !== null) return;
    const { clock, log, store } = this.#context;
    const nowMs = clock.nowMs();
    for (const view of this.#news.splice(0)) this.#follow(view, nowMs);
    const clockStepMs = this.#batcher.openBallot === 0 ? Infinity : store.composite.dueMs();
    const activations = this.#upgrades.turn(nowMs);
    if (activations.length > 0) this.#batcher.activate(activations);
    const propose = (ballot: number, batch: Uint8Array) => (log.propose(ballot, batch), "taken" as const);
    this.#batcher.propose(propose, nowMs, clockStepMs, this.#batcher.undecidedCount > 0);
    this.#reads.requestReadIndexes(this.#readIndexes as never, nowMs);
    this.#reads.answerReady(nowMs);
    this.#watches.endTurn(store.composite, store.appliedTo, nowMs);
    store.keepUp();
    // The next chosen entry causes a turn anyway.
    const proposalMs = this.#batcher.undecidedCount > 0 ? Infinity : this.#batcher.nextDueMs(nowMs, clockStepMs);
    const tickMs = this.#reads.count > 0 || this.#watches.hasPending ? nowMs + TICK_MS : Infinity;
    this.#wakeAt(Math.min(proposalMs, tickMs, this.#watches.dueMs, this.#upgrades.dueMs), nowMs);
  }

  /** Replaces the state of a follower by an equal one, as the snapshot of a peer does. That closes its watches. */
  replaceState(): void {
    const { store } = this.#context;
    if (this.#failure !== null || this.#batcher.openBallot !== 0) return;
    const { appliedTo } = store;
    this.#watches.closeAll();
    store.restore();
    this.#applyTo(appliedTo);
  }

  /** The process closes its log. */
  close(): void {
    const reason = (this.#failure = closed(`the replica of group ${this.group}`, "not-applied", null));
    this.#context.log.leave(this.#node);
    this.#timer.cancel();
    this.#batcher.stopLeading();
    this.#batcher.removeWaiting();
    this.#requests.refuseAll(({ isProposed, request }) =>
      closed(`the replica of group ${this.group}`, isProposed ? "unknown" : "not-applied", request),
    );
    this.#reads.refuseAll(reason);
    this.#watches.refuseAll(reason);
    this.#watches.closeAll();
    this.#setView({ ...this.#view, ballot: 0 });
  }

  // ── private ──

  readonly #readIndexes = {
    read: (token: number): void =>
      this.#context.log.findReadIndex(this.#node, token, (bound) => {
        this.#reads.handleReadIndex({ token, bound, validUntilMs: Infinity });
        this.#context.wake();
      }),
  };

  /** See `Admission`. */
  #findRefusal(request: RequestId, machine: string, command: Uint8Array): QuorateError | null {
    const { commandBytesMax, waitingCommandsMax, waitingBytesMax } = this.#context.limits;
    const { openBallot, waitingCount, waitingBytes, gate } = this.#batcher;
    if (openBallot === 0) return noLeader(this.group, this.leader, "not-applied", request);
    if (command.length > commandBytesMax)
      return tooLarge(this.group, command.length, commandBytesMax, this.#node, request);
    const fullness = Math.max(waitingCount / waitingCommandsMax, waitingBytes / waitingBytesMax);
    if (fullness >= 2 || (fullness >= 1 && !gate.mayUseReserve(request.session, machine, command)))
      return overloaded(this.group, "waitingCommandsMax", waitingCommandsMax, request);
    return this.#findFault("waitingCommandsMax", request);
  }

  #findFault(limit: keyof LogLimits, request: RequestId | null): QuorateError | null {
    return this.#context.isRefusing() ? overloaded(this.group, limit, this.#context.limits[limit], request) : null;
  }

  #dropAbandoned(session: number, number: number): void {
    const pending = number === 0 ? undefined : this.#requests.find({ session, number });
    if (pending === undefined || !this.#batcher.gate.drop(pending)) return;
    const error = new QuorateError("OVERLOADED", "its caller has given up", {
      outcome: "unknown",
      request: pending.request,
    });
    this.#requests.refuse(pending, error);
  }

  #follow(view: LogView, nowMs: number): void {
    const { log, store } = this.#context;
    const leader = nodeOf(view.ballot);
    const hasLostLeadership = this.#batcher.openBallot !== 0 && view.ballot !== this.#batcher.openBallot;
    if (hasLostLeadership) this.#batcher.stopLeading();
    this.#applyTo(view.chosenTo);
    if (hasLostLeadership) {
      this.#upgrades.stopLeading();
      this.#batcher.removeWaiting();
      this.#requests.refuseAll(({ isProposed, request }) =>
        noLeader(this.group, leader, isProposed ? "unknown" : "not-applied", request),
      );
    }
    if (leader === this.#node && this.#batcher.openBallot === 0) {
      const { logTimeMs, versions } = store.composite;
      const startMs = log.open(view.ballot, store.appliedTo === 0 ? 0 : logTimeMs + FIRST_STEP_MS);
      this.#batcher.startLeading(view.ballot, startMs, nowMs, versions.size > 0);
      this.#upgrades.startLeading(view.ballot);
      this.#leadsSinceMs = nowMs;
    }
    if (view.ballot !== this.#view.ballot) this.#setView(view);
  }

  #setView(view: LogView): void {
    const { sender, membership, observer, callbacks, clock } = this.#context;
    const [before, leader] = [this.leader, nodeOf(view.ballot)];
    this.#view = view;
    this.#promised = Math.max(this.#promised, view.ballot);
    const role = { leader, openBallot: this.#batcher.openBallot, promised: this.#promised };
    const output = { sender, membership, chosenTo: view.chosenTo, ...role, records: [], sends: [], chosen: [] };
    observer?.output(output as never, clock.nowMs());
    if (leader === before) return;
    for (const listener of this.#leaderListeners) callbacks.add(() => listener(leader), null, undefined);
  }

  #applyTo(chosenTo: number): void {
    const { log, store, observer } = this.#context;
    while (store.appliedTo < chosenTo) {
      const entry = log.entries[store.appliedTo]!;
      store.composite.step(entry.bytes, this.#settle, { slot: entry.slot, skipped: [] });
      store.appliedTo = entry.slot;
      if (entry.origin === this.#batcher.openBallot) this.#batcher.batchApplied(true);
      observer?.applied(entry, true, store.composite);
    }
  }

  readonly #settle: PendingRequests["settle"] = (request, settlement) => {
    this.#commandsApplied += 1;
    this.#requests.settle(request, settlement);
  };

  #wakeAt(dueMs: number, nowMs: number): void {
    if (dueMs >= this.#timer.dueMs) return;
    this.#timer.cancel();
    const cancel = this.#context.clock.after(Math.max(1, dueMs - nowMs), () => {
      this.#timer.dueMs = Infinity;
      this.#context.wake();
    });
    this.#timer = { dueMs, cancel };
  }
}
