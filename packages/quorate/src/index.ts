/**
 * `quorate`: the client, the node, and the definitions of what they replicate. The manual begins at docs/README.md,
 * and docs/reference/api.md has the signatures and options.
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

import { guardSources } from "@quorate/server/guard-sources";

// Libraries such as lodash store `Math.random` when they are loaded, which is before any node starts.
guardSources();

// Connect to a cluster, and use its keys, locks and logs.
export { connect } from "@quorate/server/connect";
export {
  type ConnectOptions,
  type HeldLock,
  type Kv,
  type LockClient,
  type Quorate,
  QuorateError,
  type ReplicatedLog,
} from "@quorate/sdk/client-exports";

// Define a state machine, or the rooms, queues and tables of an application.
export {
  cached,
  fromReducer,
  keyed,
  PersistentMap,
  queue,
  refuse,
  room,
  table,
  typed,
} from "@quorate/sdk/client-exports";

// Run a node in your process.
export { createNode, type EmbeddedNode, type NodeOptions, onLeader } from "@quorate/server";

// Test against real nodes.
export { startTestCluster, type TestCluster } from "./test-cluster.ts";
export type { TestClusterOptions } from "./test-cluster-options.ts";
export { freePorts } from "./free-ports.ts";

// The rest of the client, which browsers get too: recipes such as `whileLeader`, actors, registers, and all types.
export * from "@quorate/sdk/client-exports";

// Back up and restore a cluster.
export {
  saveSnapshot,
  type SaveSnapshotOptions,
  type SavedCluster,
  restoreSnapshot,
  type RestoreSnapshotOptions,
  type RestoredCluster,
  type RestoredNode,
  saveFolders,
  type SaveFoldersOptions,
  type SavedFolders,
} from "@quorate/server";
export type { MissingGroup, SavedSnapshot } from "@quorate/log";

// The members, state and events of an embedded node.
export type {
  ClusterMembers,
  LocalState,
  MemberInfo,
  MemberOptions,
  MemberRemovalOptions,
  MemberVoteOptions,
  MemoryUse,
  NodeEvent,
  Readiness,
} from "@quorate/server";
export type { Replica } from "@quorate/log";

// The limits of a node.
export { type MemoryLimits, NODE_LIMITS, type NodeLimits, type RangeLimits, type RunnerLimits } from "@quorate/server";
export type { LogLimits, SnapshotLimits, WalLimits } from "@quorate/log";
export type { PerClientLimits } from "@quorate/net";
