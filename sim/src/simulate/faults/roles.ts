/** Guesses which processes are replicas of one service, and which of them lead. A wrong guess only makes faults less useful. */
import type { CompiledProcess } from "../options.ts";

/** A process leads for this long after a broadcast. */
const LEAD_MS = 250;

export class Roles {
  /** The largest set of processes that have the same module, or main functions with the same text. */
  readonly replicas: readonly string[];
  readonly spared: readonly string[];
  readonly entries: readonly string[];
  readonly databases: readonly string[];
  readonly #lastSends = new Map<string, { readonly atMs: number; readonly peer: string }>();
  readonly #broadcastsMs = new Map<string, number>();

  constructor(mains: Readonly<Record<string, CompiledProcess>>, databases: readonly string[]) {
    this.spared = Object.keys(mains).filter((name) => mains[name]!.isSpared);
    this.entries = Object.keys(mains).filter((name) => mains[name]!.isEntry);
    this.databases = databases;
    const groups = new Map<string, string[]>();
    for (const [name, main] of Object.entries(mains)) {
      if (this.databases.includes(name)) continue;
      const code = main.code ?? String(main);
      groups.getOrInsert(code, []).push(name);
    }
    this.replicas = [...groups.values()].sort((one, other) => other.length - one.length)[0] ?? [];
  }

  mayBeReplica(name: string): boolean {
    return this.replicas.length < 2 || this.replicas.includes(name);
  }

  noteSend(name: string, peer: string, nowMs: number): void {
    const last = this.#lastSends.get(name);
    // A replica that has only one peer cannot broadcast.
    const isToOnlyPeer = this.replicas.length === 2 && this.replicas.includes(name) && this.replicas.includes(peer);
    if (isToOnlyPeer || (last?.atMs === nowMs && last.peer !== peer)) this.#broadcastsMs.set(name, nowMs);
    this.#lastSends.set(name, { atMs: nowMs, peer });
  }

  hasLeader(nowMs: number): boolean {
    return this.replicas.some((name) => this.leads(name, nowMs));
  }

  /** If no replica ever broadcasts, then another process leads them, as a coordinator does. */
  leads(name: string, nowMs: number): boolean {
    if (nowMs - (this.#broadcastsMs.get(name) ?? -Infinity) > LEAD_MS) return false;
    return this.replicas.includes(name) || !this.replicas.some((replica) => this.#broadcastsMs.has(replica));
  }
}
