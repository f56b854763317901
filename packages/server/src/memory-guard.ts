import { type Clock, untilBeatMs } from "@quorate/base";
import type { KeyMemory } from "@quorate/machine";
import { type MemoryMeter, type MemorySample, type MemoryUse, SWEEP_MS } from "./memory-meter.ts";
import type { NodeEvent } from "./observe/node-event.ts";

/** `low`: the node warns. `full`: groups that have no quorum without it refuse writes that need memory. */
export type MemoryLevel = "ok" | "low" | "full";

/**
 * The shares of a limit at which the levels begin. The rest is for garbage, for requests in flight
 * and for snapshots. V8 gives up on a heap that stays above 80 %.
 */
const LOW_SHARE = 0.6;
const FULL_SHARE = 0.75;
/** See `HostOptions.memoryShortage`. Nodes of equal size stay below these shares, because their quorum refuses writes first. */
const SEVERE_SHARE = 0.8;
const CRITICAL_SHARE = 0.9;
/** Above this share, rooms and keyspaces give way, and stay on disk. They keep the second share in any case. */
const DATA_SHARE = 0.5;
const DATA_SHARE_MIN = 0.1;
/** A peak is shorter and lower than this. */
const PEAK_MS = 5_000;
const PEAK_SHARE_MAX = 0.95;
/** A process survives exceeding `memoryBytesMax`, and dead buffers alone can take half of a small one. */
const CHOSEN_PEAK_SHARE_MAX = 1.5;
/** A level ends this far below its beginning, so that it does not flap. */
const HYSTERESIS = 0.03;
/** The share of the heap for the decoded states of busy keys, while memory is fine and while it is not. */
const DECODED_SHARE = 1 / 8;
const DECODED_SHARE_IF_SHORT = 1 / 32;

/** Milliseconds between two calls of {@link MemoryGuard.check}. */
const CHECK_MS = 100;
/**
 * The same while the node _rests_: it is far from its limits, and since the last check it has neither written to its log,
 * nor collected garbage, nor changed the size of its data. These checks let keys grow idle, and notice runners that grow.
 */
const RESTING_CHECK_MS = 1_000;

/** Compares the memory of the process with its limits, and lets keyed machines encode their idle keys. */
export class MemoryGuard {
  level: MemoryLevel = "ok";
  shortage: "none" | "severe" | "critical" = "none";
  use: MemoryUse;
  readonly #meter: MemoryMeter;
  readonly #memoryBytesMax: number;
  readonly #keyed: readonly (readonly [machine: string, memory: KeyMemory])[];
  readonly #emit: (event: NodeEvent) => void;
  readonly #weighKeyPages: () => number;
  /** The host's estimate for its rooms and keyspaces: the last one, and that at the last full garbage collection. */
  #dataBytes = 0;
  #collectedDataBytes = 0;
  /** When these were last large. */
  #recentDataMs = -Infinity;
  /** The results of the last checks, without those that a later one has undercut. So the first is the lowest. */
  readonly #recent: { readonly atMs: number; readonly share: number }[] = [];
  /** The size of the idle keys and of the idempotency keys at the last check. */
  #keyBytes = 0;
  /** When the meter knows which buffers have survived the last full garbage collection. */
  #sweptMs = -Infinity;
  /** Null unless the checks run. */
  #clock: Clock | null = null;
  #cancelCheck: () => void = () => undefined;
  #isResting = false;
  /** Whether the node must not rest after the next check. */
  #isActive = false;

