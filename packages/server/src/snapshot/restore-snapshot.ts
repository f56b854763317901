import { join } from "node:path";

import { argument, QuorateError } from "@quorate/base";
import { isBuiltInMachine } from "@quorate/cluster";
import type { Disk } from "@quorate/log";
import { createNodeDisk } from "@quorate/log/node";
import { machinesInImage } from "@quorate/machine";
import { NODE_MAX } from "@quorate/paxos";
import { showNote } from "@quorate/placement";

import { RESTORE_SNAPSHOT_ARGUMENTS } from "../arguments.ts";
import { randomSeed } from "../random-seed.ts";
import { type SavedCluster, toSavedCluster } from "./saved-cluster.ts";
import { readRestoreTime, restoredRevision } from "./restored-revision.ts";
import { restoreFolders } from "./restore-folders.ts";
import { readSavedFile } from "./saved-file.ts";
import type { OnSnapshot, SavedGroup } from "./saved-snapshots.ts";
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
  /** The machines that each node must be given, with the versions of their data. Actors are `quorate.actors`. */
  readonly machines: readonly { readonly name: string; readonly version: number }[];
}

/**
 * Creates the data folders of a new cluster whose initial state is a saved snapshot. Start its
 * nodes as usual afterwards. All of them vote in the main group, and three of them in each keyed
 * group. The new cluster knows no other nodes.
 *
 * Each node gets a new incarnation, a number that identifies its disk. So no message or vote of an
 * old node can count for a new one (rule 14 in `docs/internals/protocol-paxos.md`). The whole file is checked
 * before anything is written.
 *
 * @throws QuorateError `BAD_OPTION` for a folder that is not empty, for invalid ids or names, and
 * for the name of the old cluster if `replace` is not set, for a partial file if `allowPartial` is not set,
 * and for a clock that is obviously wrong;
 * `LOG_CORRUPT` if the file is damaged;
 * `LOG_NEWER`, `NOT_WRITABLE`, `DISK_FULL` or `LOG_FAILED`. After an error, unfinished folders may
 * remain. Nodes refuse to start from them.
 * @example
 * ```ts
 * import { restoreSnapshot } from "quorate";
 *
 * await restoreSnapshot({ file: "backup.snap", data: "restored", cluster: "copy", nodes: [1, 2, 3] });
 * ```
 */
export async function restoreSnapshot(options: RestoreSnapshotOptions): Promise<RestoredCluster> {
  argument.checkArguments("restoreSnapshot", RESTORE_SNAPSHOT_ARGUMENTS, arguments);
  const { file, data, nodes } = options;
  const groups = await readSavedFile(file);
  const saved = toSavedCluster(groups);
  const cluster = options.cluster ?? saved.note.cluster;
  checkOptions(options, cluster, saved);
  const nowMs = readRestoreTime();
  const members = [...nodes].sort((one, other) => one - other).map((node) => ({ node, incarnation: randomSeed() }));
  const createdNodes = members.map((member) => ({ ...member, folder: join(data, String(member.node)) }));
  const diskOf = (node: number): Disk => createNodeDisk(join(data, String(node)));
  // During an upgrade, the groups may have different versions of one machine.
  const needed = new Map<string, RestoredCluster["machines"][number]>();
  const read = (onSnapshot: OnSnapshot): Promise<readonly SavedGroup[]> =>
    readSavedFile(file, (snapshot, chunks) => {
      for (const [name, version] of machinesInImage(chunks)) needed.set(`${name} ${version}`, { name, version });
      return onSnapshot(snapshot, chunks);
    });
  await restoreFolders({ cluster, members, groupCount: groups.length - 1, nowMs, diskOf, read });
  const machines = [...needed.values()].filter(({ name }) => !isBuiltInMachine(name));
  return { ...saved, cluster, revision: restoredRevision(saved.head.revision, nowMs), nodes: createdNodes, machines };
}

function checkOptions(
  { nodes, replace = false, allowPartial = false }: RestoreSnapshotOptions,
  cluster: string,
  { note, missing }: SavedCluster,
): void {
  const optionError = (why: string): QuorateError =>
    new QuorateError("BAD_OPTION", `the snapshot was not restored: ${why}`, {
      outcome: "not-applied",
      detail: { cluster },
    });
  const invalidNode = nodes.find((node) => !Number.isInteger(node) || node < 1 || node > NODE_MAX);
  if (invalidNode !== undefined) throw optionError(`node ids must be from 1 to ${NODE_MAX}, not ${invalidNode}`);
  if (nodes.length === 0 || new Set(nodes).size !== nodes.length)
    throw optionError("the list of nodes must have at least one id, and each id only once");
  if (cluster.length < 1 || cluster.length > 64)
    throw optionError("the name of the cluster must have 1 to 64 characters");
  if (missing.length > 0 && !allowPartial) {
    const lack = showNote({ groups: missing.map(({ group }) => group), text: "not saved, so all data would be lost" });
    throw optionError(
      `the file is partial. ${lack}. To see the ranges, run quorate snapshot verify. To accept their loss, add --allow-partial`,
    );
  }
  if (cluster === note.cluster && !replace) {
    throw optionError(
      `the snapshot is from a cluster named "${cluster}", and clients could not tell two clusters with this name apart. Choose another name (--cluster). ` +
        `If the old cluster is lost for good and none of its nodes will ever run again, replace it with --unsafe-replace`,
    );
  }
}
