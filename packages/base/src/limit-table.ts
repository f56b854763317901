/** Every limit that an operator can set. `npm run docs` generates docs/reference/limits.md from this table. */

/** `min`, `max` and the form exclude only values with which no node can work. */
export interface Limit {
  readonly default: number;
  readonly unit: string;
  /** The default is 0. */
  readonly min?: number;
  /** The default is Infinity. */
  readonly max?: number;
  /** The value must be a multiple of this. */
  readonly step?: number;
  readonly isPowerOfTwo?: true;
  /** Set if a guide or runbook names the limit. The others are settings for experts. */
  readonly isCommon?: true;
  readonly meaning: string;
}

export type LimitRows = Readonly<Record<string, Limit>>;
export type LimitPart = "log" | "wal" | "snapshot" | "ranges" | "clients" | "memory" | "runners";

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
/** Well below what a connection takes. A larger message would be refused each time that it is sent. */
const MESSAGE_BYTES_MAX = 16 * MIB;

// oxfmt-ignore
export const LIMIT_TABLE: Readonly<Record<LimitPart, LimitRows>> = {
  log: {
    // With longer ticks, calls time out before an election begins.
    tickMs: { default: 10, unit: "ms", min: 1, max: 10_000,
      meaning: "The shortest pause between two wake-ups of a node for work that is due, such as a heartbeat or an election." },
    formingMs: { default: 100, unit: "ms", max: 60_000,
      meaning: "The interval at which a node with an empty folder contacts the others, to form or join a cluster." },
    batchBytesMax: { default: MIB, unit: "bytes", max: MESSAGE_BYTES_MAX,
      meaning: "The maximum total size of the commands in one batch; a larger command gets a batch of its own." },
    batchCommandsMax: { default: 4_096, unit: "commands", min: 1,
      meaning: "The maximum number of commands in one batch." },
    batchesUndecidedMax: { default: 64, unit: "batches", min: 1,
      meaning: "How many batches a leader may have proposed but not yet applied. A higher value raises throughput on high-latency links." },
    // Below that, a node cannot register in the catalog.
    commandBytesMax: { default: 3 * MIB, unit: "bytes", min: 256,
      meaning: "The maximum size of one command, including the node's internal ones. A larger one fails with `TOO_LARGE`. If a group's nodes differ, the lowest value applies." },
    waitingBytesMax: { default: 64 * MIB, unit: "bytes", min: 1,
      meaning: "The maximum total size of a group's commands that wait for a batch; further ones get `OVERLOADED`. The limit is doubled for session renewals and for sessions without a backlog." },
    waitingCommandsMax: { default: 65_536, unit: "commands", min: 1,
      meaning: "How many of a group's commands may wait for a batch; further ones get `OVERLOADED`. The limit is doubled for session renewals and for sessions without a backlog." },
    inboxMessagesMax: { default: 65_536, unit: "messages", min: 1,
      meaning: "How many messages from peers a group handles in one turn; further ones are dropped, except the rest of the entries that it has asked for." },
    readsMax: { default: 65_536, unit: "reads", min: 1,
      meaning: "How many reads may wait at a replica; further ones get `OVERLOADED`. While reads wait for their turn, a client that has none among them may use twice this limit. Reads that wait for reserved keys have a separate limit of the same size." },
    answerBytesPerTurn: { default: 16 * MIB, unit: "bytes", min: 1,
      meaning: "Once a node has answered reads with this many bytes in one turn, the remaining reads wait for the next turn. Its budget of work for reads, about 5 ms, usually ends the turn before that." },
    readWaitMs: { default: 2_000, unit: "ms", min: 1,
      meaning: "How long a read waits for a quorum, a reserved key or the disk; keep it above the round trip between nodes." },
    staleWaitMs: { default: 1_000, unit: "ms",
      meaning: "How long a request waits for a revision that the replica lacks, before it fails with `TOO_STALE`." },
    watchersMax: { default: 65_536, unit: "watches",
      meaning: "How many watches a replica serves; further ones get `OVERLOADED`. Waits for locks count as watches, and the node itself uses one." },
    supplyBytesPerTurn: { default: MIB, unit: "bytes", max: MESSAGE_BYTES_MAX,
      meaning: "The size of the entries that a lagging peer gets in one turn; a larger entry is sent alone." },
    supplyQueuedBytesMax: { default: 4 * MIB, unit: "bytes",
      meaning: "A lagging peer gets no further entries while more than this is queued for it." },
    checkpointEntries: { default: 100_000, unit: "entries",
      meaning: "A group takes a checkpoint after this many entries. A lower value causes more disk writes, and a higher one slows restarts." },
    checkpointBytes: { default: 64 * MIB, unit: "bytes",
      meaning: "A group takes a checkpoint after this many bytes of entries. If its last snapshot is larger, that size is the threshold instead." },
    replayBytesMax: { default: 128 * MIB, unit: "bytes",
      meaning: "Groups take a checkpoint early if the next start would have to read entries of more than this size." },
    replayMsMax: { default: 3_000, unit: "ms",
      meaning: "Groups take a checkpoint early if the next start would need longer than this to apply their entries." },
    checkpointRetryMs: { default: 1_000, unit: "ms",
      meaning: "The delay before retrying a checkpoint that failed on a full disk." },
    closeMsMax: { default: 5_000, unit: "ms", isCommon: true,
      meaning: "How long the checkpoints of a stopping node may take; with 0, the next start replays the log." },
    heldForMs: { default: 5_000, unit: "ms",
      meaning: "How long the log keeps the entries that a lagging peer needs, counted from the peer's last request." },
    heldEntriesMax: { default: 1_000_000, unit: "entries",
      meaning: "How many entries older than the checkpoint are kept for lagging peers; a peer that needs older ones gets a snapshot." },
    logBytesMax: { default: GIB, unit: "bytes", isCommon: true,
      meaning: "The target size of the write-ahead log. Once the log exceeds both this and the total size of the snapshots, the groups that need its oldest segment take a checkpoint to free it." },
    heldLogBytesMax: { default: GIB, unit: "bytes",
      meaning: "How far the log may exceed `logBytesMax` to keep entries for lagging peers." },
    digestMs: { default: 1_000, unit: "ms",
      meaning: "The interval at which a replica sends the checksum of its results to its peers." },
    digestSlots: { default: 4_096, unit: "slots", step: 1, isPowerOfTwo: true,
      meaning: "For how many slots a replica keeps checksums, to compare with those of peers; with 0, the replica compares none." },
    turnRoundsMax: { default: 8, unit: "rounds",
      meaning: "How often in one turn a replica takes the engine's output and applies entries, at most. It always does so at least once." },
  },
  wal: {
    // The smallest segment and unit hold the smallest batch. Node reads less than 2 GiB at a time.
    segmentBytes: { default: 16 * MIB, unit: "bytes", min: 3_584, max: 2 * GIB - 512, step: 512,
      meaning: "The size of one segment (file) of the write-ahead log. The log keeps two spare segments, and a starting node reads each segment into memory." },
    unitBytesMax: { default: 4 * MIB, unit: "bytes", min: 3_376,
      meaning: "The maximum size of one write to the log." },
    physicalSectorBytes: { default: 4_096, unit: "bytes", min: 512, max: 4_096, step: 512,
      meaning: "How much of the disk a power cut can destroy around a write. Above 512, each write to the log takes whole blocks of 4 KiB, and a segment at least 64 KiB. Set 512 only for disks with such sectors, or with power-loss protection." },
    sealMs: { default: 200, unit: "ms",
      meaning: "An idle log is sealed after this time, so that damage to its last records cannot pass for a torn write." },
    cacheBytesMax: { default: 32 * MIB, unit: "bytes", isCommon: true,
      meaning: "The memory of the entries that are cached for lagging peers, with 500 bytes of overhead for each; by default, at most 1/32 of `memoryBytesMax`." },
    recycledMax: { default: 4, unit: "segments",
      meaning: "How many unused segments are kept for reuse, besides the two spare ones." },
    unwrittenBytesMax: { default: 64 * MIB, unit: "bytes",
      meaning: "While records of more than this size wait for the disk, the node neither proposes nor accepts entries." },
    fullRetryMs: { default: 500, unit: "ms", min: 1,
      meaning: "The pause before the log tries a full disk again." },
    readRetryMs: { default: 10_000, unit: "ms", isCommon: true,
      meaning: "How long a block of the log must be unreadable before a starting node treats it as damaged." },
    liveFractionMax: { default: 0.25, unit: "fraction",
      meaning: "If at most this part of the oldest segment is needed, the log copies that part and frees the segment." },
  },
  snapshot: {
    chunkBytes: { default: 256 * KIB, unit: "bytes", min: 1, max: MESSAGE_BYTES_MAX, step: 1,
      meaning: "The size of one chunk of a snapshot, in its file and on the network." },
    sendBytesPerSecond: { default: 64 * MIB, unit: "bytes/s", min: 1,
      meaning: "The rate at which a node sends snapshots, to all peers and backups together. `Infinity` means no limit." },
    sendQueuedBytesMax: { default: MIB, unit: "bytes",
      meaning: "A peer gets no further chunk while more than this is queued for it." },
    retryMs: { default: 500, unit: "ms", min: 1,
      meaning: "How long a receiver waits for a chunk before it repeats its request." },
    giveUpMs: { default: 5_000, unit: "ms",
      meaning: "A snapshot transfer stops after this long without progress, and resumes when the snapshot is offered again." },
  },
  ranges: {
    splitBytes: { default: 256 * MIB, unit: "bytes", isCommon: true,
      meaning: "A group is split once its data exceeds this size, or a quarter of it if two or more nodes have hardly any data." },
    splitLateBytes: { default: 0, unit: "bytes", isCommon: true,
      meaning: "The size at which a group is split while the cluster has only enough nodes for one group, so that a split would relieve no node. It applies only if it exceeds `splitBytes`. Unless `splitBytes` is set, the default is a quarter of the memory limit, and at most 2 GiB." },
    splitBusyPercent: { default: 70, unit: "percent",
      meaning: "The busiest group of a node is split if the node is busier than this for `splitAfterMs`." },
    splitIdlePercent: { default: 35, unit: "percent",
      meaning: "A group is split because of load only if another node is less busy than this." },
    splitAfterMs: { default: 60_000, unit: "ms",
      meaning: "How long a node must be busy before a split by load, and how long new nodes must stay before they get a group." },
    mergeBytes: { default: 64 * MIB, unit: "bytes",
      meaning: "Two groups are merged only if they are smaller than this." },
    mergeCommandsPerSecond: { default: 100, unit: "commands/s",
      meaning: "Two groups are merged only if their throughput is below this." },
    mergeAfterMs: { default: 600_000, unit: "ms", isCommon: true,
      meaning: "How long groups must be small and quiet before a merge, and how long new nodes must stay before the fullest ones give them keys." },
    moveRetryMs: { default: 60_000, unit: "ms", isCommon: true,
      meaning: "A range move is abandoned after this long without progress. The planner then leaves its source group alone for the same time." },
    moveRestPercent: { default: 50, unit: "percent", isCommon: true,
      meaning: "Throttles range moves while clients write: after each slice, a move pauses for this percentage of the time that the slice took." },
    rangeRoundMs: { default: 5_000, unit: "ms",
      meaning: "The interval at which splits and merges are planned." },
  },
  clients: {
    connectionsMax: { default: 4_096, unit: "connections", min: 1, step: 1, isCommon: true,
      meaning: "How many client connections a node accepts; further clients try other nodes. etcd's port takes as many again. Each connection needs an open file, and the node warns at its start if it may open too few." },
    connectionsPerAddressMax: { default: 3_072, unit: "connections",
      meaning: "How many client connections a node accepts from one address. The default is three quarters of `connectionsMax`." },
    inFlightBytesMax: { default: 64 * MIB, unit: "bytes",
      meaning: "The maximum total size of the unanswered requests of one connection; a larger request is admitted alone. The requests of its open watches have a separate limit of the same size." },
  },
  memory: {
    memoryBytesMax: { default: 0, unit: "bytes", isCommon: true,
      meaning: "How much memory a node may use for its heap and buffers. With 0, the limit is the maximum heap size. Below about 32 MB, a node only serves reads." },
  },
  runners: {
    methodMsMax: { default: 5_000, unit: "ms", min: 100, isCommon: true,
      meaning: "The CPU time after which a method, query or timer of a deployed room is stopped." },
    runnerBytesMax: { default: 512 * MIB, unit: "bytes", min: 128 * MIB, isCommon: true,
      meaning: "The memory limit of a runner, the process that runs deployed code; the call that exceeds it is stopped." },
    roomBytesMax: { default: 32 * MIB, unit: "bytes", min: 1_024, isCommon: true,
      meaning: "The maximum estimated size of a deployed room's state; a larger room can be read and changed, but cannot grow." },
  },
};
