import { LogRetention } from "../replica/context/log-retention.ts";
import type { ReplicaContext, ReplicaSnapshots } from "../replica/context/replica-context.ts";
import { takeCheckpoint } from "../store/checkpoint.ts";
import type { GroupsContext } from "./groups-context.ts";
import type { ReplicaOptions } from "./host-options.ts";
import type { Identity } from "./identity.ts";
import { areMembersLost } from "./timeline.ts";

/** Returns what the replica of a group needs from its host. */
export function createReplicaContext(
  context: GroupsContext,
  replicaOptions: ReplicaOptions,
  { incarnation }: Identity,
  groupFields: Pick<ReplicaContext, "onRemoved" | "nextReadToken" | "checkpointQueue" | "auditBudget" | "mainMembers">,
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
  const { snapshots } = folder;
  const { wal } = folder.log;
  const log = wal.group(group);
  const retention = new LogRetention({
    log,
    limits,
    logBytes: () => wal.bytes,
    snapshotBytes: () => snapshots.fileBytes(group),
    totalSnapshotBytes: context.wholeSnapshotBytes,
    isDiskFull: () => wal.isDiskFull || context.space.isLogTooLong,
  });
  return {
    group,
    node: id,
    incarnation,
    clock,
    limits,
    callbacks,
    log,
    retention,
    snapshots: createReplicaSnapshots(context, group, retention),
    rowStore: context.rowStore,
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
    mayRegainVotes: options.mayRegainVotes,
    queuedBytes: (node) => transport.queuedBytes(node),
    isDiskFull: () => wal.isDiskFull,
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
    ...groupFields,
  };
}

function createReplicaSnapshots(
  { folder: { snapshots }, snapshotSender, snapshotReceiver }: GroupsContext,
  group: number,
  retention: LogRetention,
): ReplicaSnapshots {
  return {
    checkpoint: (head, image, done) =>
      takeCheckpoint({ snapshots, log: retention }, head, image, (error) => {
        // A stalled transfer must not keep the space that was reserved for this checkpoint. If
        // the disk was full, the replica will try again.
        if (snapshotReceiver.isReceiving(group)) done(error, undefined);
        else snapshotReceiver.abort(group, () => done(error, undefined));
      }),
    read: (groupId, push, done, omitsRows) => {
      const latest = snapshots.latest(groupId);
      const end: typeof done = (error, head) => {
        if (error?.code === "LOG_CORRUPT" && latest !== null) snapshots.reportDamaged(latest, error);
        done(error, head);
      };
      snapshots.read(groupId, push, end, omitsRows);
    },
    check: (groupId, done) => snapshots.check(groupId, done),
    reportDamaged: (head, error) => snapshots.reportDamaged(head, error),
    latest: (groupId) => snapshots.latest(groupId),
    bytes: (groupId) => snapshots.fileBytes(groupId),
    readPart: (groupId, slot, position, done) => snapshotSender.readPart(groupId, slot, position, done),
    retain: (groupId, slot) => snapshots.pin(groupId, slot, "backup")?.release ?? (() => undefined),
    offer: (groupId, to) => snapshotSender.offer(groupId, to),
    isReceiving: (groupId) => snapshotReceiver.isReceiving(groupId),
  };
}
