import { argument, checkLimits, type Clock, LIMIT_TABLE, QuorateError } from "@quorate/base";
import type { Composite, MachineHistory } from "@quorate/machine";
import { type EngineConfig, MAJORITY, type Members, NODE_MAX, type Sender } from "@quorate/paxos";
import type { Disk } from "../disk/disk.ts";
import type { LogLimits } from "../limits.ts";
import { batchBytesAtMost } from "../replica/requests/batcher.ts";
import type { ReplicaObserver } from "../replica/context/replica-observer.ts";
import type { SnapshotLimits } from "../store/limits.ts";
import type { Relay, Transport } from "../transport/transport.ts";
import { entryBytesMax, type WalLimits, withUsableSegments } from "../wal/limits.ts";

/**
 * The settings of a host's consensus engines. The defaults are `ENGINE_DEFAULTS` of @quorate/paxos.
 */
export type EngineSettings = Omit<EngineConfig, "self" | "incarnation" | "life" | "seed">;

/** Options of one node. */
export interface HostOptions {
  /**
   * The name of the cluster, 1 to 64 characters. Data folders and peers of other clusters are
   * refused.
   */
  readonly cluster: string;
  /** The id of this node, 1 to 1023. */
  readonly id: number;
  /**
   * The ids of the nodes that form the cluster, including this one. The list must be the same at
   * every node. With `join`: the nodes to contact.
   */
  readonly initialNodes: readonly number[];
  /**
   * Whether a node with an empty folder joins an existing cluster instead of forming one. It then
   * gets a new incarnation, and no vote.
   */
  readonly join: boolean;
  /**
   * Whether a node with a superseded folder waits for an invitation (standby rule 66). It still fails with `SUPERSEDED`,
   * but after an invitation, the next host in that folder sets the data aside and joins. The default is false.
   */
  readonly autoRejoin?: boolean;
  readonly disk: Disk;
  /** The host plans as if the disk had at most this size for its log, snapshots and reserves. By default, it has no budget. */
  readonly diskBudgetBytes?: number | undefined;
  readonly transport: Transport;
  readonly clock: Clock;
  /**
   * A random integer from 0 to 2^53 − 1, which must differ at each start of the process. It
   * determines the id of this run (`life`), and the incarnation of an empty folder.
   */
  readonly seed: number;
  readonly limits: LogLimits;
  readonly walLimits: WalLimits;
  readonly snapshotLimits: SnapshotLimits;
  readonly protocol: EngineSettings;
  /** Called with each relay message from another node. By default, these messages are ignored. */
  readonly onRelay?: (from: Sender, message: Relay) => void;
  /**
   * Called if a message of node `from` shows that this node is a member of a group that is not open
   * here. Called at most once per second for each group. By default, such messages are ignored.
   */
  readonly onUnknownGroup?: (group: number, from: number) => void;
  /**
   * Returns whether this node has no memory for more state. A group that has no quorum without such nodes
   * refuses commands that need memory. Called in turns, at least once per heartbeat. By default, the memory is never full.
   */
  readonly isMemoryFull?: () => boolean;
  /**
   * Returns how close a node with full memory is to dying of it (rule 63). Called often. By default, full memory is `severe`.
   *
   * - `severe`: its replicas neither lead nor take entries, unless their groups need them.
   * - `critical`: those that have fallen behind for this reason do not catch up even then.
   */
  readonly memoryShortage?: () => "none" | "severe" | "critical";
  /** Returns whether this node is about to close. It then tries to lead no further group. */
  readonly isStopping?: () => boolean;
  /**
   * Called again and again while the disk is too small for a history. The log drops no history by
   * itself: submit the command that shortens it to `bytesMax`. By default, nothing happens.
   */
  readonly onHistoryTooLong?: (group: number, history: MachineHistory, bytesMax: number) => void;
  /**
   * Returns how much memory the rooms and keyspaces of the keyed groups may take, in bytes. The rest of
   * them stays on disk. Called with an estimate of what they take now and could free: several times a second, or once a
   * second at rest. By default, there is no limit.
   */
  readonly dataBytesMax?: (usedBytes: number) => number;
  /** Like `onHistoryTooLong`, but while the data exceeds `dataBytesMax`. */
  readonly onHistoryTooLarge?: (group: number, history: MachineHistory, bytesMax: number) => void;
  /**
   * Called every few seconds while the snapshot of an idle group is mostly dead data, but covers all entries. Only a
   * later slot can get another snapshot, so this should have any entry chosen.
   */
  readonly onEntryNeeded?: (group: number) => void;
  /** How many blocks may be read at a time. The default is 2, which leaves two of Node's four threads to the log. */
  readonly blockReadsMax?: number;
  /** How many files of rows stay open between reads. The default, and the most, is 256. */
  readonly openRowFilesMax?: number;
  /**
   * The version of Node.js, such as `24.1.0`. With it, the node records its results and this version,
   * compares a replay with them, and tells the version to its peers. By default, it does none of this.
   */
  readonly nodeJs?: string;
  /** Called if a replay could change a result without being noticed. By default, nothing is called. */
  readonly onReplayUnchecked?: (what: string) => void;
  /** Called once if the node stops permanently. The error says why, and what to do. */
  readonly onFailed: (error: QuorateError) => void;
}

