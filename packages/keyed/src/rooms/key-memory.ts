import { Knob } from "@quorate/base";
import type { KeyMemory } from "@quorate/machine";

/** A key stays decoded once it is used twice within this time, and until it is unused for this time. */
const BUSY_SECONDS = /* @__PURE__ */ new Knob("rooms.busySeconds", 10);
/** A large state costs more to decode and encode than the rest of a call, so it counts as busy for longer. */
const LARGE_BYTES = 16 << 10;
const LARGE_BUSY_FACTOR = 6;
/** The limit for decoded states until the first `sweep`, which only a node calls. */
const DECODED_BYTES_DEFAULT = 32 << 20;
/** These limit the pause that one step and one sweep cause. */
const STEP_VISITS_MAX = 16;
const SWEEP_VISITS_MAX = 2_000;
const SWEEP_BYTES_MAX = 4 << 20;
/** While memory suffices, a sweep ends after so many keys that are still busy. Each visit is a cache miss. */
const SWEEP_BUSY_MAX = 200;
const WARNINGS_MAX = 10;

/** What one replica has. */
export interface KeyUsage {
  bytes: number;
  decodedWeight: number;
  oversizedKeys: number;
}

/** A key that is kept decoded. */
export interface BusyKey {
  /** See `StateCodec.weigh`. */
  weight: number;
  readonly usage: KeyUsage;
  usedSecond: number;
  /** Cleared when the search for a key to encode passes by. */
  isRecent: boolean;
  /** Encodes the state and calls `remove`, unless the key must stay decoded. */
  evict(): void;
}

/**
 * Decides which keys of one definition stay decoded, by the CLOCK algorithm. All groups share it,
 * because they share the heap. Nothing here is replicated, and nothing here may affect a result.
 */
export class BusyKeys implements KeyMemory {
  /** The time of the last sweep. */
  second = 0;
  readonly #keys = new Set<BusyKey>();
  #hand: Iterator<BusyKey, undefined> = this.#keys.values();
  #weight = 0;
  #weightMax = DECODED_BYTES_DEFAULT;
  readonly #usages = new Set<KeyUsage>();
  /** A replica that was closed or replaced takes memory until it is collected. */
  readonly #collected = new FinalizationRegistry<KeyUsage>((usage) => this.#usages.delete(usage));
  readonly #warnings = new Set<string>();

  get encodedBytes(): number {
    let sum = 0;
    for (const { bytes } of this.#usages) sum += bytes;
    return sum;
  }

  get oversizedKeys(): number {
    let sum = 0;
    for (const { oversizedKeys } of this.#usages) sum += oversizedKeys;
    return sum;
  }

  /** Returns counters that are part of the sums while `owner` exists. */
  createUsage(owner: object): KeyUsage {
    const usage = { bytes: 0, decodedWeight: 0, oversizedKeys: 0 };
    this.#usages.add(usage);
    this.#collected.register(owner, usage);
    return usage;
  }

  /** Whether a key of this rough size that was last used in `second` counts as busy. */
  isBusy(second: number, bytes: number): boolean {
    return this.second - second < BUSY_SECONDS.value * (bytes < LARGE_BYTES ? 1 : LARGE_BUSY_FACTOR);
  }

  add(key: BusyKey): void {
    this.#keys.add(key);
    this.#addWeight(key, key.weight);
  }

  reweigh(key: BusyKey, weight: number): void {
    this.#addWeight(key, weight - key.weight);
    key.weight = weight;
  }

  remove(key: BusyKey): void {
    if (this.#keys.delete(key)) this.#addWeight(key, -key.weight);
  }

  #addWeight({ usage }: BusyKey, weight: number): void {
    this.#weight += weight;
    usage.decodedWeight += weight;
  }

  /** Encodes some keys other than `spared` if too many are decoded. */
  makeRoom(spared: BusyKey | null): void {
    for (let visits = 0; this.#weight > this.#weightMax && visits < STEP_VISITS_MAX; visits++) {
      const key = this.#next();
      if (key.isRecent) key.isRecent = false;
      else if (key !== spared) key.evict();
    }
  }

  sweep(nowMs: number, decodedBytesMax: number): void {
    this.second = Math.floor(nowMs / 1_000);
    this.#weightMax = decodedBytesMax;
    const weightMin = this.#weight - SWEEP_BYTES_MAX;
    let busyCount = 0;
    for (let visits = Math.min(SWEEP_VISITS_MAX, this.#keys.size); visits > 0 && this.#weight > weightMin; visits--) {
      const key = this.#next();
      if (!this.isBusy(key.usedSecond, key.weight) || (this.#weight > this.#weightMax && !key.isRecent)) key.evict();
      else busyCount++;
      key.isRecent = false;
      if (busyCount >= SWEEP_BUSY_MAX && this.#weight <= this.#weightMax) return;
    }
  }

  warn(what: string): void {
    if (this.#warnings.size < WARNINGS_MAX) this.#warnings.add(what);
  }

  takeWarnings(): readonly string[] {
    const warnings = [...this.#warnings];
    this.#warnings.clear();
    return warnings;
  }

  /** There must be a key. */
  #next(): BusyKey {
    return this.#hand.next().value ?? (this.#hand = this.#keys.values()).next().value!;
  }
}
