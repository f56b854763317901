import type { MachineDefinition, Shape } from "@quorate/machine";

/** Options of `saveSnapshot`. */
export interface SaveSnapshotOptions {
  /**
   * Addresses of replicas, as `ws://host:port` or `host:port`. They are asked in turn until one
   * sends a snapshot, silent ones last. If transactions or moves require a pause, the leaders are asked first.
   */
  readonly endpoints: readonly string[];
  /** Path of the new file. It must not exist yet. */
  readonly file: string;
  /**
   * Time limit in milliseconds for each request: the read of the cluster's present revision, and
   * each part of the snapshot. The default is 10,000. Only for the first part of each group, the
   * limit is at least ten minutes, because a node first writes the whole state to its disk. A step
   * that the nodes refuse for a reason that may pass is repeated for this long.
   */
  readonly timeoutMs?: number;
  /**
   * Leaves out the keyed groups that do not answer within `timeoutMs`, or cannot send their state, and saves all
   * others. The result lists them in `missing`. The default is false.
   */
  readonly allowPartial?: boolean;
}

/** Options of `saveFolders`. */
export interface SaveFoldersOptions {
  /** Data folders of stopped nodes; one or more, all of the same cluster. */
  readonly data: readonly string[];
  /** Path of the new file. It must not exist yet. */
  readonly file: string;
  /** State machines in the log besides `kv` and `lock`. The default is none. */
  readonly machines?: readonly MachineDefinition<Shape>[];
  /** Whether the nodes ran with the option `actors`. The default is false. */
  readonly actors?: boolean;
  /** Whether they ran with `allowDeploy`. The deployed code then runs in this process. The default is false. */
  readonly allowDeploy?: boolean;
  /** Steps to leave out because they never end (see `NodeOptions`). The default is none. */
  readonly skippedSteps?: readonly { readonly group: number; readonly slot: number; readonly index: number }[];
}

/** Options of `restoreSnapshot`. */
export interface RestoreSnapshotOptions {
  /** Path of the saved snapshot. */
  readonly file: string;
  /**
   * Folder in which the data folders of the nodes are created. Each one is named by the node's id.
   */
  readonly data: string;
  /** Node ids of the new cluster, 1 … 1023. */
  readonly nodes: readonly number[];
  /**
   * Name of the new cluster, 1 … 64 characters. The default is the name of the old cluster. The new
   * cluster can have this name only if `replace` is true.
   */
  readonly cluster?: string;
  /**
   * Allows the new cluster to replace the old one under the same name. Everything that the old
   * cluster acknowledged after the snapshot is then lost, and none of its nodes may ever run again.
   * The default is false.
   */
  readonly replace?: boolean;
  /** Accepts a file that lacks groups (`SavedCluster.missing`). These begin without data. The default is false. */
  readonly allowPartial?: boolean;
}
