import type { QuorateError } from "@quorate/base";
import type { Sender } from "@quorate/paxos";
import type { CallbackQueue } from "../replica/context/callback-queue.ts";
import type { HeardNodes } from "../replica/context/heard-nodes.ts";
import type { KnownIdleTimes } from "../replica/context/log-clock.ts";
import type { PeerDirectory } from "../replica/context/peer-directory.ts";
import type { ReadTurns } from "../replica/context/read-turns.ts";
import type { Pressure } from "../replica/context/replica-context.ts";
import type { NodeStore } from "../store/group-store.ts";
import type { LeadershipNotice } from "../transport/transport.ts";
import type { OpenedFolder } from "./data-folder.ts";
import type { DiskSpace } from "./upkeep/disk-space.ts";
import type { HostOptions } from "./host-options.ts";
import type { SnapshotTransfers } from "./snapshot-transfers.ts";
import type { Timeline } from "./timeline.ts";
import type { Waves } from "./waves.ts";

/** What the groups of a node need from its host. */
export interface GroupsContext extends SnapshotTransfers {
  readonly options: HostOptions;
  readonly life: number;
  readonly callbacks: CallbackQueue;
  readonly folder: OpenedFolder;
  readonly directory: PeerDirectory;
  readonly heardNodes: HeardNodes;
  readonly idleTimes: KnownIdleTimes;
  sender(): Sender;
  timeline(): Timeline;
  isLeaseValid(validUntilMs: number): boolean;
  /** Makes sure that the host soon runs a turn of `group`. */
  wakeGroup(group: number): void;
  /** See `TurnSchedule.wakeForSlot`. */
  wakeForSlot(group: number): void;
  readonly waves: Waves;
  readonly readTurns: ReadTurns;
  readonly space: DiskSpace;
  readonly nodeStore: NodeStore;
  pressure(): Pressure;
  /** The size of the snapshots that a checkpoint of each group would write again. */
  wholeSnapshotBytes(): number;
  /** Why no group can be opened any more; `null` while the host runs. */
  stopError(): QuorateError | null;
  /** Called when a replica has started. */
  onStarted(): void;
  /**
   * Called when this node no longer takes part in a group. `notice` says that the replica does not
   * lead the group; `null` if the replica had not started.
   */
  onLeft(group: number, notice: LeadershipNotice | null): void;
  /** Stops the node. */
  fail(error: QuorateError): void;
}
