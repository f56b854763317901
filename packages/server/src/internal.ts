/**
 * What a node needs of Node.js (`create-node.ts`).
 *
 * - `app/`: the bundler, and the process of a runner.
 * - `observe/`, `live/`: logs, metrics, and the data of the live page.
 * - `snapshot/`: backups, restores and salvage.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export { createNode, type EmbeddedNode } from "./create-node.ts";
export { CONTROL_URL_VARIABLE } from "./live/live-view.ts";
export { BUDGET_SEGMENTS_MIN, NODE_LIMITS, type NodeLimits } from "./node-limits.ts";
export type { NodeOptions } from "./node-options.ts";
export { originOf } from "./node-settings.ts";
export { LOG_LEVELS, type LogLevel } from "./observe/event-lines.ts";
export { createEventLog } from "./observe/event-log.ts";
export type { NodeEvent } from "./observe/node-event.ts";
export { TLS_FILES } from "./security/tls-folder.ts";
export { allowsRequests, type Grants, hashOf, newToken, type StoredToken } from "./security/tokens.ts";
export { type RestoredCluster, type RestoredNode, restoreSnapshot } from "./snapshot/restore-snapshot.ts";
export { type SavedFolders, saveFolders } from "./snapshot/save-folders.ts";
export { saveSnapshot } from "./snapshot/save-snapshot.ts";
export { type SavedCluster, toSavedCluster } from "./snapshot/saved-cluster.ts";
export { explainEtcdSnapshot } from "./snapshot/etcd-snapshot.ts";
export { readSavedReducer } from "./snapshot/saved-reducer.ts";
export { readSavedFile } from "./snapshot/saved-file.ts";
export type { RestoreSnapshotOptions, SaveFoldersOptions, SaveSnapshotOptions } from "./snapshot/snapshot-options.ts";
export { readRestoreTime, restoredRevision, REVISION_JUMP } from "./snapshot/restored-revision.ts";
export type { MemoryUse } from "./memory-meter.ts";
export type { MemoryLimits } from "./node-limits.ts";
export type { Readiness } from "./http/health.ts";
export { onLeader } from "./on-leader.ts";
export type {
  ClusterMembers,
  LocalState,
  MemberVoteOptions,
  MemberInfo,
  MemberOptions,
  MemberRemovalOptions,
  RunnerLimits,
} from "@quorate/cluster";
export type { RangeLimits } from "@quorate/placement";
export { completeKeyspaceGrant } from "./security/keyspace-permissions.ts";
export { parseRoomGrant } from "./security/room-permissions.ts";
export { type BuiltBundle, bundleApp, importApp } from "./app/bundle-app.ts";
export { deployBundle } from "./app/deploy-bundle.ts";
