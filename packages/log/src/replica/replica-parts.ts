import { NO_KEEPER } from "@quorate/machine";
import type { DurableState, Engine, Entry, Message, Sender } from "@quorate/paxos";
import { MAIN_GROUP } from "../main-group.ts";
import { Admission } from "./requests/admission.ts";
import { Applier } from "./apply/applier.ts";
import { CommandHistory } from "./apply/command-history.ts";
import { Batcher } from "./requests/batcher.ts";
import { type CheckpointParts, Checkpoints } from "./checkpoints/checkpoints.ts";
import { Counters } from "./context/counters.ts";
import { DigestExchange } from "./audit/digest-exchange.ts";
import { Digests } from "./audit/digests.ts";
import { EngineRounds } from "./engine-rounds.ts";
import { EntryRelease } from "./engine/entry-release.ts";
import { EngineView } from "./engine/engine-view.ts";
import { EntryIntake } from "./engine/entry-intake.ts";
import { ApplyQueue, type ApplyQueueParts } from "./apply/apply-queue.ts";
import { upgradeUnprepared } from "./apply/halt-errors.ts";
import { Health } from "./apply/health.ts";
import { Audits } from "./audit/audits.ts";
import { Repair, type RepairParts } from "./repair/repair.ts";
import { ReplayCheck } from "./audit/replay-check.ts";
import { Doubts } from "./stops/doubts.ts";
import { StopOrders } from "./stops/stop-orders.ts";
import { SkipAgreement } from "./apply/skip-agreement.ts";
import { FullDiskPolicy } from "./requests/full-disk.ts";
import { NodeReports } from "./context/heard-nodes.ts";
import { Inbox } from "./engine/inbox.ts";
import { LogClock } from "./context/log-clock.ts";
import { MembershipHistory } from "./engine/membership-history.ts";
import { Shortcut } from "./shortcut.ts";
import { MemoryPause } from "./memory-pause.ts";
import { OutputDispatcher } from "./engine/output-dispatcher.ts";
import { PendingRequests } from "./requests/pending-requests.ts";
import { Reads } from "./requests/reads.ts";
import { Reviews } from "./requests/reviews.ts";
import { EntrySupplier } from "./entry-supplier.ts";
import { FirstCopy } from "./first-copy.ts";
import type { ReplicaContext, ReplicaStart } from "./context/replica-context.ts";
import { SnapshotRequests } from "./requests/snapshot-requests.ts";
import { Upgrades } from "./apply/upgrades.ts";
import { Watches } from "./requests/watches.ts";

/** A replica may always keep this much behind a gap. So it bridges a lost message, even while other groups are copied. */
const AHEAD_BYTES_MIN = 256 << 10;

/** The parts of one replica. */
export interface ReplicaParts {
  readonly view: EngineView;
  readonly inbox: Inbox;
  readonly admission: Admission;
  readonly requests: PendingRequests;
  readonly batcher: Batcher;
  readonly reviews: Reviews;
  readonly rounds: EngineRounds;
  readonly dispatcher: OutputDispatcher;
  readonly applier: Applier;
  readonly logClock: LogClock;
  readonly nodeReports: NodeReports;
  readonly reads: Reads;
  readonly watches: Watches;
  readonly checkpoints: Checkpoints;
  readonly snapshotRequests: SnapshotRequests;
  readonly entrySupplier: EntrySupplier;
  readonly fullDisk: FullDiskPolicy;
  readonly memoryPause: MemoryPause;
  readonly shortcut: Shortcut;
  readonly upgrades: Upgrades;
  readonly digests: Digests;
  readonly digestExchange: DigestExchange;
  readonly queue: ApplyQueue;
  readonly health: Health;
  readonly audits: Audits;
  readonly replayCheck: ReplayCheck;
  readonly doubts: Doubts;
  readonly orders: StopOrders;
  readonly repair: Repair;
  readonly counters: Counters;
}

