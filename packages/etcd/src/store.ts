import { type Clock, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import {
  ETCD_IMPORTS_SINCE,
  ETCD_SINCE,
  etcdAddressOf,
  etcdCodecs,
  type EtcdCommand,
  type EtcdDone,
  type EtcdQuery,
  type EtcdRefusal,
  type EtcdStatus,
  isRefusal,
  KV_NAME,
  kvCodecs,
  type WatchRequest,
} from "@quorate/kv";
import type { Replica } from "@quorate/log";
import { type CallOptions, Reader, type Reply, type Watcher } from "@quorate/machine";
import { etcdError, fromRefusal } from "./errors.ts";
import type { Sent } from "./messages.ts";

/** The same as etcd's default. */
const TIME_LIMIT = { timeoutMs: 7_000 };
/** A read then fails, so that its client can ask another node within the 5 s that `etcdctl` allows. */
const READ_WAIT_MS = 4_000;
const RETRY_MS = 25;
/** For the commands under way, including those whose clients have given up. */
const PENDING_BYTES_MAX = 256 << 20;
const WATCH_TURN_MS = 10;
/** Most elections are shorter. */
const LEADERLESS_MS = 1_000;
/** All versions of the store answer it. */
const PROBE = kvCodecs.query.encode({ kind: "status" });
/** After this long without a leader, clients have lost their connections, or wait longer between their attempts. */
const OUTAGE_MS = 1_500;

export type Level = "linearizable" | "session";
type DoneOf<Kind> = Extract<EtcdDone, { readonly kind: Kind }>;

/** What the face needs from its node. */
export interface FaceNode {
  readonly node: number;
  readonly clock: Clock;
  readonly clusterId: number;
  /** That of the main group. */
  readonly replica: Replica;
  /** Has the main group apply a command once, under whichever leader. */
  call(machine: string, command: Uint8Array, options: CallOptions): Promise<Reply>;
  /** See `Bugs.triage`. */
  triage(error: unknown): QuorateError;
  describeNode(node: number): Promise<NodeFacts>;
}

/** `url` is empty if the node has no port for etcd's clients, or has never answered. */
export interface NodeFacts {
  readonly peerUrl: string;
  readonly url: string;
  /** Whether it lacks disk space or memory for writes. */
  readonly isFull: boolean;
}

/** The key-value store as one node reaches it: writes go to the leader, reads and watches to the local replica. */
export class Store {
  readonly node: FaceNode;
  /** Whether `#seenRevision` includes the `open` of this cluster. Earlier revisions may mislead clients. */
  #isOpen = false;
  /** The size of the ranges that are being put together from pages. */
  collectedBytes = 0;
  /** The highest revision of the log that a client of this node may know of. */
  #seenRevision = 0;
  #pendingBytes = 0;
  #watchesUntilMs: number | null = null;
  #term: number;
  #leaderlessSinceMs = Infinity;
  /** When a quorum last confirmed a leader. */
  #confirmedMs = -Infinity;
  #confirmedTerm = -1;
  #owesResume = false;
  #opening: Promise<void> | null = null;

  constructor(node: FaceNode) {
    this.node = node;
    this.#term = node.replica.state().ballot;
    node.replica.followLeader(() => (this.#term = node.replica.state().ballot));
  }

  /** Whether the last `probe` has found a leader. */
  get isConfirmed(): boolean {
    return this.#confirmedMs !== -Infinity && this.#leaderlessSinceMs === Infinity;
  }

  get isLeaderless(): boolean {
    return this.#leaderlessSinceMs !== Infinity && this.node.clock.nowMs() - this.#leaderlessSinceMs >= LEADERLESS_MS;
  }

  header(revision: number): Sent<"Header"> {
    return { cluster_id: this.node.clusterId, member_id: this.node.node, revision, raft_term: this.#term };
  }

  /** Does nothing if the store is open, but a failover may lose the command. */
  open(): Promise<void> {
    return (this.#opening ??= this.#open().finally(() => (this.#opening = null)));
  }

  /** Finds out whether a quorum confirms a leader, and this replica keeps up with it. */
  async probe(): Promise<boolean> {
    const startedMs = this.node.clock.nowMs();
    const isConfirmed = await new Promise<boolean>((resolve) =>
      this.node.replica.read("linearizable", 0, KV_NAME, PROBE, (error) =>
        resolve(error === null || error.code === "OVERLOADED"),
      ),
    );
    if (!isConfirmed) {
      this.#leaderlessSinceMs = Math.min(this.#leaderlessSinceMs, startedMs);
      return false;
    }
    const nowMs = this.node.clock.nowMs();
    // A slow answer alone is no outage. Otherwise, a stall now and then would keep long leases alive for ever.
    const wasMissing = this.#leaderlessSinceMs !== Infinity || this.#term !== this.#confirmedTerm;
    this.#owesResume ||= wasMissing && nowMs - this.#confirmedMs >= OUTAGE_MS;
    [this.#leaderlessSinceMs, this.#confirmedMs, this.#confirmedTerm] = [Infinity, nowMs, this.#term];
    return true;
  }

  /**
   * Gives each lease its full TTL again, if this node leads after an outage. Unlike in etcd, a quick change of leader does
   * not, because leases would then never end while leaders keep changing.
   */
  async resumeLeases(): Promise<void> {
    if (!this.#owesResume) return;
    const { leader, versions } = this.node.replica.state();
    if (leader === this.node.node && versions.get(KV_NAME)! >= ETCD_IMPORTS_SINCE)
      await this.command({ kind: "resume" });
    this.#owesResume = false;
  }

  async tryCommand(command: EtcdCommand): Promise<EtcdDone | EtcdRefusal> {
    if (!this.#isOpen && command.kind !== "open") await this.open();
    if (this.#pendingBytes > PENDING_BYTES_MAX && command.kind !== "renew") throw etcdError("too many requests");
    const bytes = etcdCodecs.command.encode(command);
    this.#pendingBytes += bytes.length;
    try {
      return this.#decode(await this.node.call(etcdAddressOf(command), bytes, TIME_LIMIT));
    } finally {
      this.#pendingBytes -= bytes.length;
    }
  }

  async command<Kind extends EtcdDone["kind"]>(command: EtcdCommand): Promise<DoneOf<Kind>> {
    return unlessRefused<Kind>(await this.tryCommand(command));
  }

  /** @param connection - that of the client, if the query may be costly or frequent. Connections take turns. */
  query<Kind extends EtcdDone["kind"]>(query: EtcdQuery, level: Level, connection?: string): Promise<DoneOf<Kind>> {
    if (this.#isOpen) return this.#query<Kind>(query, level, connection);
    return this.open().then(() => this.#query<Kind>(query, level, connection));
  }

  /** Waits through an election. */
  async #query<Kind extends EtcdDone["kind"]>(
    query: EtcdQuery,
    level: Level,
    connection?: string,
  ): Promise<DoneOf<Kind>> {
    const { clock, replica } = this.node;
    const bytes = etcdCodecs.query.encode(query);
    if (connection !== undefined) new Reader(`etcd's client at ${connection}`).waitFor(bytes);
    for (let endMs: number | undefined; ; await pause(clock, RETRY_MS)) {
      const reply = await new Promise<Reply | QuorateError>((resolve) =>
        replica.read(level, this.#seenRevision, KV_NAME, bytes, (error, answer) => resolve(error ?? answer)),
      );
      if (!(reply instanceof QuorateError)) return unlessRefused<Kind>(this.#decode(reply));
      endMs ??= clock.nowMs() + READ_WAIT_MS;
      if (reply.code !== "NO_LEADER" || clock.nowMs() >= endMs) throw reply;
    }
  }

  status(level: Level): Promise<EtcdStatus> {
    return this.query<"status">({ kind: "status" }, level);
  }

  /** Each watch that resumes may scan the whole history, and hundreds resume when a node dies. */
  hasTimeForWatches(): boolean {
    const { clock } = this.node;
    if (this.#watchesUntilMs !== null) return clock.nowMs() < this.#watchesUntilMs;
    this.#watchesUntilMs = clock.nowMs() + WATCH_TURN_MS;
    clock.endOfTurn(() => (this.#watchesUntilMs = null));
    return true;
  }

  watch(request: WatchRequest, wake: () => void): Promise<Watcher<Uint8Array>> {
    return new Promise((resolve, reject) =>
      this.node.replica.watch(this.#seenRevision, KV_NAME, etcdCodecs.watch.encode(request), wake, (error, watcher) =>
        error === null ? resolve(watcher) : reject(error),
      ),
    );
  }

  async #open(): Promise<void> {
    const { clusterId, replica } = this.node;
    // A new log has no machines yet.
    const version = replica.state().versions.get(KV_NAME);
    if (version !== undefined && version < ETCD_SINCE) {
      const why = `etcd's API needs version ${ETCD_SINCE} of "${KV_NAME}", which is not in force`;
      throw new QuorateError("NOT_ACTIVE", `${why}. See: quorate upgrade status`, { outcome: "not-applied" });
    }
    if (version === undefined || (await this.#query<"status">({ kind: "status" }, "session")).clusterId !== clusterId)
      await this.command({ kind: "open", clusterId });
    this.#isOpen = true;
  }

  #decode({ bytes, revision }: Reply): EtcdDone | EtcdRefusal {
    this.#seenRevision = Math.max(this.#seenRevision, revision);
    return etcdCodecs.result.decode(bytes);
  }
}

export function unlessRefused<Kind extends EtcdDone["kind"]>(result: EtcdDone | EtcdRefusal): DoneOf<Kind> {
  if (isRefusal(result)) throw fromRefusal(result);
  return result as DoneOf<Kind>;
}
