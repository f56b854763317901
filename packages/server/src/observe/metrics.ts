import { RELEASE } from "@quorate/base";
import type { Host, HostStatus, Replica, ReplicaState } from "@quorate/log";
import type { ClientPort, PeerTransport } from "@quorate/net";
import {
  findGroupsLackingVoters,
  type HealthReport,
  LAG_SLOTS_MAX,
  STANDBY_RISKS,
  type StandbyRisk,
} from "@quorate/placement";
import type { GroupCounts, RangeCounts, NodeTransactions } from "@quorate/cluster";
import type { EntryCounts } from "@quorate/kv";
import { LOCK_WAIT_BOUNDS_MS, type LockCounts } from "@quorate/lock";
import type { MemoryGuard } from "../memory-guard.ts";
import { BUCKET_BOUNDS_MS, type Histogram } from "./histogram.ts";
import type { JobCounts } from "./job-counts.ts";
import type { Observation } from "./observation.ts";
import type { StateCounts } from "./state-counter.ts";

/** The parts of a node from which the metrics are read, each time somebody requests them. */
export interface MetricSources {
  readonly observation: Observation;
  readonly host: Host;
  /** The replica of the main group. */
  readonly replica: Replica | null;
  readonly transport: PeerTransport;
  readonly clients: ClientPort;
  readonly etcd: { readonly connections: number; readonly calls: Iterable<readonly [method: string, count: number]> };
  readonly lockReplies: Iterable<readonly [status: number, count: number]>;
  readonly memory: Pick<MemoryGuard, "level" | "use" | "oversizedKeys">;
  readonly counters: Readonly<Record<string, number>>;
  /** When the certificate of the node expires, in milliseconds since 1970; `null` without TLS. */
  readonly certificateEndsMs: number | null;
  readonly groups: GroupCounts;
  readonly ranges: RangeCounts;
  readonly transactions: Pick<NodeTransactions, "outcomes" | "recovered">;
  readonly entries: EntryCounts;
  readonly locks: LockCounts;
  readonly effects: { readonly pending: number; readonly failed: number };
  readonly app: { readonly failingTimers: number; readonly slowMethods: number; readonly lostRunners: number };
  readonly stoppedTimers: number;
  readonly runnerQueueMs: number;
  readonly etcdQueueMs: number;
  readonly watchQueueMs: number;
  readonly health: HealthReport;
  /** See `PeerTransportOptions.isMember`. */
  readonly isMember: (node: number) => boolean;
  readonly bugs: number;
  readonly clockProblems: number;
  /** The state of each replica of a keyed group. */
  readonly keyedReplicas: readonly ReplicaState[];
  readonly standbyRisks: readonly StandbyRisk[];
  /** See `SiteSettings.replicas`. */
  readonly wantedVoters?: number | undefined;
  /** The numbers of sessions and locks; `null` while no replica serves. */
  readonly state: StateCounts | null;
  readonly jobs: JobCounts | null;
}

/**
 * One line of a metric. `metricName` is set only for the parts of a histogram, whose names have a
 * suffix such as `_bucket`.
 */
export interface Sample {
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
  readonly metricName?: string;
}

/** A metric as Prometheus shows it. */
export interface Metric {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly read: (sources: MetricSources) => readonly Sample[];
}

const singleSample = (value: number): readonly Sample[] => [{ labels: {}, value }];
const flagSample = (value: boolean): readonly Sample[] => singleSample(value ? 1 : 0);

function samplesBy(label: string, values: Iterable<readonly [string | number, number]>): readonly Sample[] {
  return [...values].map(([name, value]) => ({ labels: { [label]: name }, value }));
}

function listReplicaStates({ replica, keyedReplicas }: MetricSources): readonly ReplicaState[] {
  return replica === null ? keyedReplicas : [replica.state(), ...keyedReplicas];
}

/** Leaves out removed nodes, whose last values would keep alerts firing. */
function samplesByPeer(
  isMember: MetricSources["isMember"],
  values: readonly (readonly [peer: number, value: number])[],
): readonly Sample[] {
  const ofMembers = values.filter(([peer]) => isMember(peer));
  return samplesBy("peer", ofMembers);
}