/** Options of one group on this node. */
export interface ReplicaOptions {
  /** The id of the group, 1 or more. */
  readonly group: number;
  /**
   * The state machines of the group, in their initial state. If the group has a snapshot, their
   * state is restored from the newest one.
   */
  readonly machine: Composite;
  /**
   * The initial members of the group, the same at every node. Ignored once the log contains a
   * membership change.
   *
   * This node need not be one of them. It then starts without a vote, and without data. Once the
   * leader has added it to the members, it gets the data from the others.
   *
   * Incarnation 0 stands for the incarnation that the node had when the cluster was formed. Nodes
   * that joined later need their own incarnation here. If there are no voters here, all nodes that
   * formed the cluster are voters.
   */
  readonly members: Members;
  /**
   * The slot after which the log begins with `members` and an empty state, the same at every node. The replica drops
   * whatever it has up to there, and follows no leader of those slots (rule 61). The default is 0.
   */
  readonly emptyAt?: number;
  /**
   * Whether new versions of state machines are activated as soon as all voters of this group and of
   * the main group support them. If false, they are activated only by `Replica.activate`. The
   * default is true.
   */
  readonly upgradesAutomatically?: boolean;
  /**
   * Whether the replica deletes its data when it was removed from the group. It then keeps only
   * some 100 bytes: the ballot that it has promised, and the last members that it knew.
   *
   * After that, the group can be opened again on this node. The replica then waits until a node
   * sends a message for the group, and gets a snapshot from that node. Until it has the snapshot,
   * it neither promises nor votes, and `open` does not end. If no node sends a message for 10
   * seconds (or 30 election timeouts, if that is longer), this node is probably no member. `open`
   * then fails with `CLOSED`, and `onLeft` is called again.
   *
   * The default is false: a removed replica continues to run, but does not vote.
   */
  readonly leavesWhenRemoved?: boolean;
  /**
   * Called once the replica has left the group, because of `leavesWhenRemoved`. The group is then
   * no longer open on this node.
   */
  readonly onLeft?: () => void;
  /**
   * Election priority of this node in the group, 0 to 7. If different nodes have the highest
   * priority in different groups, the nodes share the work of the leaders. The default is the
   * priority in `HostOptions.protocol`.
   */
  readonly priority?: number;
  /**
   * Steps that the group shall skip although some members cannot confirm that they never applied
   * them (rule 28). The message of a halted replica names the step. It is skipped once a majority of
   * the voters has failed at it or has this option, unless a peer says that it has applied it. The
   * default is none.
   */
  readonly skippedSteps?: readonly { readonly slot: number; readonly index: number }[];
  /**
   * Whether the state of this replica counts as the right one if no majority agrees, or if it
   * differs from what the log has sealed (rule 29). Halted peers then take its snapshot. The default
   * is false.
   */
  readonly isTrusted?: boolean;
  /** Called if a step fails on this replica, or if the replica halts. By default, nothing is called. */
  readonly onProblem?: (error: QuorateError) => void;
  /**
   * Called once if this replica cannot start or has stopped, while the node goes on. If the node stops, as it does
   * with group 1, `HostOptions.onFailed` is called instead. By default, nothing is called.
   */
  readonly onFailed?: (error: QuorateError) => void;
  /** Called when this replica leads, and has a new request for the arbiter (`ReplicaState.standby`). */
  readonly onMarkRequested?: () => void;
  /** Observes everything that the replica does. The default is none. */
  readonly observer?: ReplicaObserver;
}

/**
 * Returns the initial members of a group: all `nodes` are voters in one zone, with majority
 * quorums.
 */