/** Creates the parts of a replica and connects them. */
export function createReplicaParts(
  context: ReplicaContext,
  engine: Engine,
  durable: DurableState,
  start: ReplicaStart,
): ReplicaParts {
  const { group, node, limits, callbacks, log, store, directory, observer } = context;
  const view = new EngineView(node, durable, context.clock.nowMs());
  const counters = new Counters(context.clock);
  const membershipHistory = new MembershipHistory(durable.memberships);
  const requests = new PendingRequests(callbacks);
  const digests = new Digests(limits.digestSlots);
  const entryRelease = new EntryRelease(context, engine);
  const handleAppliedEntry = (entry: Entry, tookEffect: boolean): void => {
    if (entry.kind === "members") checkpoints.membersApplied(entry.slot);
    if (entry.kind === "batch" && entry.origin === batcher.openBallot) batcher.batchApplied(tookEffect);
    digests.recordDigest(entry.slot, applier.digest);
    if (entry.kind === "batch" && tookEffect) {
      doubts.batchApplied(entry);
      audits.batchApplied(entry);
      entryRelease.batchApplied(entry, applier.composite);
    }
    repair.entryApplied(entry.slot);
    observer?.applied(entry, tookEffect, applier.composite);
  };
  const applier = new Applier(
    start.composite,
    (request, settlement) => requests.settle(request, settlement),
    handleAppliedEntry,
    group === MAIN_GROUP ? new CommandHistory(context.log) : null,
  );
  if (start.slot > 0) applier.replace(start.composite, start.slot, start.orderState);
  store.open(start, {
    onLost: (error) => repair.rowsLost(error),
    onDetached: () => checkpoints.request(applier.appliedTo, "damage"),
  });
  const watches = new Watches(group, limits, callbacks, store);
  const audits = createAudits(context, view, applier, () => parts);
  const batcher = new Batcher(limits, context.clock, audits.plan, () =>
    applier.composite.needsDates === true ? Math.max(0, Math.floor(context.clock.wallMs())) : undefined,
  );
  const reviews = new Reviews(context, view, applier);
  batcher.reviews = reviews;
  const reads = createReads(context, view, applier, () => parts);
  const upgrades = createUpgrades(context, view, applier, () => parts);
  const snapshotRequests = new SnapshotRequests(context);
  const { heardNodes, diskShortage } = context;
  const fullDisk = new FullDiskPolicy({ group, node, engine, directory, heardNodes, diskShortage });
  const intake = createIntake(context, engine, () => parts);
  const inbox = new Inbox(context, intake, counters);
  const admission = new Admission(context, view, batcher, fullDisk, applier);
  const send = createSend(context, intake, () => parts);
  const putOff = createPutOff(context, engine, batcher);
  const dispatcher = new OutputDispatcher(log, membershipHistory, send, context.wakeForSlot, putOff);
  const logClock = new LogClock(group, context, context.idleTimes);
  const nodeReports = new NodeReports(group, context.heardNodes, logClock);
  const requestParts = { inbox, batcher, reviews, requests, reads, watches };
  const shared = { context, engine, view, ...requestParts, dispatcher, applier, health: new Health() };
  const digestExchange = new DigestExchange(context, view, applier);
  const stateParts = { ...shared, membershipHistory, snapshotRequests, counters, audits, digests, digestExchange };
  const keepers = createStateKeepers(stateParts, durable);
  const { checkpoints, queue, repair, doubts } = keepers;
  const entrySupplier = createEntrySupplier(context, { view, membershipHistory, applier, checkpoints, counters });
  const rounds = new EngineRounds({ ...stateParts, queue, logClock, entrySupplier, entryRelease, upgrades });
  const shortcut = new Shortcut(context, engine);
  const memoryPause = new MemoryPause({ context, engine, view, applier, queue, checkpoints, shortcut });
  const serving = { admission, rounds, entrySupplier, fullDisk, memoryPause, shortcut, upgrades };
  const parts: ReplicaParts = { ...stateParts, ...serving, ...keepers, logClock, nodeReports };
  return parts;
}

/** The end of the leader's write needs no turn while the slot lacks another vote, and no command waits (rule 67). */
function createPutOff({ clock }: ReplicaContext, engine: Engine, batcher: Batcher): () => number | null {
  return () => (engine.awaitsOtherVotes === true && batcher.waitingCount === 0 ? clock.nowMs() : null);
}