/** Returns the samples of a histogram, in seconds. */
function histogramSamples(
  name: string,
  { counts, sumMs }: Pick<Histogram, "counts" | "sumMs">,
  labels: Sample["labels"] = {},
  boundsMs: readonly number[] = BUCKET_BOUNDS_MS,
): readonly Sample[] {
  let total = 0;
  const samples: Sample[] = [];
  const bounds = [...boundsMs.map((ms) => String(ms / 1_000)), "+Inf"];
  for (const [index, le] of bounds.entries()) {
    total += counts[index]!;
    samples.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total });
  }
  samples.push({ metricName: `${name}_sum`, labels, value: sumMs / 1_000 });
  samples.push({ metricName: `${name}_count`, labels, value: total });
  return samples;
}

/** Returns a function that reads a value from the replica of the main group. */
function fromReplica(read: (state: ReturnType<Replica["state"]>) => number): Metric["read"] {
  return ({ replica }) => (replica === null ? [] : singleSample(read(replica.state())));
}

/** Returns a function that reads a figure of the node's data. There is none until the data folder is open. */
function fromData(read: (data: NonNullable<HostStatus["data"]>) => number): Metric["read"] {
  return ({ host }) => {
    const { data } = host.status();
    return data === undefined ? [] : singleSample(read(data));
  };
}

/** Returns a function that reads a value from the standby replicas of the groups that this node leads. */
function fromStandby(read: (groups: readonly NonNullable<ReplicaState["standby"]>[]) => number): Metric["read"] {
  return ({ replica, keyedReplicas }) =>
    singleSample(read([replica?.state(), ...keyedReplicas].flatMap((state) => state?.standby ?? [])));
}

function fromQueues(figure: "waiting" | "late" | "failed"): Metric["read"] {
  return ({ jobs }) => samplesBy("queue", jobs?.queues.map((queue) => [queue.name, queue[figure]] as const) ?? []);
}

