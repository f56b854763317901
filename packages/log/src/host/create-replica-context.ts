import { LogRetention } from "../replica/context/log-retention.ts";
import type { ReplicaContext } from "../replica/context/replica-context.ts";
import { isLasting, NO_SHORTAGE, type Shortage } from "../shortage.ts";
import type { Transport } from "../transport/transport.ts";
import type { GroupsContext } from "./groups-context.ts";
import type { ReplicaOptions } from "./host-options.ts";
import type { Identity } from "./identity.ts";
import { areMembersLost } from "./timeline.ts";

/** Returns what the replica of a group needs from its host. */
export function createReplicaContext(
  context: GroupsContext,
  replicaOptions: ReplicaOptions,
  { incarnation }: Identity,
  groupFields: Pick<
    ReplicaContext,
    "store" | "onRemoved" | "nextReadToken" | "checkpointQueue" | "auditBudget" | "mainMembers"
  >,
  otherMembers: () => readonly number[],
): ReplicaContext {
  const {
    group,
    observer,
    upgradesAutomatically = true,
    skippedSteps = [],
    isTrusted = false,
    onProblem,
    onMarkRequested,
  } = replicaOptions;
  const { options, callbacks, folder, sender, isLeaseValid, wakeGroup } = context;
  const { directory, heardNodes, idleTimes } = context;
  const { id, clock, limits, transport, protocol } = options;
  const { wal } = folder.log;
  const log = wal.group(group);
  return {
    group,
    node: id,
    incarnation,
    clock,
    limits,
    callbacks,
    readTurns: context.readTurns,
    log,
    retention: createRetention(context, log, groupFields.store, otherMembers),
    snapshotSender: context.snapshotSender,
    snapshotReceiver: context.snapshotReceiver,
    pressure: context.pressure,
    memoryShortage: () => findMemoryShortage(options),
    rulings: folder.rulings,
    applied: folder.applied,
    skippedSteps,
    isTrusted,
    timelineNumber: () => context.timeline().number,
    areMembersLost: (members) => areMembersLost(context.timeline(), members),
    report: (error) => callbacks.add(() => onProblem?.(error), null, undefined),
    onMarkRequested: () => callbacks.add(() => onMarkRequested?.(), null, undefined),
    messageEntriesMax: protocol.limits.messageEntriesMax,
    send: (from, to, message) => transport.send(group, from, to, message),
    sender,
    isStopping: () => options.isStopping?.() === true,
    queuedBytes: (node) => transport.queuedBytes(node),
    diskShortage: () => context.space.shortage,
    isLogNearlyFull: () => wal.isNearlyFull,
    hasWriteBacklog: () => wal.hasWriteBacklog,
    directory,
    heardNodes,
    idleTimes,
    isLeaseValid,
    wake: () => wakeGroup(group),
    wakeForSlot: () => context.wakeForSlot(group),
    joinWave: () => context.waves.add(group),
    upgradesAutomatically,
    observer: observer ?? null,
    sharedEntryBytesMax: findSharedEntryBytesMax(transport, observer),
    ...groupFields,
  };
}

/** The shortage of a node whose memory is full, by the answer of `HostOptions.memoryShortage`. */
const FULL_MEMORY = {
  none: { level: "full", isPassing: false },
  severe: { level: "strained", isPassing: false },
  critical: { level: "overdrawn", isPassing: false },
} as const;

function findMemoryShortage({ isMemoryFull, memoryShortage }: GroupsContext["options"]): Shortage {
  return isMemoryFull?.() === true ? FULL_MEMORY[memoryShortage?.() ?? "severe"] : NO_SHORTAGE;
}

function createRetention(
  context: GroupsContext,
  log: ReplicaContext["log"],
  store: ReplicaContext["store"],
  otherMembers: () => readonly number[],
): LogRetention {
  const { limits } = context.options;
  const { wal } = context.folder.log;
  return new LogRetention({
    log,
    limits,
    logBytes: () => wal.bytes,
    store,
    totalSnapshotBytes: context.wholeSnapshotBytes,
    isDiskFull: () => wal.isDiskFull || context.space.isFull || context.space.account.bytesToRegain > 0,
    hasLastingShortage: (peer) => isLasting(context.space.shortage) || isLasting(context.directory.diskOf(peer)),
    awaitedMembers: () => (context.pressure().mayHoldEntries && !wal.hasDamagedSegment ? otherMembers() : []),
  });
}

function findSharedEntryBytesMax(transport: Transport, observer: ReplicaOptions["observer"]): number {
  if (transport.copiesBytes !== true) return Infinity;
  return observer === undefined ? 0 : (observer.keptEntryBytesMax ?? Infinity);
}
