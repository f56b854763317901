/**
 * Gets a replica going again that cannot apply its next entry (rules 28, 29, 57 and 58).
 *
 * 1. A turn that finds an obstacle begins a `Wait`. The replica asks its peers for their progress, with backoff.
 * 2. The remedy depends on the obstacle:
 *    - A step has failed: take the snapshot of a peer that has applied it, or skip it once all members agree.
 *    - The state differs from that of the majority: take the snapshot of a peer whose state an audit has confirmed.
 *      If a machine of the application is to blame, go on without one once no peer can send it (stop rule 7).
 *    - Rows are damaged: take the snapshot of an intact peer that is ahead. Without one, mend the files and replay the log.
 *    - File descriptors or memory were short: rebuild the state from its own files and log.
 * 3. Meanwhile the replica halts: it refuses requests with the reason, and steps down if a peer can serve.
 *    It does not halt while it only waits for a read from disk, or for a confirmation that it may run the entry.
 * 4. The wait ends when the obstacle is gone, or the replica has reached a later slot.
 *
 * Invariants:
 * - A halted replica still votes, so its peers keep their quorum.
 * - No peer that reports a divergence or damage is asked for its snapshot.
 * - A rebuilt state is used only if the replica still needs it, and has applied nothing since the rebuild began.
 */
import { nextBackoffMs, type QuorateError } from "@quorate/base";
import { type CallFailure, readWholeImage } from "@quorate/machine";
import { type Engine, type Entry, type Member, type Members, must, type Sender } from "@quorate/paxos";
import type { StoredState } from "../../store/group-store.ts";
import type { Pin } from "../../store/snapshot-chain.ts";
import type { FaultMessage, Progress } from "../../transport/fault-messages.ts";
import type { Checkpoints } from "../checkpoints/checkpoints.ts";
import type { Counters } from "../context/counters.ts";
import type { DigestExchange } from "../audit/digest-exchange.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { Inbox } from "../engine/inbox.ts";
import type { MembershipHistory } from "../engine/membership-history.ts";
import type { Watches } from "../requests/watches.ts";
import type { ApplyQueue, Obstacle } from "../apply/apply-queue.ts";
import type { Health, Search } from "../apply/health.ts";
import { DifferenceSearch, readDetails, type SearchParts } from "../audit/difference-search.ts";
import {
  callFailed,
  type Difference,
  diverged,
  notMended,
  readsStalled,
  replacesRows,
  rowsLost,
  stuckAtCall,
  takesSnapshot,
  waitsForResources,
} from "../apply/halt-errors.ts";
import type { Doubts } from "../stops/doubts.ts";
import type { StopOrders } from "../stops/stop-orders.ts";
import { Lending } from "./lending.ts";
import { type Rebuild, rebuildState } from "./rebuild-state.ts";
import type { Refutation, ReplayCheck } from "../audit/replay-check.ts";
import type { SkipAgreement } from "../apply/skip-agreement.ts";

/** A member whose disk is slow asks its peers after this time. The pause then doubles. */
const ASK_MS_MIN = 100;
const ASK_MS_MAX = 1_000;
/** Requests wait this long for the replicas to agree on a skip. Then they are refused. */
const PATIENCE_MS = 1_000;
/** A replica that has waited this long for the rows of one entry leaves the requests to its peers. */
const READ_PATIENCE_MS = 2_000;
/** A peer that has not answered for this long is not asked for a snapshot. */
const HEARD_MS_MAX = 3_000;
/** A replica that has paused for a snapshot goes on if no peer has had one for this long. */
const SOURCE_WAIT_MS = 2_000;
/** It also goes on if the snapshot has not begun to arrive after this time. */
const PAUSE_MS_MAX = 120_000;
const REBUILD_RETRY_MS_MAX = 60_000;
/** After a failed attempt, it also rests this many times as long as that has taken, up to the second limit. */
const REST_FACTOR = 4;
const REST_MS_MAX = 600_000;
/** The peers may have to halt and save their rows first. Callers learn of the damage after so many failed attempts. */
const MENDS_AWAITED = 3;
/** A removed replica stays for this long if it has not applied its last entries: its peers may need its ruling. */
const LEAVE_WAIT_MS = 10_000;

