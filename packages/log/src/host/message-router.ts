import type { Sender } from "@quorate/paxos";
import type { Counters } from "../replica/context/counters.ts";
import type { PeerDirectory } from "../replica/context/peer-directory.ts";
import type { OldCopy, PeerMessage } from "../transport/transport.ts";
import type { ClusterFormation } from "./cluster-formation.ts";
import type { OpenedFolder } from "./data-folder.ts";
import type { Groups } from "./groups.ts";
import type { HostOptions } from "./host-options.ts";
import type { IdleTimes } from "./idle-times.ts";
import type { NodeWatch } from "./node-watch.ts";
import type { SnapshotTransfers } from "./snapshot-transfers.ts";
import type { TimelineFence } from "./timeline-fence.ts";
import { UnknownGroups } from "./unknown-groups.ts";

/** A message for one group. */
type GroupMessage = Exclude<
  PeerMessage,
  { kind: "old-copy" | "relay" | "forming" | "announcement" | "node-heartbeat" | "idle-times" }
>;

/** What `MessageRouter` needs from the host. */
export interface RouterContext extends SnapshotTransfers {
  readonly folder: OpenedFolder;
  readonly formation: ClusterFormation;
  readonly fence: TimelineFence;
  readonly groups: Groups;
  readonly idleTimes: IdleTimes;
  readonly nodeWatch: NodeWatch;
  readonly directory: PeerDirectory;
  readonly counters: Counters;
  readonly options: Pick<HostOptions, "id" | "clock" | "isStopping" | "onRelay" | "onUnknownGroup">;
  /** Whether the program has opened the group on this node. Its replica may not run yet. */
  isWanted(group: number): boolean;
  receiveOldCopy(message: OldCopy): void;
  /**
   * Makes sure that the host soon runs a turn of `group`. `wakeAll` does the same for all groups.
   */
  wakeGroup(group: number): void;
  wakeAll(): void;
  wakeForSlot(group: number): void;
}

/** Passes each message from a peer to the part of the host that handles it. */
export class MessageRouter {
  readonly #context: RouterContext;
  readonly #unknownGroups: UnknownGroups;

  constructor(context: RouterContext) {
    const { options } = context;
    this.#context = context;
    this.#unknownGroups = new UnknownGroups(options.clock, (group, from) => options.onUnknownGroup?.(group, from));
  }

  /** @param group - 0 for messages that concern the whole node. */
  receive(from: Sender, group: number, message: PeerMessage): void {
    const { formation, options, directory, nodeWatch, receiveOldCopy, wakeGroup, wakeAll } = this.#context;
    const { fence } = this.#context;
    if (!fence.isIdle && !fence.admits(from, group, message)) return this.#context.counters.add("other-timeline");
    switch (message.kind) {
      case "old-copy":
        return receiveOldCopy(message);
      case "relay":
        return options.onRelay?.(from, message);
      case "forming":
        formation.receive(from.node, message);
        return wakeAll();
      case "announcement":
        directory.receive(from, message);
        fence.hear(from, message);
        return wakeAll();
      case "node-heartbeat":
        return nodeWatch.receive(from, message);
      case "idle-times":
        return this.#context.idleTimes.add(message.times);
      case "accept":
      case "accepted":
        if (this.#receiveForGroup(from, group, message)) this.#context.wakeForSlot(group);
        return;
      default:
        if (this.#receiveForGroup(from, group, message)) wakeGroup(group);
    }
  }

  /** Returns whether the message may cause work in the next turn. */
  #receiveForGroup(from: Sender, group: number, message: GroupMessage): boolean {
    const { options, folder, groups, snapshotSender, snapshotReceiver } = this.#context;
    const replica = groups.replicas.get(group);
    if (replica === undefined) return this.#receiveWithoutReplica(from, group, message);
    switch (message.kind) {
      case "snapshot-chunk":
        if (replica.hearSnapshot(message.bytesTotal))
          snapshotReceiver.receiveChunk(group, from.node, message, replica.appliedTo);
        break;
      case "snapshot-wanted":
        if (replica.isBroken) break;
        if (message.slot > (folder.snapshots.latest(group)?.slot ?? 0)) replica.requestCheckpoint(message.slot, "peer");
        replica.keepLogAbove(from.node, message.slot);
        snapshotSender.sendRequestedChunk(group, from.node, message);
        break;
      case "resign":
        // If all nodes stop, only the successor might learn its first entry. The others would then need its snapshot.
        if (message.successor === options.id && options.isStopping?.() === true) return false;
        replica.receive(from, message);
        break;
      case "digest":
        replica.receiveDigest(from, message);
        break;
      case "opinion-wanted":
      case "opinion":
        replica.receiveReviewMessage(from, message);
        break;
      case "progress":
      case "audit":
      case "standing":
      case "details-wanted":
      case "details":
      case "bytes-wanted":
      case "lent-bytes":
        replica.receiveFaultMessage(from, message);
        break;
      default:
        replica.receive(from, message);
    }
    return true;
  }

  /** The same as `#receiveForGroup`, for a group that has no running replica on this node. */
  #receiveWithoutReplica(from: Sender, group: number, message: GroupMessage): boolean {
    const { missingSnapshots, counters, isWanted } = this.#context;
    if (message.kind === "snapshot-chunk" && missingSnapshots.receive(group, from.node, message)) return true;
    const isMember = this.#showsMembership(group, message);
    if (isMember && missingSnapshots.heard(group, from.node)) return true;
    counters.add("group-not-open");
    if (isMember && !isWanted(group)) this.#unknownGroups.heard(group, from.node);
    return false;
  }

  /**
   * Whether a message shows that this node is a member of the group now. If so, its replica starts,
   * and copies the group.
   *
   * A node that was down for a long time still sends messages to members that have left since. They
   * differ from the messages of present members in two ways:
   *
   * - If a replica has left and is a member again, the present members know more chosen slots than
   *   the replica did when it left.
   * - A leader sends heartbeats to all members. So while the group has a leader, the message of a
   *   candidate shows nothing.
   */
  #showsMembership(group: number, message: GroupMessage): boolean {
    const { groups, nodeWatch } = this.#context;
    const isCandidate = message.kind === "pre-vote" || message.kind === "prepare";
    if (!isCandidate && message.kind !== "heartbeat") return false;
    if (message.chosenTo <= groups.findLeftAt(group)) return false;
    return !isCandidate || nodeWatch.leaderOf(group) === undefined;
  }
}
