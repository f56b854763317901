import type { QuorateError } from "@quorate/base";
import type { Sender } from "@quorate/paxos";
import type { GroupReplica } from "../replica/group-replica.ts";
import { createSnapshotReceiver, type SnapshotReceiver } from "../transfer/receive.ts";
import { createSnapshotSender, type SnapshotSender } from "../transfer/send.ts";
import { findDamage } from "../store/damage.ts";
import type { Snapshots } from "../store/snapshots.ts";
import type { PeerMessage } from "../transport/transport.ts";
import type { HostOptions } from "./host-options.ts";
import { MissingSnapshots } from "./missing-snapshots.ts";

/** What snapshot transfers need from the host. */
export interface TransfersContext {
  readonly options: HostOptions;
  readonly snapshots: Snapshots;
  replica(group: number): GroupReplica | undefined;
  sender(): Sender;
  /** Returns the node that leads a group now, as far as known. */
  leaderOf(group: number): number | undefined;
  /**
   * Makes sure that the host soon runs a turn of `group`. At the end of that turn, the host sends
   * the messages that `transport.send` has queued.
   */
  wakeGroup(group: number): void;
}

/** The parts that send snapshots to peers and receive them. */
export interface SnapshotTransfers {
  readonly snapshotSender: SnapshotSender;
  readonly snapshotReceiver: SnapshotReceiver;
  readonly missingSnapshots: MissingSnapshots;
}

/** Creates the snapshot transfers for all groups of a node. */
export function createSnapshotTransfers(context: TransfersContext): SnapshotTransfers {
  const { options, snapshots, replica, sender, leaderOf, wakeGroup } = context;
  const { clock, transport, protocol, snapshotLimits: limits } = options;
  const send = (group: number, to: number, message: PeerMessage): void => {
    transport.send(group, sender(), [to], message);
    wakeGroup(group);
  };
  const onUnreadable = (group: number, slot: number, error: QuorateError): void => {
    const [snapshot, own] = [snapshots.newest(group), replica(group)];
    if (snapshot === null || (snapshot.head.slot !== slot && !snapshot.hasFile(findDamage(error)?.file))) return;
    if (own?.failure === null) own.store.reportDamage(snapshot, error);
    else snapshots.reportDamaged(snapshot.head, error);
  };
  const snapshotSender = createSnapshotSender({
    snapshots,
    clock,
    limits,
    send,
    queuedBytes: (node) => transport.queuedBytes(node),
    onUnreadable,
  });
  const snapshotReceiver = createSnapshotReceiver({
    snapshots,
    clock,
    limits,
    send,
    onReceived: (group, head) => {
      if (!missingSnapshots.complete(group)) replica(group)?.installSnapshot(head);
    },
  });
  const nowMs = (): number => clock.nowMs();
  const missingSnapshots = new MissingSnapshots({
    transport,
    retryMs: limits.retryMs,
    electionTimeoutMs: protocol.electionTimeoutMs,
    snapshotReceiver,
    nowMs,
    sender,
    leaderOf,
  });
  return { snapshotSender, snapshotReceiver, missingSnapshots };
}
