import type { Engine } from "@quorate/paxos";
import type { ReplicaContext } from "./context/replica-context.ts";

/** Each request makes the peer write a snapshot. So the pause between two grows with its size. */
const ASK_MS_MIN = 5_000;
const ASKED_BYTES_PER_MS = 4 << 10;

/** On a full disk, all groups of a node ask. So each waits this many times as long. */
const FULL_DISK_PATIENCE = 6;
/** A snapshot counts as smaller if it has at most this share of the present one. */
const SMALLER_SHARE = 7 / 8;

/**
 * Asks for a new snapshot in place of missing entries. If a state has outgrown this node's memory or disk, only a smaller
 * one helps, and the entries would lead there through every peak (rules 63 and 65).
 */
export class Shortcut {
  /** The size of the last snapshot that a peer has offered. */
  #offeredBytes = 0;
  readonly #context: ReplicaContext;
  readonly #engine: Engine;
  #askedMs = -Infinity;

  constructor(context: ReplicaContext, engine: Engine) {
    this.#context = context;
    this.#engine = engine;
  }

  askIfDiskIsTooSmall(to: readonly number[], nowMs: number, appliedTo: number): void {
    const { directory, store } = this.#context;
    if (directory.isOwnDiskStuck || store.refusedBytes(appliedTo) > 0) this.ask(to, nowMs, FULL_DISK_PATIENCE);
  }

  /** Notes an offer. Each installation writes to the log, so a stuck disk takes only the snapshots that free something. */
  hearSnapshot(bytes: number): boolean {
    const { directory, log, store } = this.#context;
    this.#offeredBytes = bytes;
    return !directory.isOwnDiskStuck || log.liveBytes > 0 || bytes <= SMALLER_SHARE * store.bytes;
  }

  /** Returns false if it is too early, or there is nothing to ask for. */
  ask(to: readonly number[], nowMs: number, patience: number = 1): boolean {
    const context = this.#context;
    const slot = this.#engine.missingTo ?? 0;
    if (slot === 0 || context.snapshotReceiver.isReceiving(context.group)) return false;
    if (nowMs - this.#askedMs < patience * Math.max(ASK_MS_MIN, this.#offeredBytes / ASKED_BYTES_PER_MS)) return false;
    this.#askedMs = nowMs;
    context.send(context.sender(), to, { kind: "snapshot-wanted", slot, position: 0 });
    return true;
  }
}
