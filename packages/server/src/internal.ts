/** What the other packages of the workspace use. Users cannot import this file. */
export { createNode, type QuorateNode } from "./create-node.ts";
export { CONTROL_URL_VARIABLE } from "./live/live-view.ts";
export { NODE_LIMITS, type NodeLimits } from "./node-limits.ts";
export type { NodeOptions } from "./node-options.ts";
export { LOG_LEVELS, type LogLevel } from "./observe/event-lines.ts";
export { createEventLog } from "./observe/event-log.ts";
export type { NodeEvent } from "./observe/node-event.ts";
export { TLS_FILES } from "./security/tls-folder.ts";
export { allowsRequests, type Grants, hashOf, newToken, type StoredToken } from "./security/tokens.ts";
export { type RestoredCluster, type RestoredNode, restoreSnapshot } from "./snapshot/restore-snapshot.ts";
export { type SavedFolders, saveFolders } from "./snapshot/save-folders.ts";
export { saveSnapshot } from "./snapshot/save-snapshot.ts";
export { type SavedCluster, toSavedCluster } from "./snapshot/saved-cluster.ts";
export { readSavedFile } from "./snapshot/saved-file.ts";
export { promiseOf } from "./snapshot/saved-snapshots.ts";
export type { RestoreSnapshotOptions, SaveFoldersOptions, SaveSnapshotOptions } from "./snapshot/snapshot-options.ts";
export { REVISION_JUMP } from "./snapshot/restored-revision.ts";
