import { totalmem } from "node:os";
import { constants, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { measureMemory } from "node:vm";
import { resourceLimits } from "node:worker_threads";
import { measureRunners } from "./app/start-runner.ts";

const MEBI = 1024 * 1024;
/** After a requested garbage collection, the next one waits this many times as long as it took. */
const COLLECTION_PAUSE_FACTOR = 20;
const URGENT_PAUSE_FACTOR = 1;
const COLLECTION_PAUSE_MS_MIN = 1_000;
/** V8 frees the dead buffers within this time after a full collection, even if cores are scarce. */
export const SWEEP_MS = 300;
/** The memory of the runners is measured this often. */
const RUNNERS_MS = 2_000;
/** By default, V8 makes a semi-space this many times smaller than the old generation, up to a limit. */
const SEMI_SPACE = { perOldGeneration: 64, bytesMax: 32 * MEBI };

/** Memory of the process, in bytes. */
export interface MemorySample {
  /** The old generation of the JavaScript heap. */
  readonly heapBytes: number;
  /** Buffers and everything else that the heap keeps alive. */
  readonly externalBytes: number;
}

/** The use of the limit that the node is closest to. */
export interface MemoryUse {
  readonly usedBytes: number;
  readonly limitBytes: number;
  /** What sets the limit. */
  readonly limit: "heap" | "machine" | "memoryBytesMax";
}

/** Measures the memory of this process. */
export interface MemoryMeter {
  /** The process aborts if the old generation outgrows this size. */
  readonly heapBytesMax: number;
  /** The memory of the container, or else of the machine, less what the runners of deployed code have. */
  readonly machineBytes: number;
  /** `live` is what survived the last full garbage collection; `present` includes garbage. */
  read(): { readonly live: MemorySample; readonly present: MemorySample };
  /** Starts an incremental garbage collection, unless the last one was too recent. An urgent one may follow sooner. */
  requestCollection(isUrgent?: boolean): void;
  /** Sets the function that is called after each garbage collection. */
  onCollected(listener: (isFull: boolean) => void): void;
  close(): void;
}

export function createMemoryMeter(): MemoryMeter {
  let live = takeSample();
  /** The buffers since the last collection. They count as live once V8 has had time to free the dead ones. */
  let unswept: { readonly bytes: number; readonly untilMs: number } | null = null;
  let [nextCollectionMs, nextUrgentMs] = [0, 0];
  let collected: (isFull: boolean) => void = () => undefined;
  const observer = new PerformanceObserver((list) => {
    if (!list.getEntries().some(isFullCollection)) return collected(false);
    const { heapBytes, externalBytes } = takeSample();
    live = { heapBytes, externalBytes: live.externalBytes };
    unswept = { bytes: externalBytes, untilMs: unswept?.untilMs ?? performance.now() + SWEEP_MS };
    collected(true);
  });
  observer.observe({ entryTypes: ["gc"] });
  const collect = async (): Promise<void> => {
    const startMs = performance.now();
    const startUsage = process.cpuUsage();
    nextCollectionMs = nextUrgentMs = Infinity;
    await collectGarbage();
    const endMs = performance.now();
    const { user, system } = process.cpuUsage(startUsage);
    // Time in which the process did not run must not delay the end of the refusals.
    const tookMs = Math.min(endMs - startMs, (user + system) / 1_000);
    nextCollectionMs = endMs + Math.max(COLLECTION_PAUSE_MS_MIN, tookMs * COLLECTION_PAUSE_FACTOR);
    nextUrgentMs = endMs + Math.max(SWEEP_MS, tookMs * URGENT_PAUSE_FACTOR);
  };
  const machineBytes = Math.min(totalmem(), process.constrainedMemory() || Infinity);
  let runners = { bytes: 0, lastBytes: 0, untilMs: 0 };
  return {
    heapBytesMax: findHeapBytesMax(machineBytes),
    get machineBytes() {
      // A runner that grows is stopped soon, so it must not make the node refuse writes meanwhile.
      if (performance.now() >= runners.untilMs) {
        const bytes = measureRunners();
        runners = {
          bytes: Math.min(bytes, runners.lastBytes),
          lastBytes: bytes,
          untilMs: performance.now() + RUNNERS_MS,
        };
      }
      return Math.max(machineBytes / 2, machineBytes - runners.bytes);
    },
    read() {
      const present = takeSample();
      // V8 frees memory for a while after the collection has ended.
      unswept &&= { ...unswept, bytes: Math.min(unswept.bytes, present.externalBytes) };
      if (unswept !== null && performance.now() >= unswept.untilMs)
        [live, unswept] = [{ ...live, externalBytes: unswept.bytes }, null];
      live = {
        heapBytes: Math.min(live.heapBytes, present.heapBytes),
        externalBytes: Math.min(live.externalBytes, present.externalBytes),
      };
      return { live, present };
    },
    requestCollection(isUrgent = false) {
      // A runtime without `measureMemory` is not asked again. Its own collections still count.
      if (performance.now() >= (isUrgent ? nextUrgentMs : nextCollectionMs))
        collect().catch(() => (nextCollectionMs = nextUrgentMs = Infinity));
    },
    onCollected: (listener) => void (collected = listener),
    close: () => observer.disconnect(),
  };
}

/**
 * Node has no other way to start a collection that does not stop the process for seconds. Its warning
 * that `measureMemory` is experimental would mislead an operator, and break a log of JSON lines. It is
 * emitted synchronously, so no other warning can be lost.
 */
function collectGarbage(): Promise<unknown> {
  const emitWarning: unknown = Reflect.get(process, "emitWarning");
  Reflect.set(process, "emitWarning", () => undefined);
  try {
    return measureMemory({ execution: "eager" });
  } finally {
    Reflect.set(process, "emitWarning", emitWarning);
  }
}

function isFullCollection(entry: object): boolean {
  return (
    (entry as { readonly detail?: { readonly kind?: number } }).detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR
  );
}

function takeSample(): MemorySample {
  const { used_heap_size: usedBytes, external_memory: externalBytes } = getHeapStatistics();
  const youngBytes = getHeapSpaceStatistics().find((space) => space.space_name === "new_space")?.space_used_size ?? 0;
  return { heapBytes: usedBytes - youngBytes, externalBytes };
}

/** V8 reports only the sum of both generations, so the limit of the old one follows from the options. */
function findHeapBytesMax(machineBytes: number): number {
  const bothBytes = getHeapStatistics().heap_size_limit;
  const oldBytes =
    (machineBytes * readOption("max-old-space-size-percentage")) / 100 ||
    (readOption("max-old-space-size") || (resourceLimits.maxOldGenerationSizeMb ?? 0)) * MEBI;
  if (oldBytes > 0) return Math.min(bothBytes, Math.floor(oldBytes / MEBI) * MEBI);
  // The young generation has the size of three semi-spaces. V8 rounds a chosen size up to a power of two.
  const chosenMebibytes = readOption("max-semi-space-size");
  const semiBytes =
    chosenMebibytes > 0
      ? 2 ** Math.ceil(Math.log2(chosenMebibytes)) * MEBI
      : Math.min(SEMI_SPACE.bytesMax, bothBytes / (SEMI_SPACE.perOldGeneration + 3));
  return Math.floor(bothBytes - 3 * semiBytes);
}

/** Returns the value of a numeric option of this process, or 0. */
function readOption(name: string): number {
  const options = [process.env["NODE_OPTIONS"] ?? "", ...process.execArgv].join(" ").replaceAll("_", "-");
  return Number([...options.matchAll(new RegExp(`-${name}[= ]"?([\\d.]+)`, "g"))].at(-1)?.[1] ?? 0);
}
