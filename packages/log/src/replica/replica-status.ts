import type { QuorateError } from "@quorate/base";
import type { Engine } from "@quorate/paxos";
import type { ReplicaState, ReplicaStatus } from "./replica.ts";
import type { ReplicaContext } from "./context/replica-context.ts";
import type { ReplicaParts } from "./replica-parts.ts";

/** Returns the state of a replica. `error`: why it stopped; null while it runs. */
export function replicaState(
  context: ReplicaContext,
  engine: Engine,
  parts: ReplicaParts,
  error: QuorateError | null,
): ReplicaState {
  const { view, batcher, applier, checkpoints, watches, upgrades } = parts;
  const { composite, appliedTo } = applier;
  const nowMs = context.clock.nowMs();
  return {
    group: context.group,
    role: roleOf(context, parts),
    leader: view.leader,
    ballot: view.promised,
    openBallot: batcher.openBallot,
    chosenTo: view.chosenTo,
    durableTo: engine.durableTo,
    undecidedBatchSlot: engine.undecidedBatchSlot ?? 0,
    missingTo: engine.missingTo ?? 0,
    appliedTo,
    revision: composite.revision,
    logTimeMs: composite.logTimeMs,
    digest: applier.digest,
    membership: view.membership,
    membershipMs: nowMs - view.membershipSinceMs,
    leadingMs: view.leader === context.node ? nowMs - view.leaderSinceMs : 0,
    voterLag: batcher.openBallot === 0 ? 0 : engine.voterLag,
    standby: error === null ? engine.standby : null,
    commandsApplied: applier.commandsApplied,
    slotFirst: context.log.slotFirst,
    checkpointTo: checkpoints.savedTo,
    snapshotBytes: context.store.bytes,
    waiting: batcher.waitingCount,
    waitingBytes: batcher.waitingBytes,
    queueMs: batcher.gate.delayMs,
    undecided: batcher.undecidedCount,
    watchers: watches.count,
    machines: composite.machines,
    versions: composite.versions,
    upgrade: upgrades.findPendingUpgrade(),
    damage: view.damage,
    checkpointError: checkpoints.error,
    halt: parts.repair.halt,
    stops: composite.stops?.list() ?? [],
    keeper: composite.stops?.keeper ?? null,
    isInDoubt: parts.doubts.isInDoubt,
    error,
  };
}

/** Returns the counters of a replica since it started, by name. */
export function replicaCounters({ retention }: ReplicaContext, parts: ReplicaParts): ReplicaStatus["counters"] {
  const { counters, batcher, applier, dispatcher, entrySupplier, reads, requests, digests } = parts;
  return {
    ...counters.all(),
    batches: batcher.commandBatchCount,
    "clock-steps": batcher.clockSteps,
    "void-batches": applier.voidBatches,
    "messages-sent": dispatcher.messagesSent,
    "records-appended": dispatcher.recordsAppended,
    "entries-supplied": entrySupplier.entriesSupplied,
    "snapshots-offered": entrySupplier.snapshotsOffered,
    "holds-given-up": retention.earlyTrimCount,
    "leases-lost": reads.leasesLost,
    "reads-waiting": reads.count,
    "requests-open": requests.count,
    "digests-differing": digests.differingPeerCount,
  };
}

export function roleOf({ node, incarnation }: ReplicaContext, { view, admission }: ReplicaParts): ReplicaState["role"] {
  const { voters, nonVoters } = view.membership.members;
  const isSelf = (member: { readonly node: number; readonly incarnation: number }): boolean =>
    member.node === node && member.incarnation === incarnation;
  if (voters.some(isSelf)) return admission.leadsOrWasElected ? "leader" : "follower";
  return nonVoters.some(isSelf) ? "non-voter" : "removed";
}
