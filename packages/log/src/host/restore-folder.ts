import { QuorateError } from "@quorate/base";
import { type Image, splitImage } from "@quorate/machine";
import { ballotOf, type MembershipEpoch, type Members, counterOf } from "@quorate/paxos";
import type { Disk, Done } from "../disk/disk.ts";
import { encodeSnapshot } from "../format/encode-snapshot.ts";
import { writeSnapshotFile } from "../store/snapshot-file.ts";
import { snapshotPath } from "../format/snapshot-format.ts";
import { SnapshotReserve } from "../store/snapshot-reserve.ts";
import { WritePace } from "../store/write-pace.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { type Identity, writeIdentity } from "./identity.ts";

/** Options of {@link beginRestore}. */
export interface RestoreOptions {
  /** The disk of a folder that does not exist yet or is empty. */
  readonly disk: Disk;
  /**
   * The identity of the new folder's node. Its state must be `formed`, and its incarnation must be
   * new.
   */
  readonly identity: Identity;
  readonly chunkBytes: number;
}

/** A data folder that is being created. End it with `finish` or `cancel`. */
export interface RestoredFolder {
  /**
   * Writes the snapshot that a group starts with.
   *
   * @param head - the metadata of the snapshot. {@link restoredHead} creates it.
   */
  write(head: SnapshotHead, image: Image, done: Done): void;
  /** Writes the identity of the node, which completes the folder. */
  finish(done: Done): void;
  /** Leaves the folder unfinished. No node starts from it. */
  cancel(): void;
}

/**
 * Begins to create the data folder of a node that continues from snapshots. The identity is written
 * last. A node refuses a folder that has a snapshot but no identity, so it never starts from an
 * unfinished folder.
 *
 * Errors, also of the methods: `BAD_OPTION` for a folder that is not empty; `FOLDER_IN_USE`,
 * `NOT_WRITABLE`, `DISK_FULL`, `LOG_FAILED`.
 */
export function beginRestore({ disk, identity, chunkBytes }: RestoreOptions, done: Done<RestoredFolder>): void {
  disk.claim((claimError, release) => {
    if (claimError !== null) return done(claimError, undefined as never);
    const fail = (error: QuorateError): void => {
      release();
      done(error, undefined as never);
    };
    disk.list("", (listError, names) => {
      if (listError !== null) return fail(listError);
      const other = names.find((name) => !name.startsWith("LOCK_"));
      if (other !== undefined) return fail(createNotEmptyError(identity.node, other));
      done(null, {
        write: (head, image, written) => writeSnapshot({ disk, identity, chunkBytes }, head, image, written),
        finish: (finished) =>
          writeIdentity(disk, identity, (error) => {
            release();
            finished(error, undefined);
          }),
        cancel: release,
      });
    });
  });
}

/** An image with rows gets format 2, so that the node need not read them all when it starts. */
function writeSnapshot(
  { disk, identity, chunkBytes }: RestoreOptions,
  head: SnapshotHead,
  image: Image,
  done: Done,
): void {
  const [path, pace] = [snapshotPath(head.group, head.slot), new WritePace(chunkBytes)];
  const reserve = new SnapshotReserve(disk, chunkBytes);
  const { image: rest, tables } = splitImage(image);
  const rows = tables.length === 0 ? null : { tables, merged: [], previous: null };
  const writes = encodeSnapshot(identity.cluster, head, rest, rows, chunkBytes);
  const content = { group: head.group, writes, release: () => rest.release() };
  writeSnapshotFile(disk, path, content, pace, reserve, (error) => done(error, undefined));
}

/**
 * Returns the head of the snapshot with which a new group starts. The head contains the members of
 * the new group, as if the last slot of the snapshot had been a change to these members.
 *
 * The new group uses no ballot below the `floor` of this change (rule 12). The floor is above every
 * ballot in the old head. So no new entry has the same origin as the last entry in the snapshot,
 * and none can count as the successor of that entry (rule 9).
 */
export function restoredHead(head: SnapshotHead, members: Members, revision: number): SnapshotHead {
  const highestOldBallot = Math.max(head.orderState.origin, head.membership.floor);
  const membership: MembershipEpoch = { members, slot: head.slot, floor: ballotOf(counterOf(highestOldBallot) + 1, 1) };
  return { ...head, membership, orderState: { ...head.orderState, tookEffect: false }, revision };
}

function createNotEmptyError(node: number, name: string): QuorateError {
  return new QuorateError(
    "BAD_OPTION",
    `the folder of node ${node} is not empty, it holds ${name}: nothing is ever restored over a folder. Name another, or move this one aside`,
    { outcome: "not-applied", detail: { node, name } },
  );
}
