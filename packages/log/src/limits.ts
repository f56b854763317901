import { defaultLimits } from "@quorate/base";

/**
 * Limits of a host, which is the part of a node that runs its replicas. They limit all queues, and
 * the work that the host does in one turn.
 */
export interface LogLimits {
  /**
   * Shortest pause, in milliseconds, between two wake-ups of a host for work that is due, such as a heartbeat or an
   * election. Work that waits for something is retried at this interval. The default is 10. A higher value makes
   * elections and leases less precise.
   */
  readonly tickMs: number;
  /**
   * Interval, in milliseconds, at which a node that does not belong to a cluster yet contacts the
   * other nodes to form or join one. The default is 100.
   */
  readonly formingMs: number;
  /**
   * Greatest total size of the commands in one batch, in bytes. A larger command gets its own
   * batch. The default is 1 MiB.
   */
  readonly batchBytesMax: number;
  /** Greatest number of commands in one batch. The default is 4,096. */
  readonly batchCommandsMax: number;
  /**
   * Greatest number of batches that the leader may have proposed, but not applied yet. The default
   * is 64. A higher value helps on links with high latency.
   */
  readonly batchesUndecidedMax: number;
  /**
   * Greatest size of one command, in bytes. Larger ones fail with `TOO_LARGE`. The default is 3
   * MiB, so that a compare-and-set with two values of 1 MiB fits.
   */
  readonly commandBytesMax: number;
  /**
   * Greatest total size of the commands that wait for a batch, in bytes. Once it is reached, new
   * commands fail with `OVERLOADED`. The default is 64 MiB.
   */
  readonly waitingBytesMax: number;
  /**
   * Greatest number of commands that wait for a batch. Once it is reached, new commands fail with
   * `OVERLOADED`. The default is 65,536.
   */
  readonly waitingCommandsMax: number;
  /**
   * Greatest number of messages from other nodes that one group handles in a turn. If more arrive,
   * they are dropped and counted, except the rest of the entries that the group has asked for. The default is 65,536.
   */
  readonly inboxMessagesMax: number;
  /**
   * Greatest number of waiting reads of one replica. Once it is reached, new reads fail with
   * `OVERLOADED`. As many again may wait for reserved keys. The default is 65,536.
   */
  readonly readsMax: number;
  /**
   * Once the replies to reads in one turn have this many bytes in total, the remaining reads wait
   * for the next turn. The default is 16 MiB. The budget of work for reads usually ends a turn before that.
   */
  readonly answerBytesPerTurn: number;
  /**
   * How long a linearizable or lease read may wait, in milliseconds. It waits for its read index,
   * which is a slot number, and then until this replica has applied that slot. If this takes
   * longer, the read fails with `NO_LEADER`. The default is 2,000.
   */
  readonly readWaitMs: number;
  /**
   * How long a request may wait until this replica has applied the revision that the request needs,
   * in milliseconds. If this takes longer, the request fails with `TOO_STALE`. The limit applies to
   * reads of level `session`, new watches and snapshot requests. The default is 1,000.
   */
  readonly staleWaitMs: number;
  /**
   * Greatest number of watchers of one replica. Once it is reached, new watches fail with
   * `OVERLOADED`. The default is 65,536.
   */
  readonly watchersMax: number;
  /**
   * Greatest total size of the log entries that are sent to one lagging peer in a turn, in bytes. A
   * larger entry is sent alone. The default is 1 MiB.
   */
  readonly supplyBytesPerTurn: number;
  /**
   * A lagging peer gets no more entries while more than this many bytes are queued for it. The
   * default is 4 MiB.
   */
  readonly supplyQueuedBytesMax: number;
  /**
   * Number of applied entries after which a checkpoint (a snapshot on disk) is taken. The default
   * is 100,000. A lower value causes more writes; a higher one makes restarts slower.
   */
  readonly checkpointEntries: number;
  /**
   * A checkpoint is also taken after this many bytes of applied entries, or after the size of the
   * last snapshot if that is more. The default is 64 MiB, which a restarted node replays in a
   * second or two.
   */
  readonly checkpointBytes: number;
  /**
   * Greatest size, in memory, of the applied entries of all groups that no snapshot covers yet, in
   * bytes. A node reads them when it starts. If there are more, some groups take a checkpoint early.
   * The default is 128 MiB. Under load, the limit is never lower than the total size of the newest snapshots.
   */
  readonly replayBytesMax: number;
  /**
   * If applying the entries of all groups that no snapshot covers yet took longer than this many milliseconds, groups
   * take a checkpoint early, because a start after a crash applies them again. The default is 3,000. A group
   * under load may always have 256 ms of such entries for each MiB of its snapshot.
   */
  readonly replayMsMax: number;
  /**
   * How long to wait, in milliseconds, before repeating a checkpoint that failed because the disk
   * was full. The default is 1,000.
   */
  readonly checkpointRetryMs: number;
  /**
   * How long a checkpoint may take when a host closes, in milliseconds. 0 means that no checkpoint
   * is taken, and the next start replays the log. The default is 5,000.
   */
  readonly closeMsMax: number;
  /**
   * How long the log keeps the entries that a lagging peer needs next, in milliseconds. The time
   * counts from when the peer last requested entries or part of a snapshot. After a snapshot, it is
   * at least four times as long as the transfer took, because the peer must install the snapshot
   * before it requests the entries. The default is 5,000.
   */
  readonly heldForMs: number;
  /**
   * Greatest number of entries below the newest checkpoint that are kept for lagging peers. A peer
   * that needs older ones gets a snapshot instead. The default is 1,000,000. Each entry takes some
   * 150 bytes of memory.
   */
  readonly heldEntriesMax: number;
  /**
   * Target size of the whole log on disk, in bytes. The default is 1 GiB. The target is never lower
   * than the total size of the newest snapshots.
   *
   * If the log is larger, the groups that still need its oldest file (segment) take a checkpoint
   * early. Then this file can be deleted. Without this rule, an idle group would take no
   * checkpoint, and the log would have to keep the file.
   */
  readonly logBytesMax: number;
  /**
   * How much larger than its target size (`logBytesMax`) the log may become, in bytes, because it
   * keeps entries for lagging peers. The default is 1 GiB.
   *
   * The log may always become four times as large as the newest snapshot of the group, even if that
   * is more. On a full disk, no entries are kept for lagging peers.
   */
  readonly heldLogBytesMax: number;
  /**
   * Interval at which a replica sends a checksum of its results (the digest) to its peers, in
   * milliseconds. The default is 1,000.
   */
  readonly digestMs: number;
  /**
   * Number of slots whose digests are kept, to compare them with those of peers. Must be a power of
   * two. The default is 4,096.
   */
  readonly digestSlots: number;
  /**
   * Greatest number of rounds in one turn. In each round, a replica takes the output of the
   * consensus engine, applies the chosen entries, and reports this to the engine. Remaining work
   * waits for the next turn. The default is 8.
   */
  readonly turnRoundsMax: number;
}

/** Default limits of a host and its replicas. */
export const LOG_LIMITS: LogLimits = defaultLimits("log");