export function initialMembers(nodes: readonly number[], leaseMs: number = 0): Members {
  argument.checkArguments(
    "initialMembers",
    { nodes: listOf(anything), leaseMs: optional(argument.duration) },
    arguments,
  );
  const voters = [...nodes].sort((left, right) => left - right).map((node) => ({ node, incarnation: 0, zone: 0 }));
  return { voters, nonVoters: [], quorum: MAJORITY, leaseMs };
}

const { anything, callback, fields, flag, knownFields, listOf, optional } = argument;
const optionalCallback = optional(callback);
/** A node passes one object with the limits of all its parts. */
const LIMITS_RULE = knownFields(
  Object.fromEntries(Object.values(LIMIT_TABLE).flatMap((rows) => Object.keys(rows).map((name) => [name, anything]))),
);

/** `checkOptions` checks the values that are `anything` here. */
const HOST_RULES: { readonly [Name in keyof Required<HostOptions>]: argument.ArgumentRule } = {
  cluster: argument.text(),
  id: anything,
  initialNodes: listOf(anything),
  join: flag,
  autoRejoin: optional(flag),
  disk: fields({}),
  diskBudgetBytes: anything,
  transport: fields({}),
  clock: fields({}),
  seed: anything,
  limits: LIMITS_RULE,
  walLimits: LIMITS_RULE,
  snapshotLimits: LIMITS_RULE,
  protocol: fields({}),
  onRelay: optionalCallback,
  onUnknownGroup: optionalCallback,
  isMemoryFull: optionalCallback,
  memoryShortage: optionalCallback,
  isStopping: optionalCallback,
  onHistoryTooLong: optionalCallback,
  dataBytesMax: optionalCallback,
  onHistoryTooLarge: optionalCallback,
  onEntryNeeded: optionalCallback,
  onReplayUnchecked: optionalCallback,
  blockReadsMax: anything,
  openRowFilesMax: anything,
  nodeJs: optional(argument.text()),
  onFailed: callback,
};
export const HOST_ARGUMENTS: argument.Signature = { options: knownFields(HOST_RULES) };

/**
 * Checks the options, and returns them with the limits that count.
 *
 * @throws QuorateError `BAD_OPTION` for an invalid name, id, seed, limit or combination of limits.
 */
export function checkOptions(options: HostOptions): HostOptions {
  const { cluster, id, initialNodes, seed } = options;
  const createOptionError = (why: string): QuorateError =>
    new QuorateError("BAD_OPTION", `node ${id} of cluster "${cluster}" cannot start: ${why}`, {
      outcome: "not-applied",
      detail: {
        node: id,
      },
    });
  if (cluster.length < 1 || cluster.length > 64)
    throw createOptionError("the name of the cluster must have 1 to 64 characters");
  for (const node of [id, ...initialNodes]) {
    if (!Number.isSafeInteger(node) || node < 1 || node > NODE_MAX)
      throw createOptionError(`node ids are 1 to ${NODE_MAX}, not ${node}`);
  }
  if (new Set(initialNodes).size !== initialNodes.length) throw createOptionError("an initial node is named twice");
  if (!Number.isSafeInteger(seed) || seed < 0)
    throw createOptionError("the seed must be an integer of 0 or more, below 2^53");
  // Only a node has commands of its own, which need the minimum.
  const logRows = { ...LIMIT_TABLE.log, commandBytesMax: { ...LIMIT_TABLE.log["commandBytesMax"]!, min: 1 } };
  const { limits, walLimits, snapshotLimits } = options;
  checkLimits(logRows, limits);
  checkLimits(LIMIT_TABLE.wal, walLimits);
  checkBatchFits(limits, walLimits);
  checkLimits(LIMIT_TABLE.snapshot, snapshotLimits);
  return { ...options, walLimits: withUsableSegments(walLimits) };
}

/** @throws QuorateError `BAD_OPTION` unless the largest batch fits into one record of the log. */
export function checkBatchFits(limits: LogLimits, walLimits: WalLimits): void {
  // A batch may exceed batchBytesMax only if it has a single command.
  const commandBytes = Math.max(limits.batchBytesMax, limits.commandBytesMax);
  const batchBytes = batchBytesAtMost(commandBytes, limits.batchCommandsMax);
  if (batchBytes <= entryBytesMax(walLimits)) return;
  throw new QuorateError(
    "BAD_OPTION",
    `a batch may take ${batchBytes} bytes, the log takes ${entryBytesMax(walLimits)} in one record: ` +
      `lower batchBytesMax, commandBytesMax or batchCommandsMax, or raise segmentBytes and unitBytesMax`,
    { outcome: "not-applied" },
  );
}