/** All metrics of a node. `docs/reference/metrics.md` lists them. */
export const METRICS: readonly Metric[] = [
  {
    name: "quorate_build_info",
    type: "gauge",
    help: "Always 1. The label version is the release that this node runs.",
    read: () => [{ labels: { version: RELEASE }, value: 1 }],
  },
  {
    name: "quorate_write_duration_seconds",
    type: "histogram",
    help: "Time from the arrival of a client's write until its reply is ready.",
    read: ({ observation }) => histogramSamples("quorate_write_duration_seconds", observation.requests.writes),
  },
  {
    name: "quorate_write_stage_duration_seconds",
    type: "histogram",
    help: "Time that batches of writes spend in each stage on the leader: queue (until proposed), replicate (until a quorum has them on disk), apply.",
    read: ({ observation: { stages } }) =>
      (["queue", "replicate", "apply"] as const).flatMap((stage) =>
        histogramSamples("quorate_write_stage_duration_seconds", stages[stage], { stage }),
      ),
  },
  {
    name: "quorate_log_sync_duration_seconds",
    type: "histogram",
    help: "Time that the disk takes to make one write to the log durable.",
    read: ({ observation }) => histogramSamples("quorate_log_sync_duration_seconds", observation.disk.syncs),
  },
  {
    name: "quorate_transaction_attempts_total",
    type: "counter",
    help: "Attempts of transactions that this node has coordinated, by outcome: committed, or the cause of the abort.",
    read: ({ transactions }) => samplesBy("outcome", new Map([["committed", 0], ...transactions.outcomes])),
  },
  {
    name: "quorate_transactions_recovered_total",
    type: "counter",
    help: "Intents and commits of transactions that this node has finished because the node that drove them did not.",
    read: ({ transactions }) => singleSample(transactions.recovered),
  },
  {
    name: "quorate_entries_appended_total",
    type: "counter",
    help: "Entries that the replicas on this node have appended to the logs of q.log, by log.",
    read: ({ entries }) => [...entries.byLog].map(([log, { appended }]) => ({ labels: { log }, value: appended })),
  },
  {
    name: "quorate_entries_trimmed_total",
    type: "counter",
    help: "Entries that the replicas on this node have trimmed from the logs of q.log, by log.",
    read: ({ entries }) => [...entries.byLog].map(([log, { trimmed }]) => ({ labels: { log }, value: trimmed })),
  },
  {
    name: "quorate_effects_pending",
    type: "gauge",
    help: "Effects that the groups which this node leads have not delivered yet.",
    read: ({ effects }) => singleSample(effects.pending),
  },
  {
    name: "quorate_effects_failed",
    type: "gauge",
    help: "Pending effects whose delivery has failed at least once.",
    read: ({ effects }) => singleSample(effects.failed),
  },
  {
    name: "quorate_jobs_waiting",
    type: "gauge",
    help: "Jobs that are neither done nor failed, by queue. This includes those that run or are not due yet.",
    read: fromQueues("waiting"),
  },
  {
    name: "quorate_jobs_late",
    type: "gauge",
    help: "Jobs that wait for a worker more than a minute after they were added or became due, by queue.",
    read: fromQueues("late"),
  },
  {
    name: "quorate_jobs_failed",
    type: "gauge",
    help: "Jobs on the failed list, by queue.",
    read: fromQueues("failed"),
  },
  {
    name: "quorate_schedules_missed",
    type: "gauge",
    help: "1 if a scheduled run was due over a minute ago and no run has succeeded since, otherwise 0. The label schedule is the name of its lock.",
    read: ({ jobs }) =>
      samplesBy(
        "schedule",
        [...(jobs?.schedules ?? [])].map(([name, hasMissed]) => [name, Number(hasMissed)] as const),
      ),
  },
  {
    name: "quorate_timers_failing",
    type: "gauge",
    help: "Deployed rooms whose timer has failed on this node in the last 150 s, and has not succeeded here since.",
    read: ({ app }) => singleSample(app.failingTimers),
  },
  {
    name: "quorate_machine_stopped",
    type: "gauge",
    help: "1 for each state machine that a group of this node has stopped because its replicas differ, by machine, group and cause.",
    read: (sources) =>
      listReplicaStates(sources).flatMap(({ group, stops = [] }) =>
        stops.map(({ machine, cause }) => ({ labels: { machine, group, cause }, value: 1 })),
      ),
  },
  {
    name: "quorate_replicas_in_doubt",
    type: "gauge",
    help: "Replicas on this node whose state of a machine differs from another one. They take no checkpoints, so their logs grow.",
    read: (sources) => singleSample(listReplicaStates(sources).filter(({ isInDoubt }) => isInDoubt === true).length),
  },
  {
    name: "quorate_timers_stopped",
    type: "gauge",
    help: "Reducers and rooms of keyed machines whose timer has failed and is off, in the groups that this node leads.",
    read: ({ stoppedTimers }) => singleSample(stoppedTimers),
  },
  {
    name: "quorate_methods_slow",
    type: "gauge",
    help: "Deployed methods, queries and timers that were slow on this node in the last minute, and so run one call at a time.",
    read: ({ app }) => singleSample(app.slowMethods),
  },
  {
    name: "quorate_runners_lost_total",
    type: "counter",
    help: "Processes for deployed code that have died, or were stopped because a call took too much time or memory.",
    read: ({ app }) => singleSample(app.lostRunners),
  },
  {
    name: "quorate_clock_problems",
    type: "gauge",
    help: "Wrong clocks that this node has noticed while it set the date of a group.",
    read: ({ clockProblems }) => singleSample(clockProblems),
  },
  {
    name: "quorate_reads_total",
    type: "counter",
    help: "Reads that clients asked of this node.",
    read: ({ observation }) => singleSample(observation.requests.reads),
  },
  {
    name: "quorate_requests_refused_total",
    type: "counter",
    help: "Requests of clients that were refused and not applied, by error code. NO_LEADER is normal on followers: the client asks the leader next.",
    read: ({ observation }) => samplesBy("code", observation.requests.refused),
  },
  {
    name: "quorate_connections_refused_total",
    type: "counter",
    help: "Connections of clients and peers that were refused, by reason.",
    read: ({ counters }) =>
      samplesBy(
        "reason",
        Object.entries(counters)
          .filter(([name]) => name.startsWith("refused-"))
          .map(([name, count]) => [name.slice("refused-".length), count] as const),
      ),
  },
  {
    name: "quorate_events_total",
    type: "counter",
    help: "Events of this node by kind. It also writes them to standard error.",
    read: ({ observation }) => samplesBy("event", observation.eventCounts),
  },
  {
    name: "quorate_bugs_total",
    type: "counter",
    help: "Unexpected errors in the background work of this node. Each is a bug in Quorate, and the log has its stack.",
    read: ({ bugs }) => singleSample(bugs),
  },
  {
    name: "quorate_leader",
    type: "gauge",
    help: "Id of the node that leads, as far as this node knows; 0 if it knows none.",
    read: fromReplica(({ leader }) => leader),
  },
  {
    name: "quorate_is_leader",
    type: "gauge",
    help: "1 if this node leads and accepts writes, otherwise 0.",
    read: fromReplica(({ openBallot }) => (openBallot === 0 ? 0 : 1)),
  },
  {
    name: "quorate_leader_changes_total",
    type: "counter",
    help: "How often the leader changed, as seen by this node.",
    read: ({ observation }) => singleSample(observation.leaders.count),
  },
  {
    name: "quorate_elections_total",
    type: "counter",
    help: "Elections that this node started.",
    read: ({ observation }) => singleSample(observation.elections),
  },
  {
    name: "quorate_log_chosen_slot",
    type: "gauge",
    help: "Last slot of the log that this node knows to be chosen.",
    read: fromReplica(({ chosenTo }) => chosenTo),
  },
  {
    name: "quorate_log_applied_slot",
    type: "gauge",
    help: "Last slot of the log that this node has applied.",
    read: fromReplica(({ appliedTo }) => appliedTo),
  },
  {
    name: "quorate_peer_lag_slots",
    type: "gauge",
    help: "Number of chosen slots that a peer has not yet reported as applied. Peers report about once a second.",
    read: ({ observation, replica, isMember }) => {
      const chosenTo = replica?.state().chosenTo ?? 0;
      return samplesByPeer(
        isMember,
        [...observation.peersApplied].map(([peer, slot]) => [peer, Math.max(0, chosenTo - slot)] as const),
      );
    },
  },
  {
    name: "quorate_peer_connected",
    type: "gauge",
    help: "1 if the link to a peer is open, otherwise 0.",
    read: ({ transport, isMember }) =>
      samplesByPeer(
        isMember,
        transport.status().map(({ node, state }) => [node, state === "open" ? 1 : 0] as const),
      ),
  },
  {
    name: "quorate_peer_queue_bytes",
    type: "gauge",
    help: "Bytes that wait to be sent to a peer.",
    read: ({ transport, isMember }) =>
      samplesByPeer(
        isMember,
        transport.status().map(({ node, queuedBytes }) => [node, queuedBytes] as const),
      ),
  },
  {
    name: "quorate_queue_commands",
    type: "gauge",
    help: "Commands that wait to be proposed.",
    read: fromReplica(({ waiting }) => waiting),
  },
  {
    name: "quorate_queue_bytes",
    type: "gauge",
    help: "Size of the commands that wait to be proposed, in bytes.",
    read: fromReplica(({ waitingBytes }) => waitingBytes),
  },
  {
    name: "quorate_queue_delay_seconds",
    type: "gauge",
    help: "The longest that a request has waited for its turn in the last seconds, by queue: log, reads, watches, runner or etcd.",
    read: ({ host, replica, keyedReplicas, watchQueueMs, runnerQueueMs, etcdQueueMs }) => {
      const logMs = keyedReplicas.reduce(
        (most, { queueMs = 0 }) => Math.max(most, queueMs),
        replica?.state().queueMs ?? 0,
      );
      return samplesBy("queue", [
        ["log", logMs / 1_000],
        ["reads", (host.status().readQueueMs ?? 0) / 1_000],
        ["watches", watchQueueMs / 1_000],
        ["runner", runnerQueueMs / 1_000],
        ["etcd", etcdQueueMs / 1_000],
      ]);
    },
  },
  {
    name: "quorate_undecided_batches",
    type: "gauge",
    help: "Batches that this node proposed and that are not applied yet.",
    read: fromReplica(({ undecided }) => undecided),
  },
  {
    name: "quorate_log_disk_bytes",
    type: "gauge",
    help: "Size of the log on disk, with space that is reserved and not used yet, in bytes.",
    read: ({ host }) => singleSample(host.status().walBytes),
  },
  {
    name: "quorate_log_bytes",
    type: "gauge",
    help: "Bytes of the log on disk that are in use.",
    read: ({ host }) => singleSample(host.status().walBytesWritten),
  },
  {
    name: "quorate_disk_used_ratio",
    type: "gauge",
    help: "Share of the usable disk space, or of the budget, that the data and its reserves take. At 1, the node refuses more data.",
    read: ({ host }) => {
      const { diskUse } = host.status();
      return diskUse === undefined ? [] : singleSample(diskUse.usedShare);
    },
  },
  {
    name: "quorate_disk_full",
    type: "gauge",
    help: "1 if the disk has no space for the log, so that the node refuses writes, otherwise 0.",
    read: ({ host }) => flagSample(host.status().diskFull),
  },
  {
    name: "quorate_disk_stalled",
    type: "gauge",
    help: "1 if the log has records to write, and the disk has completed no write for 5 s, otherwise 0.",
    read: ({ health }) => flagSample(health.isDiskStalled),
  },
  {
    name: "quorate_paused_ratio",
    type: "gauge",
    help: "Share of the last 10 s in which the event loop was paused for 10 ms or more, by work or by the system.",
    read: ({ health }) => singleSample(health.pausedShare),
  },
  {
    name: "quorate_avoids_leading",
    type: "gauge",
    help: "1 if this node has recently been much slower than its peers, or unable to run the application, otherwise 0.",
    read: ({ health }) => flagSample(health.avoidsLeading),
  },
  {
    name: "quorate_data_bytes",
    type: "gauge",
    help: "Size of the newest snapshots of all groups on this node.",
    read: fromData(({ diskBytes }) => diskBytes),
  },
  {
    name: "quorate_cache_bytes",
    type: "gauge",
    help: "Estimated memory of the rooms, keys and cached blocks that the node can evict.",
    read: fromData(({ memoryBytes }) => memoryBytes),
  },
  {
    name: "quorate_cold_groups",
    type: "gauge",
    help: "Groups of which some rooms or keys are only on the disk of this node.",
    read: fromData(({ coldGroups }) => coldGroups),
  },
  {
    name: "quorate_cold_reads_total",
    type: "counter",
    help: "Non-blocking disk reads of rooms and keys that were not in memory.",
    read: fromData(({ coldReads }) => coldReads),
  },
  {
    name: "quorate_cold_read_seconds_total",
    type: "counter",
    help: "Time spent in non-blocking disk reads of rooms and keys, excluding the wait for a free thread.",
    read: fromData(({ coldReadMs }) => coldReadMs / 1_000),
  },
  {
    name: "quorate_unforeseen_reads_total",
    type: "counter",
    help: "Reads of rooms and keys from disk that have blocked the process.",
    read: fromData(({ unforeseenReads }) => unforeseenReads),
  },
  {
    name: "quorate_checkpoint_bytes_total",
    type: "counter",
    help: "Bytes that the checkpoints of all groups have written.",
    read: fromData(({ checkpointBytes }) => checkpointBytes),
  },
  {
    name: "quorate_damaged_blocks_total",
    type: "counter",
    help: "Unreadable places that this process has found in its data folder, including repaired ones.",
    read: ({ host }) => singleSample(host.status().faults.length),
  },
  {
    name: "quorate_memory_used_bytes",
    type: "gauge",
    help: "Memory in use that counts against quorate_memory_limit_bytes, excluding garbage.",
    read: ({ memory }) => singleSample(memory.use.usedBytes),
  },
  {
    name: "quorate_memory_limit_bytes",
    type: "gauge",
    help: "The memory limit that the node is closest to reaching. It warns at 60 %, and is full at 75 %. Evictable data counts for at most 10 % of the limit.",
    read: ({ memory }) => singleSample(memory.use.limitBytes),
  },
  {
    name: "quorate_memory_full",
    type: "gauge",
    help: "1 if the memory of this node is full, otherwise 0. A group refuses writes that add data once no quorum of its voters has free memory.",
    read: ({ memory }) => flagSample(memory.level === "full"),
  },
  {
    name: "quorate_oversized_keys",
    type: "gauge",
    help: "Keys of keyed state machines whose state is too large to read or watch as a whole.",
    read: ({ memory }) => singleSample(memory.oversizedKeys),
  },
  {
    name: "quorate_checkpoint_slot",
    type: "gauge",
    help: "Last slot that the newest checkpoint on disk covers.",
    read: fromReplica(({ checkpointTo }) => checkpointTo),
  },
  {
    name: "quorate_client_connections",
    type: "gauge",
    help: "Open connections of clients, including those of etcd's API.",
    read: ({ clients, etcd }) => singleSample(clients.connections() + etcd.connections),
  },
  {
    name: "quorate_etcd_calls_total",
    type: "counter",
    help: "Calls of etcd's API that this node has admitted, by method. A stream counts once.",
    read: ({ etcd }) => samplesBy("method", new Map([["Range", 0], ...etcd.calls])),
  },
  {
    name: "quorate_http_lock_requests_total",
    type: "counter",
    help: "Requests for locks over HTTP that this node has answered, by status.",
    read: ({ lockReplies }) => samplesBy("status", lockReplies),
  },
  {
    name: "quorate_client_requests_open",
    type: "gauge",
    help: "Requests that have no answer yet.",
    read: ({ clients }) => singleSample(clients.openRequests()),
  },
  {
    name: "quorate_watches",
    type: "gauge",
    help: "Open watches of clients on this node.",
    read: ({ replica, keyedReplicas }) =>
      // The node itself watches the catalog.
      singleSample(
        keyedReplicas.reduce((sum, { watchers }) => sum + watchers, Math.max(0, (replica?.state().watchers ?? 0) - 1)),
      ),
  },
  {
    name: "quorate_sessions",
    type: "gauge",
    help: "Living sessions of clients in the main group. Clients of keyed state machines have further sessions in other groups.",
    read: ({ state }) => (state === null ? [] : singleSample(state.sessions)),
  },
  {
    name: "quorate_locks",
    type: "gauge",
    help: "Locks in the cluster that are held or waited for. The number may be out of date: by up to 20 s with 10,000 locks, and by several minutes with 100,000 locks.",
    read: ({ state }) => (state === null ? [] : singleSample(state.locks)),
  },
  {
    name: "quorate_lock_waiters",
    type: "gauge",
    help: "Waiters in the queues of all locks in the cluster. It may be as out of date as quorate_locks.",
    read: ({ state }) => (state === null ? [] : singleSample(state.lockWaiters)),
  },
  {
    name: "quorate_lock_longest_wait_seconds",
    type: "gauge",
    help: "How long the oldest waiter for any lock had waited at the last write; 0 if there is none.",
    read: ({ state }) => (state === null ? [] : singleSample(state.longestLockWaitMs / 1_000)),
  },
  {
    name: "quorate_lock_wait_duration_seconds",
    type: "histogram",
    help: "Waits for locks that ended while this node led, by outcome: granted, or abandoned (by a timeout, a cancellation or the end of the session). An immediate grant is not a wait.",
    read: ({ locks }) =>
      Object.entries(locks.waits).flatMap(([outcome, waits]) =>
        histogramSamples("quorate_lock_wait_duration_seconds", waits, { outcome }, LOCK_WAIT_BOUNDS_MS),
      ),
  },
  {
    name: "quorate_lock_busy_tries_total",
    type: "counter",
    help: "Attempts to get a lock without waiting that found it busy while this node led.",
    read: ({ locks }) => singleSample(locks.busyTries),
  },
  {
    name: "quorate_locks_lost_total",
    type: "counter",
    help: "Locks that holders lost while this node led, by cause: expired (the session was not renewed, or the deadline of a lease or of holdMsMax has passed), closed (the client or the cluster ended the session before a release), or forced.",
    read: ({ locks }) => samplesBy("cause", Object.entries(locks.lost)),
  },
  {
    name: "quorate_main_group_underreplicated",
    type: "gauge",
    help: "1 if this node leads the main group, and the group lacks a vote: the node of a voter is down, or the voter has lost its vote or has not caught up. Otherwise 0.",
    read: fromReplica(({ voterLag }) => (voterLag >= LAG_SLOTS_MAX ? 1 : 0)),
  },
  {
    name: "quorate_groups",
    type: "gauge",
    help: "Groups of keyed state machines that have a replica on this node.",
    read: ({ groups }) => singleSample(groups.open),
  },
  {
    name: "quorate_standby_lag_seconds",
    type: "gauge",
    help: "Age of the oldest write that the standby site lacks, in the groups that this node leads.",
    read: fromStandby((groups) => Math.max(0, ...groups.map(({ lagMs }) => lagMs)) / 1_000),
  },
  {
    name: "quorate_standby_lag_entries",
    type: "gauge",
    help: "Log entries that the standby site lacks, in the groups that this node leads.",
    read: fromStandby((groups) => groups.reduce((sum, { lagSlots }) => sum + lagSlots, 0)),
  },
  {
    name: "quorate_standby_groups_out_of_sync",
    type: "gauge",
    help: "Groups that this node leads whose synchronous standby is silent or has not caught up.",
    read: fromStandby((groups) => groups.filter(({ state }) => state !== "in-sync" && state !== "asynchronous").length),
  },
  {
    name: "quorate_standby_risk",
    type: "gauge",
    help: "1 if this node sees that the standby protects less than it should, by cause: no-standby, standby-down, out-of-sync or no-arbiter. The cause writes-wait means that writes have stopped because of it.",
    read: ({ standbyRisks }) =>
      samplesBy(
        "cause",
        STANDBY_RISKS.map((risk) => [risk, Number(standbyRisks.includes(risk))]),
      ),
  },
  {
    name: "quorate_groups_led",
    type: "gauge",
    help: "Groups of keyed state machines that this node leads.",
    read: ({ groups }) => singleSample(groups.led),
  },
  {
    name: "quorate_groups_without_leader",
    type: "gauge",
    help: "Groups of keyed state machines whose replica on this node knows no leader, or has stopped. If this lasts, the keys of these groups may be unavailable.",
    read: ({ groups }) => singleSample(groups.withoutLeader),
  },
  {
    name: "quorate_groups_underreplicated",
    type: "gauge",
    help: "Groups of keyed state machines that this node leads and that lack a copy of their data: they have too few voters, the node of a voter is down, or the voter has not caught up.",
    read: ({ replica, keyedReplicas, wantedVoters }) => {
      const lagging = keyedReplicas.filter(({ voterLag }) => voterLag >= LAG_SLOTS_MAX);
      return singleSample(
        new Set([...lagging, ...findGroupsLackingVoters(replica?.state(), keyedReplicas, wantedVoters)]).size,
      );
    },
  },
  {
    name: "quorate_certificate_expiry_timestamp_seconds",
    type: "gauge",
    help: "When the certificate of this node or of its authority expires, in seconds since 1970. Missing without TLS.",
    read: ({ certificateEndsMs }) => (certificateEndsMs === null ? [] : singleSample(certificateEndsMs / 1_000)),
  },
  {
    name: "process_cpu_seconds_total",
    type: "counter",
    help: "Processor time that the process has used, in seconds.",
    read: () => {
      const { user, system } = process.cpuUsage();
      return singleSample((user + system) / 1e6);
    },
  },
  {
    name: "process_resident_memory_bytes",
    type: "gauge",
    help: "Memory of the process, in bytes.",
    read: () => singleSample(process.memoryUsage.rss()),
  },
  {
    name: "quorate_keyed_groups",
    type: "gauge",
    help: "Keyed groups in the cluster, including empty ones.",
    read: ({ ranges }) => singleSample(ranges.groups),
  },
  {
    name: "quorate_range_moves",
    type: "gauge",
    help: "Moves of ranges that run or wait in the cluster.",
    read: ({ ranges }) => singleSample(ranges.moves),
  },
  {
    name: "quorate_moved_slices_total",
    type: "counter",
    help: "Slices of ranges that this node has moved between groups.",
    read: ({ ranges }) => singleSample(ranges.slices),
  },
  {
    name: "quorate_moved_bytes_total",
    type: "counter",
    help: "Bytes of ranges that this node has moved between groups.",
    read: ({ ranges }) => singleSample(ranges.bytes),
  },
  {
    name: "quorate_repair_report",
    type: "gauge",
    help: "1 while quorate range report names possible losses.",
    read: ({ ranges }) => flagSample(ranges.hasRepairReport),
  },
];