/** Returns the function that sends the messages of the engine, except those that this replica cannot stand by now. */
function createSend(
  context: ReplicaContext,
  intake: EntryIntake,
  parts: () => ReplicaParts,
): (from: Sender, to: readonly number[], message: Message) => void {
  return (from, to, message) => {
    const { view, repair, watches, memoryPause, shortcut, applier, queue } = parts();
    // A pre-vote with ballot 0 only asks whether this node was removed.
    if (message.kind === "pre-vote" && message.ballot !== 0 && !repair.mayCampaign(context.clock.nowMs())) return;
    // As leader, it could take no command before its replay has ended.
    if (message.kind === "pre-vote" && message.ballot !== 0 && queue.isReplayPaused) return;
    if (message.kind === "pre-vote" && (context.isStopping() || (message.ballot !== 0 && memoryPause.isOn))) return;
    // With a standby, this node hears of the next leader only after a round trip between the sites.
    if (message.kind === "resign" && view.membership.members.standby !== undefined) view.successor = message.successor;
    if (message.kind !== "fetch") return context.send(from, to, message);
    watches.noteMissingSlot(message.slotFrom, context.clock.nowMs());
    shortcut.askIfDiskIsTooSmall(to, context.clock.nowMs(), applier.appliedTo);
    if (memoryPause.isOn) memoryPause.fallBehind(to, context.clock.nowMs());
    else intake.sendFetch(context.clock.nowMs(), () => context.send(from, to, message));
  };
}

/** Creates the parts that apply entries to the state, save it and repair it. */
function createStateKeepers(
  parts: Omit<RepairParts, "queue" | "agreement" | "checkpoints" | "replayCheck" | "doubts" | "orders"> &
    Pick<ReplicaParts, "batcher"> &
    Pick<ApplyQueueParts, "dispatcher"> &
    Pick<CheckpointParts, "snapshotRequests">,
  durable: DurableState,
): Pick<ReplicaParts, "checkpoints" | "queue" | "repair" | "replayCheck" | "doubts" | "orders"> {
  const { context, applier, health, dispatcher, membershipHistory, audits, view, batcher, watches } = parts;
  const agreement = new SkipAgreement(context, durable);
  const queue = new ApplyQueue({
    context,
    applier,
    health,
    agreement,
    dispatcher,
    membershipHistory,
    mayApply: (slot) => replayCheck.mayApply(slot),
    onFailure: (failure) => repair.callFailed(failure),
    onSkipped: (slot) => repair.skipped(slot),
    onJoined: (slot) => checkpoints.request(slot, "join"),
  });
  const checkpoints = new Checkpoints(
    {
      ...parts,
      isSuspect: () => !health.isIntact || audits.isSuspect || doubts.isInDoubt || replayCheck.isPending,
      onSaved: (slot) => {
        agreement.checkpointed(slot);
        if (view.leader === context.node) audits.plan.auditAll();
      },
      onInstalled: () => repair.snapshotInstalled(),
    },
    durable,
  );
  const { startSlot } = agreement;
  const replayCheck = new ReplayCheck({ context, view, applier, health, audits, startSlot, doubts: () => doubts });
  watches.beforeRead = (machine) => replayCheck.beforeRead(machine);
  const doubts: Doubts = new Doubts({
    ...parts,
    startSlot,
    answerers: replayCheck.answerers,
    isCurrent: () =>
      !queue.isReplaying && health.state.kind === "well" && !audits.hasUncheckedSeal && !replayCheck.isPending,
    onChanged: () => {
      replayCheck.doubtChanged();
      orders.turn(context.clock.nowMs());
    },
    onUnreadable: () => watches.closeAll(),
    onKeeper: (slot) => checkpoints.request(slot, "keeper"),
    fetch: (difference, peer, mayGoOn) => repair.diverge(difference, peer, mayGoOn),
  });
  const orders = new StopOrders({ context, view, audits, doubts, openBallot: () => batcher.openBallot });
  batcher.orders = orders;
  const repair: Repair = new Repair({ ...parts, queue, agreement, checkpoints, replayCheck, doubts, orders });
  return { checkpoints, queue, repair, replayCheck, doubts, orders };
}