/** What `Repair` needs from its replica. */
export interface RepairParts extends SearchParts {
  readonly engine: Engine;
  readonly view: EngineView;
  readonly inbox: Inbox;
  readonly queue: ApplyQueue;
  readonly health: Health;
  readonly agreement: SkipAgreement;
  readonly checkpoints: Checkpoints;
  readonly replayCheck: ReplayCheck | undefined;
  readonly membershipHistory: MembershipHistory;
  readonly digestExchange: DigestExchange;
  readonly watches: Watches;
  readonly counters: Counters;
  readonly doubts: Doubts;
  readonly orders: StopOrders;
}

/** The time during which a replica cannot apply one entry. */
class Wait {
  readonly appliedTo: number;
  readonly sinceMs: number;
  readonly peers = new Map<number, { readonly from: Sender; readonly progress: Progress; readonly heardMs: number }>();
  askAtMs: number;
  askMs = ASK_MS_MIN;
  wantAtMs = 0;
  wantCount = 0;
  /** When a peer was last known to have the right state. */
  sourceMs: number;
  /** The rulings that the peers were told last. */
  toldRulings: unknown = null;
  isReported = false;
  failedRebuilds = 0;
  /** Until then, the wait needs no turn. */
  quietToMs = 0;

  constructor(appliedTo: number, nowMs: number, askAtMs: number) {
    this.appliedTo = appliedTo;
    this.sinceMs = nowMs;
    this.sourceMs = nowMs;
    this.askAtMs = askAtMs;
  }

  readonly progressOf = ({ node, incarnation }: Member): Progress | undefined => {
    const peer = this.peers.get(node);
    return peer?.from.incarnation === incarnation ? peer.progress : undefined;
  };
}

export class Repair {
  readonly #parts: RepairParts;
  readonly #firstImage: Uint8Array | null;
  #wait: Wait | null = null;
  /** Most replicas never need it. */
  #createdLending: Lending | null = null;
  /** The last report of a peer at which a step has failed. */
  #stuckPeer: { readonly appliedTo: number; readonly heardMs: number } | null = null;
  #lastSkipSlot = 0;
  #isRebuilding = false;
  #rebuildAtMs = 0;
  #rebuildRetryMs = ASK_MS_MIN;
  #rebuildError: QuorateError | null = null;
  #ledDifferingPeers = false;
  /** Why this replica serves no requests; null while it does, or while they may still wait. */
  halt: QuorateError | null = null;
  /** By machine: why the step of its upgrade has failed. This process does not propose it again. */
  readonly failedUpgrades: Map<string, string> = new Map();

  constructor(parts: RepairParts) {
    const { appliedTo, composite } = parts.applier;
    this.#parts = parts;
    this.#firstImage = appliedTo === 0 ? readWholeImage(composite.image()) : null;
  }

  get dueMs(): number {
    const wait = this.#wait;
    if (wait === null) return Infinity;
    return this.halt === null
      ? Math.max(wait.sinceMs, wait.quietToMs)
      : Math.min(wait.askAtMs, this.#search?.dueMs ?? Infinity);
  }

  get #search(): Search | null {
    const { state } = this.#parts.health;
    return state.kind === "diverged" ? state.search : null;
  }

  get #lending(): Lending {
    const { context, view, inbox } = this.#parts;
    return (this.#createdLending ??= new Lending(context, view, inbox));
  }

