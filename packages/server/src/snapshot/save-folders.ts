import { join } from "node:path";

import { argument, QuorateError } from "@quorate/base";
import { promiseOf } from "@quorate/cluster";
import {
  type AsideCopy,
  FIRST_TIMELINE,
  isSameTimeline,
  listAsideCopies,
  openSalvage,
  type SalvagedFolder,
} from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { MAIN_GROUP } from "@quorate/ranges";

import { SAVE_FOLDERS_ARGUMENTS } from "../arguments.ts";
import { machinesOfNode } from "../node-machines.ts";
import { planSalvage } from "./salvage-cluster.ts";
import { writeSavedFile } from "./saved-file.ts";
import { type SavedCluster, toSavedCluster } from "./saved-cluster.ts";
import type { SaveFoldersOptions } from "./snapshot-options.ts";

/** The content of a file that was saved from data folders. */
export interface SavedFolders extends SavedCluster {
  /**
   * The groups whose last acknowledged changes may be missing, because the folders do not have all
   * votes of a majority of their voters.
   */
  readonly incompleteGroups: readonly number[];
  /**
   * The keyed groups without intact data in the folders. If a cluster is restored from the file,
   * these groups have no keys.
   */
  readonly missingGroups: readonly number[];
  /** Describes the steps that were left out because they failed, for example for lack of stack. */
  readonly failedSteps: readonly string[];
  /** Describes the rows and entries that were lost to damage. Absent if there are none. */
  readonly damage?: readonly string[];
  /** The places of flipped bits that were corrected by their checksums. Absent if there are none. */
  readonly corrections?: readonly string[];
  /** Set if a failover has left the folders behind. The file then lacks all later writes, in every group. */
  readonly isSuperseded?: true;
  /** If groups are incomplete or missing: the data that the nodes have set aside to rejoin. Absent if there is none. */
  readonly olderCopies?: readonly string[];
}

/**
 * Saves the state in the data folders of stopped nodes, for recovery after a quorum was lost
 * permanently.
 *
 * For each group, the file has what a new leader would find in these folders: the newest snapshot,
 * and every later entry that one of the nodes accepted. If a majority of the group's voters is among
 * these nodes, and their data is intact, this includes everything that was acknowledged, unless
 * another site has taken over since.
 *
 * @throws QuorateError `BAD_OPTION` if the folders belong to different clusters or timelines, or if none of them
 * has intact data of the main group; `FOLDER_IN_USE`, `LOG_CORRUPT`, `LOG_NEWER`, `LOG_FAILED`,
 * `UNKNOWN_MACHINE`, `NOT_WRITABLE`, `DISK_FULL`.
 * @example
 * ```ts
 * import { saveFolders } from "quorate";
 *
 * await saveFolders({ data: ["node-1", "node-2"], file: "last.snap" });
 * ```
 */
export async function saveFolders(options: SaveFoldersOptions): Promise<SavedFolders> {
  argument.checkArguments("saveFolders", SAVE_FOLDERS_ARGUMENTS, arguments);
  const { data, file, skippedSteps = [] } = options;
  const machines = machinesOfNode(options);
  const damage: string[] = [];
  const corrections: string[] = [];
  const folders = await openFolders(data);
  const plan = await planSalvage(folders, {
    machines,
    skippedSteps,
    savedAt: new Date().toISOString(),
    onDamage: (what) => damage.push(what),
    onCorrection: (where) => corrections.push(where),
  });
  if (plan === null) throw createMissingMainGroupError(data, await findOlderCopies(data));
  const { snapshots, ...findings } = plan;
  const saved = toSavedCluster(await writeSavedFile(file, snapshots));
  const isWhole = findings.incompleteGroups.length === 0 && findings.missingGroups.length === 0;
  const olderCopies = isWhole ? [] : await findOlderCopies(data);
  return {
    ...saved,
    ...findings,
    ...(damage.length > 0 ? { damage } : {}),
    ...(corrections.length > 0 ? { corrections } : {}),
    ...(folders.some(({ identity }) => identity.state === "superseded") ? { isSuperseded: true } : {}),
    ...(olderCopies.length > 0 ? { olderCopies } : {}),
  };
}

async function findOlderCopies(paths: readonly string[]): Promise<readonly string[]> {
  const found: string[] = [];
  for (const path of paths) {
    const copies = await promiseOf<readonly AsideCopy[]>((done) => listAsideCopies(createReadOnlyNodeDisk(path), done));
    found.push(...copies.map(({ folder }) => join(path, folder.slice(0, -1))));
  }
  return found;
}

/** Opens the folders, and checks that they belong to the same cluster. */
async function openFolders(paths: readonly string[]): Promise<readonly SalvagedFolder[]> {
  const folders: SalvagedFolder[] = [];
  for (const path of paths) {
    const folder = await openFolder(path);
    const [first = folder] = folders;
    // A restored cluster may have the name of the old one, but its logs have other entries.
    if (!belongToSameCluster(first, folder)) {
      const why = `${paths[0]} and ${path} belong to different clusters: only use the folders of one cluster`;
      throw new QuorateError("BAD_OPTION", `nothing was saved: ${why}`, {
        outcome: "not-applied",
        detail: { data: path },
      });
    }
    if (!isSameTimeline(first.identity.timeline ?? FIRST_TIMELINE, folder.identity.timeline ?? FIRST_TIMELINE)) {
      const why = `${paths[0]} and ${path} are in different timelines: only use the folders of one side of a failover`;
      throw new QuorateError("BAD_OPTION", `nothing was saved: ${why}`, {
        outcome: "not-applied",
        detail: { data: path },
      });
    }
    folders.push(folder);
  }
  return folders;
}

async function openFolder(path: string): Promise<SalvagedFolder> {
  const disk = createReadOnlyNodeDisk(path);
  try {
    await promiseOf<() => void>((done) => disk.claim(done));
    return await promiseOf<SalvagedFolder>((done) => openSalvage(disk, done));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const message = `the data folder ${path} cannot be saved: ${error.message}`;
    throw new QuorateError(error.code, message, {
      outcome: error.outcome,
      detail: { ...error.detail, data: path },
      cause: error,
    });
  }
}

function belongToSameCluster({ identity: one }: SalvagedFolder, { identity: other }: SalvagedFolder): boolean {
  return (
    one.cluster === other.cluster &&
    one.members.length === other.members.length &&
    one.members.every(({ incarnation }, index) => incarnation === other.members[index]!.incarnation)
  );
}

function createMissingMainGroupError(data: readonly string[], olderCopies: readonly string[]): QuorateError {
  const older =
    olderCopies.length === 0 ? "" : `The data from before a failover can be saved from ${olderCopies.join(", ")}. `;
  const message =
    `nothing was saved: ${data.join(", ")} ${data.length === 1 ? "has" : "have"} no intact data of group ${MAIN_GROUP}, the main group. ` +
    `Add the data folder of a node that was a voter of this group. ${older}To look for damage, run: quorate log verify FOLDER`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { data: data.join(", ") } });
}