function createAudits(context: ReplicaContext, view: EngineView, applier: Applier, parts: () => ReplicaParts): Audits {
  const audits: Audits = new Audits({
    context,
    view,
    applier,
    hasQueued: (test) => parts().queue.some(test),
    onDiverged: ({ kind, machine, audit, peer }) =>
      parts().repair.diverge({ kind, machine, slotFrom: audits.agreedTo + 1, slotTo: audit.slot }, peer),
    doubts: {
      isRefuted: () => parts().doubts.isRefuted,
      raise: (dissent) => parts().doubts.raise(dissent),
      contest: (machines) => parts().doubts.contest(machines),
      agreed: (slot) => parts().doubts.agreed(slot),
      majorityAgreed: (round) => parts().orders.majorityAgreed(round),
    },
  });
  return audits;
}

/** A replica that cannot apply its entries stops taking more, as if its disk were too slow. */
function createIntake(context: ReplicaContext, engine: Engine, parts: () => ReplicaParts): EntryIntake {
  return new EntryIntake({
    isLogNearlyFull: context.isLogNearlyFull,
    hasWriteBacklog: () =>
      context.hasWriteBacklog() || parts().queue.bytes > context.limits.waitingBytesMax || parts().queue.isBehind,
    isTooFarAhead: () => context.pressure().isTooFarAhead && (engine.aheadBytes ?? 0) > AHEAD_BYTES_MIN,
    isPaused: () => parts().memoryPause.isOn,
  });
}

// The functions below copy single fields of the context. With thousands of groups, complete copies
// would take several MiB.

function createReads(context: ReplicaContext, view: EngineView, applier: Applier, parts: () => ReplicaParts): Reads {
  const { group, limits, callbacks, isLeaseValid, nextReadToken, observer, wake, store } = context;
  return new Reads({
    store,
    wake,
    group,
    limits,
    callbacks,
    isLeaseValid,
    turns: context.readTurns,
    isReadable: () => parts().health.isIntact && parts().repair.halt === null,
    beforeRead: (machine) => parts().replayCheck.beforeRead(machine),
    nextToken: nextReadToken,
    observer,
    composite: () => applier.composite,
    appliedTo: () => applier.appliedTo,
    leader: () => view.leader,
  });
}

function createUpgrades(
  context: ReplicaContext,
  view: EngineView,
  applier: Applier,
  parts: () => ReplicaParts,
): Upgrades {
  const { group, node, callbacks, upgradesAutomatically, directory, mainMembers } = context;
  return new Upgrades({
    group,
    node,
    callbacks,
    upgradesAutomatically,
    composite: () => applier.composite,
    members: () => view.membership.members,
    mainMembers,
    findStepFailure: (machine) => parts().repair.failedUpgrades.get(machine),
    hasUndecided: () => parts().batcher.undecidedCount > 0,
    isDisputed: () => parts().doubts.isInDoubt || applier.composite.stops?.keeper === NO_KEEPER,
    onUnprepared: (machine, version, thrown) => context.report(upgradeUnprepared(context, machine, version, thrown)),
    machinesOf: (member) => directory.announcementOf(member.node, member.incarnation)?.machines ?? null,
    leader: () => view.otherLeader,
  });
}

function createEntrySupplier(
  context: ReplicaContext,
  parts: Pick<ReplicaParts, "view" | "applier" | "checkpoints" | "counters"> & {
    readonly membershipHistory: MembershipHistory;
  },
): EntrySupplier {
  const { group, limits, log, messageEntriesMax, queuedBytes, wake, retention, store, sender, send } = context;
  const { view, membershipHistory, applier, checkpoints, counters } = parts;
  const firstCopy = new FirstCopy(context, applier, checkpoints);
  return new EntrySupplier({
    limits,
    log,
    messageEntriesMax,
    queuedBytes,
    wake,
    membershipHistory,
    chosenAbove: () => checkpoints.chosenAbove,
    chooseFirstSource: (isRepeated) => firstCopy.chooseSource(isRepeated),
    appliedTo: () => applier.appliedTo,
    nowMs: () => context.clock.nowMs(),
    chosenTo: () => view.chosenTo,
    send: (to, message) => send(sender(), [to], message),
    onUnreadable: (slot) => {
      counters.add("entries-unreadable");
      if (slot > checkpoints.savedTo) checkpoints.request(slot, "damage");
    },
    retainLogFor: (to, slotFrom) => retention.keepAbove(to, slotFrom - 1),
    offerSnapshot: (to) => {
      retention.snapshotOffered(to, store.head?.slot ?? 0);
      context.snapshotSender.offer(group, to);
    },
  });
}
