/**
 * `quorate`: the client, the node, and the definitions of what they replicate. The manual begins at docs/README.md.
 *
 * - Replicate: `fromReducer` defines a state machine, and `createNode` or the command `quorate` runs it.
 *   `quorate/sqlite` replicates a database.
 * - Coordinate: `connect` returns a client with keys, locks and logs.
 * - Simulate: `quorate/sim` runs your code under faults.
 *
 * @example
 * ```ts
 * import { connect, startTestCluster } from "quorate";
 *
 * await using cluster = await startTestCluster();
 * await using q = connect(cluster.endpoints);
 * await q.lock.withLock("greeting", () => q.kv.put("greeting", "hello"));
 * console.log((await q.kv.get("greeting"))?.text); // hello
 * ```
 * @packageDocumentation
 */

export type { LogLimits, MissingGroup, Replica, SavedSnapshot, SnapshotLimits, WalLimits } from "@quorate/log";
export type { PerClientLimits } from "@quorate/net";
export * from "@quorate/sdk/client-exports";
export {
  createNode,
  type EmbeddedNode,
  NODE_LIMITS,
  type NodeEvent,
  type NodeLimits,
  type NodeOptions,
  type QuorateNode,
  type RestoredCluster,
  type RestoredNode,
  restoreSnapshot,
  type RestoreSnapshotOptions,
  type SavedCluster,
  type SavedFolders,
  saveFolders,
  type SaveFoldersOptions,
  saveSnapshot,
  type SaveSnapshotOptions,
} from "@quorate/server";
export { onLeader, type Readiness } from "@quorate/server";
export type {
  ClusterMembers,
  LocalState,
  MemberVoteOptions,
  MemberInfo,
  MemberOptions,
  MemberRemovalOptions,
} from "@quorate/server";
export { connect } from "@quorate/server/connect";
export { freePorts } from "./free-ports.ts";
export { startTestCluster, type TestCluster } from "./test-cluster.ts";
export type { TestClusterOptions } from "./test-cluster-options.ts";

export type { MemoryUse } from "@quorate/server";
export type { MemoryLimits, RangeLimits, RunnerLimits } from "@quorate/server";
export * from "./legacy-exports.ts";
