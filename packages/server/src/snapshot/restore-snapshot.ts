import { join } from "node:path";

import { chooseFirstMembers } from "@quorate/catalog";
import {
  beginRestore,
  type FormedMember,
  type Identity,
  restoredHead,
  type RestoredFolder,
  SNAPSHOT_DEFAULTS,
  type SnapshotHead,
} from "@quorate/log";
import { createNodeDisk } from "@quorate/log/node";
import { argument, type Image, QuorateError, raiseRevision } from "@quorate/machine";
import { MAJORITY, NODE_MAX } from "@quorate/paxos";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";

import { RESTORE_SNAPSHOT_ARGUMENTS } from "../arguments.ts";
import { randomSeed } from "../random-seed.ts";
import { type SavedCluster, toSavedCluster } from "./saved-cluster.ts";
import { readRestoreTime, restoredRevision } from "./restored-revision.ts";
import { promiseOf, readSavedFile } from "./saved-file.ts";
import type { RestoreSnapshotOptions } from "./snapshot-options.ts";

/** The data folder of one node in a restored cluster. */
export interface RestoredNode {
  readonly node: number;
  readonly incarnation: number;
  readonly folder: string;
}

/** A cluster that was created from a saved snapshot. */
export interface RestoredCluster extends SavedCluster {
  readonly cluster: string;
  /**
   * Revision from which the main group of the new cluster continues. It depends on the clock of this
   * machine, see `restoredRevision`.
   */
  readonly revision: number;
  readonly nodes: readonly RestoredNode[];
}

/**
 * Creates the data folders of a new cluster whose initial state is a saved snapshot. Start its
 * nodes as usual afterwards. All of them vote in the main group, and three of them in each keyed
 * group.
 *
 * Each node gets a new incarnation, a number that identifies its disk. So no message or vote of an
 * old node can count for a new one (rule 14 in `docs/protocol-paxos.md`). The whole file is checked
 * before anything is written.
 *
 * @throws QuorateError `BAD_OPTION` for a folder that is not empty, for invalid ids or names, and
 * for the name of the old cluster if `replace` is not set, and for a clock that is obviously wrong;
 * `LOG_CORRUPT` if the file is damaged;
 * `LOG_NEWER`, `NOT_WRITABLE`, `DISK_FULL` or `LOG_FAILED`. After an error, unfinished folders may
 * remain. Nodes refuse to start from them.
 */
export async function restoreSnapshot(options: RestoreSnapshotOptions): Promise<RestoredCluster> {
  argument.checkArguments("restoreSnapshot", RESTORE_SNAPSHOT_ARGUMENTS, [options]);
  const { file, data, nodes } = options;
  const saved = toSavedCluster(await readSavedFile(file));
  const cluster = options.cluster ?? saved.note.cluster;
  checkOptions(options, cluster, saved.note.cluster);
  const nowMs = readRestoreTime();
  const members = [...nodes].sort((one, other) => one - other).map((node) => ({ node, incarnation: randomSeed() }));
  const createdNodes = members.map((member) => ({ ...member, folder: join(data, String(member.node)) }));
  const keyedGroups = chooseFirstMembers(
    members.map((member) => ({ ...member, zone: "" })),
    saved.keyedGroups.length,
  );
  const folders = new Map<number, RestoredFolder>();
  try {
    for (const { node, incarnation, folder } of createdNodes) {
      const identity: Identity = { cluster, node, incarnation, state: "formed", members };
      const { chunkBytes } = SNAPSHOT_DEFAULTS;
      const restoredFolder = await promiseOf<RestoredFolder>((done) =>
        beginRestore({ disk: createNodeDisk(folder), identity, chunkBytes }, done),
      );
      folders.set(node, restoredFolder);
    }
    // Only one group is in memory at a time.
    await readSavedFile(file, ({ head }, chunks) => {
      const voters = head.group === MAIN_GROUP ? members : keyedGroups[head.group - FIRST_KEYED_GROUP]!.firstMembers;
      return writeSnapshot(folders, voters, head, chunks, restoredRevision(head.revision, nowMs));
    });
    for (const [node, folder] of folders) {
      folders.delete(node);
      await promiseOf((done) => folder.finish(done));
    }
  } finally {
    for (const folder of folders.values()) folder.cancel();
  }
  return { ...saved, cluster, revision: restoredRevision(saved.head.revision, nowMs), nodes: createdNodes };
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

function checkOptions({ nodes, replace = false }: RestoreSnapshotOptions, cluster: string, oldName: string): void {
  const optionError = (why: string): QuorateError =>
    new QuorateError("BAD_OPTION", "not-applied", `the snapshot was not restored: ${why}`, { cluster });
  const invalidNode = nodes.find((node) => !Number.isInteger(node) || node < 1 || node > NODE_MAX);
  if (invalidNode !== undefined) throw optionError(`node ids must be from 1 to ${NODE_MAX}, not ${invalidNode}`);
  if (nodes.length === 0 || new Set(nodes).size !== nodes.length)
    throw optionError("the list of nodes must have at least one id, and each id only once");
  if (cluster.length < 1 || cluster.length > 64)
    throw optionError("the name of the cluster must have 1 to 64 characters");
  if (cluster === oldName && !replace) {
    throw optionError(
      `the snapshot is from a cluster named "${cluster}", and clients could not tell two clusters with this name apart. Choose another name (--cluster). ` +
        `If the old cluster is lost for good and none of its nodes will ever run again, replace it with --unsafe-replace`,
    );
  }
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
