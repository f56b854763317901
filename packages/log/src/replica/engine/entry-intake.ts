import type { Entry, Message } from "@quorate/paxos";
import type { ReplicaContext } from "../context/replica-context.ts";

/** Delay between two requests for missing entries while the log is nearly full. */
const FETCH_INTERVAL_MS = 1_000;

/** Why a replica cannot take more entries. */
export interface IntakeLimits extends Pick<ReplicaContext, "isLogNearlyFull" | "hasWriteBacklog"> {
  /** Whether it lacks chosen entries, and keeps too many later ones in memory. */
  isTooFarAhead(): boolean;
  /** See `MemoryPause.isOn`. */
  isPaused(): boolean;
}

/**
 * So many bytes in answer to a fetch are taken despite a backlog. The first entries of a burst may cause one
 * themselves, and dropping the others would cost a far follower several round trips and its window.
 */
const FETCH_CREDIT_BYTES = 64 * 1024;

/**
 * Decides whether this node can store more entries from its peers. If it cannot, it drops them, and
 * requests them again later. Messages without commands, such as heartbeats and promises, always
 * pass.
 */
export class EntryIntake {
  readonly #log: IntakeLimits;
  #lastFetchMs = -Infinity;
  #creditBytes = 0;
  /** Sends the request that waits for the disk; null if there is none. */
  #heldFetch: (() => void) | null = null;

  constructor(log: IntakeLimits) {
    this.#log = log;
  }

  /**
   * Returns the counter of the reason why this node must drop `message`; `null` if it can store the
   * entries.
   *
   * - If the disk is slower than the group, the waiting entries would otherwise need more and more
   *   memory. So would those that wait behind a gap while the replica copies its group (rule 63).
   * - If the log is nearly full, the remaining space is kept for elections, in which nodes must write
   *   their promises to disk. Without this space, no node could be elected after the death of the
   *   leader.
   */
  findDropReason(message: Message): `entries-${"above-backlog" | "without-space" | "without-memory"}` | null {
    if (message.kind !== "accept" && message.kind !== "learn") return null;
    const isBatch = ({ kind }: Entry): boolean => kind === "batch";
    const meetsBacklog = this.#log.hasWriteBacklog() && message.entries.some(isBatch);
    if (meetsBacklog && !(message.kind === "learn" && this.#takeCredit(message.entries)))
      return "entries-above-backlog";
    const lacksMemory = this.#log.isPaused() || (message.kind === "accept" && this.#log.isTooFarAhead());
    if (lacksMemory && message.entries.some(isBatch)) return "entries-without-memory";
    if (!this.#log.isLogNearlyFull()) return null;
    // Entries that a new leader proposes again must be stored, because the leader accepts no
    // commands until they are chosen.
    const isNew = message.kind === "learn" ? () => true : ({ origin }: Entry) => origin === message.ballot;
    return message.entries.some((entry) => isBatch(entry) && isNew(entry)) ? "entries-without-space" : null;
  }

  #takeCredit(entries: readonly Entry[]): boolean {
    for (const { bytes } of entries) this.#creditBytes -= bytes.length;
    return this.#creditBytes > 0;
  }

  /**
   * Calls `send`, which asks a peer for missing entries, unless this node would drop them. The peer
   * would send up to 1 MiB each time. If the log is nearly full, this node can still store some
   * entries, so it asks once per second. The engine repeats its requests.
   */
  sendFetch(nowMs: number, send: () => void): void {
    if (this.#log.isLogNearlyFull() && nowMs - this.#lastFetchMs < FETCH_INTERVAL_MS) return;
    this.#heldFetch = () => {
      this.#lastFetchMs = nowMs;
      this.#creditBytes = FETCH_CREDIT_BYTES;
      send();
    };
    this.resumeFetch();
  }

  /**
   * Sends the last request for entries once the disk has caught up. The engine repeats it only after
   * a heartbeat interval, and at that pace a node may never reach the others.
   */
  resumeFetch(): void {
    const send = this.#heldFetch;
    if (send === null || this.#log.hasWriteBacklog()) return;
    this.#heldFetch = null;
    send();
  }
}