  get #lacksRows(): boolean {
    return this.#parts.health.lacksRows;
  }

  /** A halted replica leaves the leadership to a peer that can serve. */
  mayCampaign(nowMs: number): boolean {
    return this.halt === null || this.#wait === null || !this.#canPeerLead(this.#wait, nowMs);
  }

  /** Whether a replica that was removed from its group may delete its data. */
  mayLeave(nowMs: number): boolean {
    const stuck = this.#stuckPeer;
    // It may be the only replica that has completed the step.
    if (stuck !== null && stuck.appliedTo < this.#parts.applier.appliedTo && nowMs - stuck.heardMs < HEARD_MS_MAX)
      return false;
    const isMember = this.#parts.queue.next !== undefined && this.#parts.queue.isMemberAt(this.#parts.queue.next);
    return this.#wait === null || !isMember || nowMs - this.#wait.sinceMs >= LEAVE_WAIT_MS;
  }

  /** Must be called after each entry. */
  entryApplied(slot: number): void {
    const { replayCheck, audits, health } = this.#parts;
    const refutation = health.isBroken ? null : (replayCheck?.entryApplied() ?? null);
    if (refutation !== null) this.#refute(refutation, slot, audits.confirmed.revision + 1);
  }

  #refute({ kind, machines }: Refutation, slotTo: number, revisionFrom: number): void {
    const { audits, doubts } = this.#parts;
    const slots = { slotFrom: Math.min(audits.agreedTo + 1, slotTo), slotTo };
    if (kind === "unchecked" || machines.length === 0) this.diverge({ kind, machine: "", ...slots }, 0);
    else doubts.raise({ kind, machines, ...slots, revisionFrom, peer: 0, witnesses: [] });
  }

  /** Must be called when the replica is closed. */
  close(): void {
    if (!this.#parts.health.isBroken) this.#parts.replayCheck?.close();
  }

  callFailed(failure: CallFailure): void {
    const { context, watches, counters } = this.#parts;
    if (failure.resume === null || failure.ranTo > failure.call.index) watches.closeAll();
    if (failure.call.during === "upgrade") this.failedUpgrades.set(failure.call.machine, failure.message);
    counters.add("steps-failed");
    context.report(callFailed(context, failure));
  }

  skipped(slot: number): void {
    const { checkpoints, counters } = this.#parts;
    this.#lastSkipSlot = slot;
    // Peers that wait for the same agreement need not ask again.
    this.#sendProgress(this.#parts.view.otherMembers, false);
    counters.add("steps-skipped");
    checkpoints.request(slot, "skip");
  }

  /**
   * Halts this replica because its state is wrong. `peer` has the other state; 0 if none is known.
   *
   * @param mayGoOn - whether it only pauses for a doubt.
   */
  diverge(difference: Omit<Difference, "key" | "suspects">, peer: number, mayGoOn: boolean = false): void {
    const { context, health, counters } = this.#parts;
    if (health.isBroken) return;
    if (!mayGoOn) counters.add("diverged");
    if (!mayGoOn) this.#parts.replayCheck?.diverged(difference.kind === "unchecked");
    this.#wait = null;
    const search = new DifferenceSearch(
      this.#parts,
      { ...difference, key: "", suspects: [] },
      peer,
      context.clock.nowMs(),
    );
    health.diverged(search, mayGoOn);
    context.wake();
  }

  /** Halts this replica because it cannot read rows (rules 57 and 58). May be called within a step. */
  rowsLost(error: QuorateError): void {
    const { context, health, watches, counters } = this.#parts;
    const isShortage = error.code === "OVERLOADED";
    if (health.isBroken && (isShortage || health.state.kind !== "starved")) return;
    const problem = isShortage ? error : rowsLost(context, error);
    if (isShortage) health.starved(problem);
    else health.damaged(problem);
    this.#wait = null;
    this.#rebuildAtMs = Math.min(this.#rebuildAtMs, context.clock.nowMs() + PATIENCE_MS);
    watches.closeAll();
    counters.add(isShortage ? "reads-starved" : "rows-lost");
    context.report(problem);
    context.wake();
  }

  snapshotInstalled(): void {
    const { queue, health, audits, digests, applier, counters, doubts } = this.#parts;
    if (health.state.kind !== "well") counters.add("repairs");
    health.snapshotInstalled();
    queue.snapshotInstalled();
    audits.reset();
    this.#parts.replayCheck?.snapshotInstalled();
    doubts.snapshotInstalled();
    digests.reset(applier.appliedTo, applier.composite.digest);
  }

  receive(from: Sender, message: FaultMessage): void {
    const { context, audits } = this.#parts;
    switch (message.kind) {
      case "progress":
        return this.#receiveProgress(from, message);
      case "audit":
        return audits.receive(from, message);
      case "standing":
        return this.#parts.orders.receive(from, message);
      case "details":
        return this.#search?.receive(message, context.clock.nowMs());
      case "bytes-wanted":
        return this.#lending.lend(from, message);
      case "lent-bytes":
        return this.#lending.receive(from, message);
      case "details-wanted": {
        const digests = readDetails(this.#parts, message);
        if (digests !== null) context.send(context.sender(), [from.node], { ...message, kind: "details", digests });
      }
    }
  }

  /** Call after the turn has applied its entries. */
  turn(nowMs: number): void {
    const { queue, applier } = this.#parts;
    this.#compareResults(nowMs);
    const obstacle = queue.findObstacle(nowMs);
    if (obstacle === null || this.#wait?.appliedTo !== applier.appliedTo) {
      this.#wait = null;
      this.halt = null;
      this.#rebuildError = null;
      if (obstacle === null) return;
    }
    const waitsForDisk = obstacle === "unconfirmed" && queue.isMemberAt(queue.next!);
    const wait = (this.#wait ??= new Wait(applier.appliedTo, nowMs, waitsForDisk ? nowMs + ASK_MS_MIN : nowMs));
    if (waitsForDisk && nowMs < wait.askAtMs) return;
    wait.quietToMs = obstacle === "reading" ? wait.sinceMs + READ_PATIENCE_MS : 0;
    if (nowMs < wait.quietToMs) return;
    this.#ask(wait, nowMs);
    if (waitsForDisk) return;
    const { state } = this.#parts.health;
    if (state.kind === "damaged") this.#handleDamage(wait, state.error, nowMs);
    else if (state.kind === "starved") this.#handleShortage(wait, state.error, nowMs);
    else if (state.kind === "diverged") this.#handleDivergence(wait, state, nowMs);
    else if (obstacle === "reading")
      this.halt = this.#canPeerLead(wait, nowMs) ? readsStalled(this.#parts.context) : null;
    else if (obstacle !== "unconfirmed" || nowMs - wait.sinceMs >= PATIENCE_MS)
      this.#handleStuckEntry(wait, obstacle, nowMs);
    const { view, context, engine } = this.#parts;
    if (this.halt !== null && view.leader === context.node && this.#canPeerLead(wait, nowMs)) {
      engine.stepDown();
      context.wake();
    }
  }

  /** If no voter can serve, a halted leader stays, so that the requests of all nodes reach it and get the reason. */
  #canPeerLead(wait: Wait, nowMs: number): boolean {
    const { voters } = this.#parts.view.membership.members;
    // In a log of an old version, peers do not say whether they can serve.
    if (!this.#parts.queue.isTracked) return voters.length > 1;
    const divergedAt = this.#search?.difference.slotTo ?? 0;
    return voters.some(({ node }) => {
      const peer = wait.peers.get(node);
      if (peer === undefined || peer.progress.divergedAt > 0 || nowMs - peer.heardMs >= HEARD_MS_MAX) return false;
      if (this.#lacksRows) return peer.progress.appliedTo >= wait.appliedTo;
      if (divergedAt === 0) return peer.progress.appliedTo > wait.appliedTo;
      // A peer without a majority may be about to halt, too.
      return peer.progress.agreedTo >= divergedAt || peer.heardMs - wait.sinceMs >= 2 * PATIENCE_MS;
    });
  }

  #compareResults(nowMs: number): void {
    const { context, view, digests, audits, doubts } = this.#parts;
    const hasDifferingPeers = digests.differingPeerCount > 0;
    const leadsDifferingPeers = hasDifferingPeers && view.leader === context.node;
    // Only an audit shows whether the peers that differ from this replica agree with each other, and which machine is to blame.
    if (leadsDifferingPeers && !this.#ledDifferingPeers) audits.plan.auditNow(nowMs);
    this.#ledDifferingPeers = leadsDifferingPeers;
    if (!hasDifferingPeers || context.isTrusted || doubts.stops?.isInForce === true) return;
    const slots = digests.findDivergence(view.membership.members.voters.map(({ node }) => node));
    if (slots !== null) this.diverge({ kind: "results", machine: "", ...slots }, digests.differingPeer);
  }

  #receiveProgress(from: Sender, progress: Progress): void {
    const { context, view, applier, queue, audits } = this.#parts;
    const nowMs = context.clock.nowMs();
    // Amid a replay, the answer would deny entries that the previous process has run. The peer asks again.
    if (progress.wantsAnswer && !queue.isReplayPaused) this.#sendProgress([from.node], false);
    queue.confirm(progress.ranFrom, progress.appliedTo);
    if (progress.failedIndex > 0 || progress.rulings.some(({ slot }) => slot === progress.appliedTo + 1))
      this.#stuckPeer = { appliedTo: progress.appliedTo, heardMs: nowMs };
    this.#wait?.peers.set(from.node, { from, progress, heardMs: nowMs });
    // The peer needs a snapshot of a later slot than its own, and of a state that a majority has.
    const lacksSnapshot = progress.appliedTo >= applier.appliedTo || progress.divergedAt > audits.agreedTo;
    if (progress.divergedAt > 0 && lacksSnapshot && view.leader === context.node) audits.plan.auditNow(nowMs);
  }

  #ask(wait: Wait, nowMs: number): void {
    const { context, view, health, agreement, digestExchange } = this.#parts;
    if (nowMs < wait.askAtMs && wait.toldRulings === agreement.durableRulings) return;
    wait.toldRulings = agreement.durableRulings;
    wait.askAtMs = nowMs + wait.askMs;
    wait.askMs = nextBackoffMs(wait.askMs, ASK_MS_MAX);
    const { voters, nonVoters } = this.#membersAtNext;
    const witnesses = [...voters, ...nonVoters].map(({ node }) => node).filter((node) => node !== context.node);
    // A replica that joins may know only members that have left since.
    const leaders = view.otherLeader === 0 ? [] : [view.otherLeader];
    this.#sendProgress([...new Set([...view.otherMembers, ...witnesses, ...leaders])], true);
    if (health.isBroken) digestExchange.repeat();
  }

  get #membersAtNext(): Members {
    return this.#parts.membershipHistory.membershipAt(this.#parts.applier.appliedTo).members;
  }

  #sendProgress(to: readonly number[], wantsAnswer: boolean): void {
    if (to.length === 0) return;
    const { context, applier, agreement, checkpoints, audits, doubts } = this.#parts;
    const { appliedTo } = applier;
    const agreedTo = context.isTrusted ? appliedTo : audits.agreedTo;
    context.send(context.sender(), to, {
      kind: "progress",
      wantsAnswer,
      appliedTo,
      ranFrom: Math.max(checkpoints.restoredTo, this.#lastSkipSlot),
      failedIndex: agreement.failedIndexIn(appliedTo + 1),
      // Any later state repairs damage, so it claims the earliest slot.
      divergedAt: this.#search?.difference.slotTo ?? (this.#lacksRows ? 1 : 0),
      // No peer must wait for a snapshot that this replica cannot write.
      agreedTo: doubts.isInDoubt || checkpoints.error !== null ? 0 : agreedTo,
      rulings: agreement.durableRulings,
    });
  }

  #handleDivergence(wait: Wait, { search, mayGoOn }: { search: Search; mayGoOn: boolean }, nowMs: number): void {
    const { context, agreement, applier, queue, replayCheck } = this.#parts;
    // The peers may be stuck at a later step, and can give no snapshot before this replica renounces it.
    for (const { progress } of wait.peers.values()) agreement.hear(progress, applier.appliedTo, queue.isTracked, true);
    search.turn(nowMs);
    if (!wait.isReported) {
      const { kind, slotFrom, slotTo } = search.difference;
      const nodeJs = replayCheck?.nodeJs;
      const cause = kind === "unchecked" ? nodeJs?.describeRefusal(slotTo) : nodeJs?.describeOtherNodeJs(slotFrom);
      this.halt = diverged(context, search.difference, cause, mayGoOn);
    }
    if (!search.isComplete) return;
    this.#report(wait);
    if (this.#wantSnapshot(wait, nowMs, ({ agreedTo }) => agreedTo >= search.difference.slotTo)) wait.sourceMs = nowMs;
    if (mayGoOn && this.#waitsInVain(wait, nowMs)) this.#goOn(nowMs);
  }

  #waitsInVain(wait: Wait, nowMs: number): boolean {
    const { context, checkpoints, queue } = this.#parts;
    if (checkpoints.isInstalling) return false;
    if (nowMs - wait.sourceMs >= SOURCE_WAIT_MS) return true;
    if (context.snapshotReceiver.isReceiving(context.group)) return false;
    if (nowMs - wait.sinceMs >= PAUSE_MS_MAX) return true;
    // With a full queue, it would soon stop voting.
    return queue.bytes > context.limits.waitingBytesMax / 2 && this.#isNeededForQuorum(wait, nowMs);
  }

  /** Of several voters that have paused, that with the lowest id stays so. Under load, a large snapshot would never catch up otherwise. */
  #isNeededForQuorum(wait: Wait, nowMs: number): boolean {
    const { context, view } = this.#parts;
    const { voters } = view.membership.members;
    const voting = voters.filter(({ node }) => {
      const peer = wait.peers.get(node);
      return (
        peer !== undefined &&
        nowMs - peer.heardMs < HEARD_MS_MAX &&
        (peer.progress.divergedAt === 0 || node > context.node)
      );
    });
    return 2 * voting.length <= voters.length;
  }

  #goOn(nowMs: number): void {
    const { context, health, doubts } = this.#parts;
    health.goOn();
    doubts.fetchFailed(nowMs);
    this.#wait = null;
    this.halt = null;
    context.wake();
  }

  /** Unlike a divergence, damage needs no majority to say which state is right. */
  #handleDamage(wait: Wait, damage: QuorateError, nowMs: number): void {
    const { context, view, agreement, applier, queue } = this.#parts;
    for (const { progress } of wait.peers.values()) agreement.hear(progress, applier.appliedTo, queue.isTracked, true);
    const hasSource = this.#wantSnapshot(wait, nowMs, ({ appliedTo }) => appliedTo > wait.appliedTo);
    const mayFindSource = view.otherMembers.length > 0 && nowMs - wait.sinceMs < PATIENCE_MS;
    const mayMend = wait.peers.size > 0 && wait.failedRebuilds < MENDS_AWAITED;
    if (hasSource || mayFindSource || mayMend) this.halt = replacesRows(context);
    else this.halt = this.#rebuildError === null ? damage : notMended(damage, this.#rebuildError);
    // The error may have passed, or the peers may have the rows that this replica lacks.
    if (!hasSource && !mayFindSource) this.#rebuild(nowMs);
  }

  /** A snapshot from a peer would need more descriptors and memory than the own files, so it is the last resort. */
  #handleShortage(wait: Wait, shortage: QuorateError, nowMs: number): void {
    const { context, agreement, applier, queue } = this.#parts;
    for (const { progress } of wait.peers.values()) agreement.hear(progress, applier.appliedTo, queue.isTracked);
    this.halt = waitsForResources(context, this.#rebuildError ?? shortage);
    if (this.#rebuildError !== null && this.#rebuildError.code !== "OVERLOADED")
      this.#wantSnapshot(wait, nowMs, ({ appliedTo }) => appliedTo > wait.appliedTo);
    // The rebuild may succeed, and the step fail again.
    if (nowMs - wait.sinceMs >= ASK_MS_MIN) this.#rebuild(nowMs);
  }

  #handleStuckEntry(wait: Wait, obstacle: Obstacle, nowMs: number): void {
    const { queue, health, agreement, applier, checkpoints } = this.#parts;
    const entry = queue.next!;
    const waitedMs = nowMs - wait.sinceMs;
    for (const { progress } of wait.peers.values()) agreement.hear(progress, applier.appliedTo, queue.isTracked);
    agreement.decide(entry.slot, this.#membersAtNext, wait.progressOf, waitedMs);
    // A peer that has skipped a call of this slot only confirms the ruling that is being written here.
    const isSkipping = obstacle !== "unconfirmed" && agreement.isSkipping(entry.slot) && waitedMs < PATIENCE_MS;
    const hasSource = !isSkipping && this.#wantSnapshot(wait, nowMs, ({ appliedTo }) => appliedTo >= entry.slot);
    // A peer may need a snapshot of the state before the entry, to join the agreement.
    if (!hasSource && health.isTorn && (obstacle === "torn" || checkpoints.isRequested)) this.#rebuild(nowMs);
    if (obstacle === "unconfirmed" && !hasSource) this.#replaceLostMembers(wait, entry);
    if (obstacle === "unconfirmed" || (!hasSource && waitedMs < PATIENCE_MS)) return;
    this.halt = hasSource ? takesSnapshot(this.#parts.context) : this.#describeStuckCall(wait, entry);
    if (!hasSource && (this.#rebuildError !== null || !agreement.isSkipping(entry.slot))) this.#report(wait);
  }

  /** No peer will ever confirm `entry`, if its members are lost and all voters have said that they have not run it. */
  #replaceLostMembers(wait: Wait, entry: Entry): void {
    const { context, view, queue } = this.#parts;
    if (queue.replacesLostMembers || !queue.areMembersLostAt(entry)) return;
    queue.replacesLostMembers = view.membership.members.voters.every(
      (voter) => voter.node === context.node || (wait.progressOf(voter)?.appliedTo ?? Infinity) < entry.slot,
    );
    if (queue.replacesLostMembers) context.wake();
  }

  #describeStuckCall(wait: Wait, entry: Entry): QuorateError {
    const { context, health, agreement } = this.#parts;
    const { failure } = health;
    const ruling = agreement.findUndecided(entry);
    const step = { slot: entry.slot, index: ruling?.index ?? failure!.call.index };
    return stuckAtCall(context, {
      ...step,
      code: failure?.code ?? "OUT_OF_RESOURCES",
      what: failure?.call.index === step.index ? failure.message : ruling!.what,
      missing: agreement.findMissing(step, this.#membersAtNext, wait.progressOf).map(({ node }) => node),
      problem: context.rulings.error ?? this.#rebuildError,
    });
  }

  #report(wait: Wait): void {
    if (!wait.isReported) this.#parts.context.report(this.halt!);
    wait.isReported = true;
  }

  /** Asks the peers that `isSource` accepts for a snapshot, one after the other. Returns whether there are any. */
  #wantSnapshot(wait: Wait, nowMs: number, isSource: (progress: Progress) => boolean): boolean {
    const { context, checkpoints } = this.#parts;
    const sources = [...wait.peers.values()].filter(
      ({ progress, heardMs }) => nowMs - heardMs < HEARD_MS_MAX && progress.divergedAt === 0 && isSource(progress),
    );
    if (sources.length === 0) return false;
    if (nowMs < wait.wantAtMs || checkpoints.isInstalling || context.snapshotReceiver.isReceiving(context.group))
      return true;
    const stored = context.store.head;
    wait.wantAtMs = nowMs + ASK_MS_MIN * Math.min(10, ++wait.wantCount);
    wait.askAtMs = Math.min(wait.askAtMs, wait.wantAtMs);
    if (stored !== null && stored.slot > wait.appliedTo) checkpoints.install(stored);
    else {
      // The first request makes the peer take a checkpoint, and a later one gets it.
      const { from, progress } = sources[Math.floor((wait.wantCount - 1) / 8) % sources.length]!;
      must(progress.divergedAt === 0, "no diverged or damaged peer is asked for its snapshot");
      context.send(context.sender(), [from.node], { kind: "snapshot-wanted", slot: wait.appliedTo + 1, position: 0 });
    }
    return true;
  }

  #rebuild(nowMs: number): void {
    if (this.#isRebuilding || nowMs < this.#rebuildAtMs) return;
    const { context, inbox, applier, health, agreement } = this.#parts;
    const { composite, appliedTo: slotTo } = applier;
    const isWanted = (): boolean =>
      !inbox.isClosed && (health.isTorn || health.lacksRows) && applier.appliedTo === slotTo;
    const skippedIn = (slot: number): readonly number[] => agreement.skippedIn(slot);
    const comparison = this.#parts.replayCheck?.compareRebuild();
    const rebuild = { composite, firstImage: this.#firstImage, slotTo, skippedIn, isWanted, comparison };
    this.#isRebuilding = true;
    const finish = (error: QuorateError | null, rebuilt?: StoredState & Pin): void =>
      inbox.add(() => {
        this.#isRebuilding = false;
        if (isWanted()) this.#finishRebuild(error, rebuilt!, rebuild, nowMs);
        rebuilt?.release();
      });
    const begin = (error: QuorateError | null): void => {
      if (error !== null || !isWanted()) finish(error);
      else rebuildState(context, rebuild, finish);
    };
    // A cold state restores without reading the damaged block, and would only fail at it again.
    if (health.state.kind === "damaged")
      context.store.check((error) =>
        inbox.add(() => (error !== null && isWanted() ? this.#mend(error, begin) : begin(error))),
      );
    else begin(null);
  }

  /** Every damaged replica tries this. It is enough if one succeeds, because the others can then take its snapshot. */
  #mend(damage: QuorateError, done: (error: QuorateError | null) => void): void {
    const { context, health, audits, doubts, replayCheck, checkpoints, counters } = this.#parts;
    const isRight = !health.isTorn && !audits.isSuspect && !doubts.isInDoubt && replayCheck?.isPending !== true;
    const sinceMs = context.clock.nowMs() - HEARD_MS_MAX;
    const peers = [...(this.#wait?.peers.values() ?? [])].flatMap(({ from, heardMs }) =>
      heardMs > sinceMs ? from : [],
    );
    const hasBegun = checkpoints.mend(isRight, (findAbort, end) =>
      this.#lending.findDonors(peers, findAbort, (donors) =>
        context.store.mend(donors, (error) => {
          if (error === null) counters.add("snapshots-mended");
          end();
          done(error);
        }),
      ),
    );
    if (!hasBegun) done(damage);
  }

  #finishRebuild(error: QuorateError | null, rebuilt: StoredState, rebuild: Rebuild, beganMs: number): void {
    const { slotTo, comparison } = rebuild;
    const { context, applier, health, audits, watches, checkpoints, counters } = this.#parts;
    const nowMs = context.clock.nowMs();
    const restMs = Math.min(REST_FACTOR * (nowMs - beganMs), health.state.kind === "damaged" ? REST_MS_MAX : 0);
    // A halt only quotes the message, and the operator needs the stack.
    if (error?.code === "MACHINE_FAULT" && this.#rebuildError?.code !== error.code) context.report(error);
    this.#rebuildError = error;
    this.#rebuildRetryMs = error === null ? ASK_MS_MIN : nextBackoffMs(this.#rebuildRetryMs, REBUILD_RETRY_MS_MAX);
    this.#rebuildAtMs = error === null ? 0 : nowMs + Math.max(this.#rebuildRetryMs, restMs);
    if (error !== null) return this.#handleFailedRebuild(error);
    must(health.isTorn || health.lacksRows, "a rebuilt state replaces only one that is torn or lacks rows");
    must(applier.appliedTo === slotTo, "a rebuilt state ends at the last applied slot");
    // A mend may have saved the state, but has not trimmed the log.
    if (health.lacksRows && (context.store.head?.slot ?? 0) > checkpoints.savedTo)
      checkpoints.request(applier.appliedTo, "damage");
    watches.closeAll();
    applier.rewind(rebuilt.composite);
    context.store.use(rebuilt);
    health.rebuilt();
    audits.plan.stateReplaced();
    this.#parts.doubts.stateRebuilt();
    counters.add("states-rebuilt");
    const refutation = comparison === undefined ? null : this.#parts.replayCheck!.stateRebuilt(comparison);
    if (refutation !== null) this.#refute(refutation, slotTo, (context.store.head?.revision ?? 0) + 1);
  }

  #handleFailedRebuild(error: QuorateError): void {
    const { context, applier, health, checkpoints } = this.#parts;
    if (this.#wait !== null) this.#wait.failedRebuilds++;
    if (health.state.kind !== "starved") return;
    // The shortage may have kept a peer's snapshot from being installed. No rebuild can end before that snapshot.
    const stored = context.store.head;
    if (stored !== null && stored.slot > applier.appliedTo && !checkpoints.isInstalling) checkpoints.install(stored);
    // If the machines cannot load intact files, the disk is not at fault.
    if (error.code === "LOG_CORRUPT" || error.code === "LOG_FAILED") this.rowsLost(error);
  }
}
