import { catalogMachine, type CatalogState, chooseFirstMembers, restoredCatalog } from "@quorate/catalog";
import { promiseOf } from "@quorate/cluster";
import {
  beginRestore,
  type Disk,
  type FormedMember,
  type Identity,
  type RestoredFolder,
  restoredHead,
  SNAPSHOT_DEFAULTS,
  type SnapshotHead,
} from "@quorate/log";
import { changeReducerState, type Image, lostImage, machinesInImage, raiseRevision } from "@quorate/machine";
import { MAJORITY } from "@quorate/paxos";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { emptyHead } from "./empty-group.ts";
import { restoredRevision } from "./restored-revision.ts";
import { toSavedCluster } from "./saved-cluster.ts";
import type { OnSnapshot, SavedGroup } from "./saved-snapshots.ts";

/** Options of {@link restoreFolders}. */
export interface RestoreFoldersOptions {
  readonly cluster: string;
  /** The nodes of the new cluster with their new incarnations, ascending by node. */
  readonly members: readonly FormedMember[];
  /** The number of keyed groups in the saved file, with the missing ones. */
  readonly groupCount: number;
  /** The present time in milliseconds since 1970. */
  readonly nowMs: number;
  readonly diskOf: (node: number) => Disk;
  /** Reads the saved file. */
  readonly read: (onSnapshot: OnSnapshot) => Promise<readonly SavedGroup[]>;
}

/** Writes the data folders of a new cluster from a saved file (see `restoreSnapshot`). */
export async function restoreFolders({
  cluster,
  members,
  groupCount,
  nowMs,
  diskOf,
  read,
}: RestoreFoldersOptions): Promise<void> {
  const keyedGroups = chooseFirstMembers(
    members.map((member) => ({ ...member, zone: "" })),
    groupCount,
  );
  const folders = new Map<number, RestoredFolder>();
  try {
    for (const { node, incarnation } of members) {
      const identity: Identity = { cluster, node, incarnation, state: "formed", members };
      const { chunkBytes } = SNAPSHOT_DEFAULTS;
      const restoredFolder = await promiseOf<RestoredFolder>((done) =>
        beginRestore({ disk: diskOf(node), identity, chunkBytes }, done),
      );
      folders.set(node, restoredFolder);
    }
    const write = (head: SnapshotHead, chunks: readonly Uint8Array[]): Promise<void> => {
      const voters = head.group === MAIN_GROUP ? members : keyedGroups[head.group - FIRST_KEYED_GROUP]!.firstMembers;
      return writeSnapshot(folders, voters, head, chunks, restoredRevision(head.revision, nowMs));
    };
    let writeMissing: (group: number) => Promise<void>;
    // Only one group is in memory at a time.
    const groups = await read(({ head }, chunks) => {
      if (head.group !== MAIN_GROUP) return write(head, chunks);
      // Before version 2 of the catalog, there are neither moves nor transactions, nor anybody to repair them.
      const needsRepair = (new Map(machinesInImage(chunks)).get(catalogMachine.name) ?? 0) >= 2;
      const lost = [lostImage(chunks, needsRepair)];
      writeMissing = (group) => write(emptyHead(group, head.membership, { revision: head.revision, digest: 0 }), lost);
      const forget = (catalog: CatalogState): CatalogState => restoredCatalog(catalog, members);
      return write(head, changeReducerState(chunks, catalogMachine.name, forget));
    });
    for (const { group } of toSavedCluster(groups).missing) await writeMissing!(group);
    for (const [node, folder] of folders) {
      folders.delete(node);
      await promiseOf((done) => folder.finish(done));
    }
  } finally {
    for (const folder of folders.values()) folder.cancel();
  }
}

/**
 * Writes the snapshot of one group to the folders of its voters.
 *
 * @param folders - the new folders by node.
 * @param revision - revision from which the group continues.
 */
async function writeSnapshot(
  folders: ReadonlyMap<number, RestoredFolder>,
  voters: readonly FormedMember[],
  head: SnapshotHead,
  savedChunks: readonly Uint8Array[],
  revision: number,
): Promise<void> {
  const chunks = raiseRevision(savedChunks, revision);
  const { leaseMs } = head.membership.members;
  const members = { voters: voters.map((voter) => ({ ...voter, zone: 0 })), nonVoters: [], quorum: MAJORITY, leaseMs };
  const newHead = restoredHead(head, members, revision);
  for (const { node } of voters) await promiseOf((done) => folders.get(node)!.write(newHead, imageOf(chunks), done));
}

/**
 * Returns an image (the saved state) whose chunks are already in memory. Its `next` returns these
 * chunks unchanged, and ignores the requested size.
 */
function imageOf(chunks: readonly Uint8Array[]): Image {
  let next = 0;
  return {
    next: () => chunks[next++] ?? null,
    release: () => undefined,
  };
}
