import { randomUUID } from "node:crypto";
import { argument } from "@quorate/base";
import { createNodeClock } from "@quorate/log/node/clock";
import type { Quorate } from "@quorate/sdk";
import { SAVE_SNAPSHOT_ARGUMENTS } from "../arguments.ts";
import { downloadCluster } from "./download.ts";
import { type SavedCluster, toSavedCluster } from "./saved-cluster.ts";
import { writeSavedFile } from "./saved-file.ts";
import type { WriteSnapshot } from "./saved-snapshots.ts";
import type { SaveSnapshotOptions } from "./snapshot-options.ts";

/**
 * Saves the whole state of a running cluster to a file. The snapshot has everything that was
 * acknowledged before the call. The cluster keeps serving meanwhile, and its replicas may move.
 *
 * If the cluster has machines made by `keyed`, the file has one snapshot for each group that shares
 * their keys. Each is consistent in itself. But the snapshots are made one after the other, so a
 * later one may have writes that are newer than an earlier one. A transaction is saved fully or not at all.
 *
 * @throws QuorateError `NO_REPLICA` if no endpoint sent a snapshot. The message has the reason for
 * each endpoint, or names the keyed groups that `allowPartial` would leave out. `BAD_OPTION` if an option is invalid
 * or the file already exists; `NOT_WRITABLE` if the file cannot be created; `DISK_FULL` if there is no
 * space for it; `TOO_STALE` if the keyed groups were created during the call, which must then be
 * repeated. After an error, no unfinished file is left.
 * @example
 * ```ts
 * import { connect, saveSnapshot } from "quorate";
 *
 * const endpoints = ["10.0.0.1:7401", "10.0.0.2:7401", "10.0.0.3:7401"];
 * await using q = connect(endpoints);
 * await saveSnapshot(q, { endpoints, file: "backup.snap" });
 * ```
 */
export async function saveSnapshot(quorate: Quorate, options: SaveSnapshotOptions): Promise<SavedCluster> {
  argument.checkArguments("saveSnapshot", SAVE_SNAPSHOT_ARGUMENTS, arguments);
  const write = (downloads: readonly WriteSnapshot[]): ReturnType<typeof writeSavedFile> =>
    writeSavedFile(options.file, downloads);
  return toSavedCluster(await downloadCluster(quorate, createNodeClock(), options, randomUUID, write));
}
