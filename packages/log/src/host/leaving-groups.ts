import type { QuorateError } from "@quorate/base";
import type { DurableState } from "@quorate/paxos";
import type { GroupReplica } from "../replica/group-replica.ts";
import type { SnapshotReceiver } from "../transfer/receive.ts";
import type { OpenedFolder } from "./data-folder.ts";

/** What {@link LeavingGroups} needs from the host. */
export interface LeavingContext {
  readonly folder: OpenedFolder;
  readonly snapshotReceiver: SnapshotReceiver;
  /** Whether the host has failed or was closed. */
  isEnded(): boolean;
  /** Stops the node. */
  fail(error: QuorateError): void;
}

/**
 * Deletes the data of replicas that were removed from their groups.
 *
 * The log keeps the promised ballot and the last membership forever. Without them, the replica
 * could break its promise if it became a member again. First the log records that the replica has
 * left. After that, the snapshots are deleted. If the process ends in between, the next one deletes
 * them (`DataFolder`).
 */
export class LeavingGroups {
  readonly #context: LeavingContext;
  readonly #groups = new Set<number>();
  /** The groups with a snapshot file that is being written or deleted. */
  readonly #groupsWithFiles = new Set<number>();
  #onClosed: () => void = () => undefined;

  constructor(context: LeavingContext) {
    this.#context = context;
  }

  /** Whether the data of this group is being deleted. */
  has(group: number): boolean {
    return this.#groups.has(group);
  }

  /**
   * Deletes the data of a replica that has ended. `onLeft` gets the state from which the replica
   * may start again. It is not called if the host ends meanwhile.
   */
  leave(group: number, replica: GroupReplica, onLeft: (state: DurableState) => void): void {
    const { folder, snapshotReceiver, isEnded } = this.#context;
    const { chosenTo, membership } = replica.state();
    this.#groups.add(group);
    this.#groupsWithFiles.add(group);
    replica.abortCheckpoint(() => {
      snapshotReceiver.abort(group, () => {
        this.#releaseFiles(group);
        if (isEnded()) return;
        folder.log.wal.group(group).leave(chosenTo, membership, (state) => {
          if (!isEnded()) this.#deleteSnapshots(group, () => onLeft(state));
        });
      });
    });
  }

  /** Calls `done` once no snapshot file is being written or deleted. The host must have ended. */
  close(done: () => void): void {
    if (this.#groupsWithFiles.size === 0) done();
    else this.#onClosed = done;
  }

  #deleteSnapshots(group: number, done: () => void): void {
    const { folder, isEnded, fail } = this.#context;
    this.#groupsWithFiles.add(group);
    folder.snapshots.remove(group, (error) => {
      this.#groups.delete(group);
      this.#releaseFiles(group);
      if (isEnded()) return;
      if (error === null) done();
      else fail(error);
    });
  }

  #releaseFiles(group: number): void {
    this.#groupsWithFiles.delete(group);
    if (this.#groupsWithFiles.size > 0) return;
    const onClosed = this.#onClosed;
    this.#onClosed = () => undefined;
    onClosed();
  }
}