  /**
   * @param memoryBytesMax - see `MemoryLimits`.
   * @param weighKeyPages - see `Composite.weighKeyPages`.
   */
  constructor(
    meter: MemoryMeter,
    memoryBytesMax: number,
    machines: readonly { readonly name: string; readonly keyMemory?: KeyMemory }[],
    emit: (event: NodeEvent) => void,
    weighKeyPages: () => number = () => 0,
  ) {
    this.#meter = meter;
    this.#memoryBytesMax = memoryBytesMax;
    this.#keyed = machines.flatMap(({ name, keyMemory }) =>
      keyMemory === undefined ? [] : [[name, keyMemory] as const],
    );
    this.#emit = emit;
    this.#weighKeyPages = weighKeyPages;
    this.use = this.#findTightestUse(meter.read().live);
  }

  /** The number of keys whose state is too large to be read whole. */
  get oversizedKeys(): number {
    return this.#keyed.reduce((sum, [, memory]) => sum + memory.oversizedKeys, 0);
  }

  /** See `HostOptions.dataBytesMax`. Each full garbage collection corrects the errors of the estimate. */
  dataBytesMax(dataBytes: number): number {
    const { usedBytes, limitBytes } = this.use;
    if (dataBytes !== this.#dataBytes) this.wake();
    this.#dataBytes = dataBytes;
    return Math.max(DATA_SHARE_MIN * limitBytes, this.#collectedDataBytes + DATA_SHARE * limitBytes - usedBytes);
  }

  status(): Readonly<Record<string, string | number>> {
    const { level, use, oversizedKeys } = this;
    return { memory: level, memoryBytes: use.usedBytes, memoryBytesMax: use.limitBytes, oversizedKeys };
  }

  /** Checks regularly, until the returned function is called. */
  start(clock: Clock): () => void {
    this.#clock = clock;
    // At once, because the limit for decoded states must hold while the log is replayed.
    this.#checkAndWait(clock);
    this.#meter.onCollected((isFull) => {
      if (!isFull) return this.wake();
      this.#collectedDataBytes = this.#dataBytes;
      this.#sweptMs = clock.nowMs() + SWEEP_MS;
      // Fast writes can use up the rest of a small heap between two regular checks.
      this.check(clock.nowMs());
      this.wake();
    });
    return () => {
      this.#clock = null;
      this.#cancelCheck();
      this.#meter.close();
    };
  }

  /** Notes that the node may have taken memory. A check follows within `CHECK_MS`. */
  wake(): void {
    this.#isActive = true;
    if (!this.#isResting || this.#clock === null) return;
    this.#isResting = this.#isActive = false;
    this.#scheduleCheck(this.#clock, CHECK_MS);
  }

  #checkAndWait(clock: Clock): void {
    const nowMs = clock.nowMs();
    this.check(nowMs);
    this.#isResting = !this.#isActive && nowMs >= this.#sweptMs;
    this.#isActive = false;
    this.#scheduleCheck(clock, this.#isResting ? untilBeatMs(nowMs, RESTING_CHECK_MS) : CHECK_MS);
  }

  #scheduleCheck(clock: Clock, pauseMs: number): void {
    this.#cancelCheck();
    // A listener of an event may have stopped the node.
    if (this.#clock !== null) this.#cancelCheck = clock.after(pauseMs, () => this.#checkAndWait(clock));
  }

  check(nowMs: number): void {
    const decodedBytes = this.#meter.heapBytesMax * (this.level === "ok" ? DECODED_SHARE : DECODED_SHARE_IF_SHORT);
    for (const [machine, memory] of this.#keyed) {
      memory.sweep(nowMs, decodedBytes / this.#keyed.length);
      for (const what of memory.takeWarnings()) this.#emit({ kind: "keys-need-attention", machine, what });
    }
    const { live, present } = this.#meter.read();
    this.use = this.#findTightestUse(live);
    const share = this.#withoutPeak(this.use, nowMs);
    const level = this.#levelOf(share);
    this.shortage = this.#shortageOf(share);
    // Only a collection tells garbage from state. V8 may start the next one too late to refuse
    // writes in time, or, on a node that refuses them, never.
    const withGarbage = this.#findTightestUse(present);
    if (level !== "ok" && this.#levelOf(this.#shareOf(withGarbage)) === "full") this.#meter.requestCollection();
    // Evicted rows are old garbage, and V8 knows only the limit of its heap.
    else if (this.#dataBytes > 0 && withGarbage.usedBytes > FULL_SHARE * withGarbage.limitBytes)
      this.#meter.requestCollection(withGarbage.usedBytes > PEAK_SHARE_MAX * withGarbage.limitBytes);
    const keyBytes = this.#countKeyBytes();
    const isNearLimit = level !== "ok" || withGarbage.usedBytes >= LOW_SHARE * withGarbage.limitBytes;
    if (isNearLimit || keyBytes !== this.#keyBytes) this.#isActive = true;
    this.#keyBytes = keyBytes;
    if (level === this.level) return;
    this.level = level;
    this.#emit({ kind: `memory-${level}`, ...this.use });
  }

  /** Rooms and keyspaces give way first, so only what must stay in memory counts. */
  #shareOf({ usedBytes, limitBytes }: MemoryUse): number {
    return (usedBytes - Math.max(0, this.#collectedDataBytes - DATA_SHARE_MIN * limitBytes)) / limitBytes;
  }

  /** Buffers that die during a collection survive it, and checkpoints make many. So with much data, a short peak does not count. */
  #withoutPeak(use: MemoryUse, nowMs: number): number {
    const share = this.#shareOf(use);
    const recent = this.#recent;
    while (recent.length > 0 && recent.at(-1)!.share >= share) recent.pop();
    recent.push({ atMs: nowMs, share });
    while (recent[0]!.atMs <= nowMs - PEAK_MS) recent.shift();
    const hasData = this.#recentDataMs > nowMs - PEAK_MS;
    if (this.#dataBytes > (DATA_SHARE_MIN / 2) * use.limitBytes) this.#recentDataMs = nowMs;
    const peakMax = use.limit === "memoryBytesMax" ? CHOSEN_PEAK_SHARE_MAX : PEAK_SHARE_MAX;
    if (!hasData || use.limit === "heap" || share >= peakMax) return share;
    return recent[0]!.share;
  }

  #levelOf(share: number): MemoryLevel {
    if (share >= FULL_SHARE - (this.level === "full" ? HYSTERESIS : 0)) return "full";
    return share >= LOW_SHARE - (this.level === "ok" ? 0 : HYSTERESIS) ? "low" : "ok";
  }

  #shortageOf(share: number): MemoryGuard["shortage"] {
    // A process survives exceeding `memoryBytesMax`.
    if (share >= CRITICAL_SHARE && this.use.limit !== "memoryBytesMax") return "critical";
    return share >= SEVERE_SHARE - (this.shortage === "none" ? 0 : HYSTERESIS) ? "severe" : "none";
  }

  #countKeyBytes(): number {
    return this.#keyed.reduce((sum, [, memory]) => sum + memory.encodedBytes, this.#weighKeyPages());
  }

  #findTightestUse({ heapBytes, externalBytes }: MemorySample): MemoryUse {
    const { heapBytesMax, machineBytes } = this.#meter;
    const isChosen = this.#memoryBytesMax > 0;
    // Idle keys and idempotency keys are outside of the heap. But the machine may be shared, so without
    // `memoryBytesMax`, the size of the heap is all that says how much this process may take.
    const keyBytes = isChosen ? 0 : this.#countKeyBytes();
    const heap: MemoryUse = { usedBytes: heapBytes + keyBytes, limitBytes: heapBytesMax, limit: "heap" };
    const usedBytes = heapBytes + externalBytes;
    const whole: MemoryUse =
      isChosen && this.#memoryBytesMax < machineBytes
        ? { usedBytes, limitBytes: this.#memoryBytesMax, limit: "memoryBytesMax" }
        : { usedBytes, limitBytes: machineBytes, limit: "machine" };
    return heap.usedBytes / heap.limitBytes >= whole.usedBytes / whole.limitBytes ? heap : whole;
  }
}
