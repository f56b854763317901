/**
 * `node:perf_hooks` in a simulated process. Its code takes no virtual time, so its event loop is always idle. Observers
 * get its own marks, measures and timed functions, and nothing that Node measures in real time, such as `gc`.
 */
import perfHooks, {
  createHistogram,
  PerformanceEntry,
  PerformanceObserver,
  type RecordableHistogram,
} from "node:perf_hooks";
import { findProcess, outsideOfRun, type VirtualPlatform } from "./context.ts";
import { divertProperty, type Method, type Patch, type PatchedCall } from "./patches.ts";
import { createEntry, Timeline } from "./timeline.ts";

type Utilization = ReturnType<typeof performance.eventLoopUtilization>;

const timelines = new WeakMap<VirtualPlatform, Timeline>();
const performancePrototype = Object.getPrototypeOf(perfHooks.performance) as object;

function findTimeline(): Timeline | undefined {
  const life = findProcess();
  if (life === undefined) return undefined;
  return timelines.getOrInsertComputed(life, () => new Timeline(life.clock));
}

/** The stand-in for the trap of `performance.mark`. */
export function mark(...values: Parameters<Timeline["mark"]>): PerformanceEntry {
  return findTimeline()!.mark(...values);
}

/** Returns the function that restores it. */
export function divertTimeOrigin(): () => void {
  return divertProperty(performancePrototype, "timeOrigin", findTimeline);
}

/** Libraries import these by name, so they must stay between runs. */
export const monitorPatches: readonly Patch[] = [
  inLife(perfHooks, "monitorEventLoopDelay", (_timeline, { values }) => monitorIdleLoop(...(values as []))),
  inLife(perfHooks, "eventLoopUtilization", measureIdleLoop),
  inLife(perfHooks, "timerify", timerify),
];

export const timelinePatches: readonly Patch[] = [
  ofPerformance("measure", (timeline, ...values: Parameters<Timeline["measure"]>) => timeline.measure(...values)),
  ofPerformance("clearMarks", (timeline, name?: string) => timeline.clear("mark", name)),
  ofPerformance("clearMeasures", (timeline, name?: string) => timeline.clear("measure", name)),
  ofPerformance("getEntries", (timeline) => timeline.list(undefined)),
  ofPerformance("getEntriesByType", (timeline, type: string) => timeline.list(type)),
  ofPerformance("getEntriesByName", (timeline, name: string, type?: string) => timeline.list(type, name)),
  inLife(performancePrototype, "eventLoopUtilization", measureIdleLoop),
  inLife(performancePrototype, "timerify", timerify),
  inLife(PerformanceObserver.prototype, "observe", (timeline, { self, values, proceed }) => {
    // Node checks the options.
    outsideOfRun(() => {
      proceed();
      (self as PerformanceObserver).disconnect();
    });
    timeline.observe(self as PerformanceObserver, values[0] as object);
  }),
  inLife(
    PerformanceObserver.prototype,
    "takeRecords",
    (timeline, { self, proceed }) => timeline.takeRecords(self as PerformanceObserver) ?? proceed(),
  ),
  inLife(PerformanceObserver.prototype, "disconnect", (timeline, { self, proceed }) => {
    timeline.disconnect(self as PerformanceObserver);
    return proceed();
  }),
];

function inLife(target: object, name: string, handle: (timeline: Timeline, call: PatchedCall) => unknown): Patch {
  return {
    target,
    names: [name],
    handle: (call) => (call.context.process === undefined ? call.proceed() : handle(findTimeline()!, call)),
  };
}

function ofPerformance(name: string, method: (timeline: Timeline, ...values: never[]) => unknown): Patch {
  return inLife(performancePrototype, name, (timeline, { values }) => method(timeline, ...(values as never[])));
}

function measureIdleLoop(_timeline: Timeline, { values }: PatchedCall): Utilization {
  const [first, second] = values as (Utilization | undefined)[];
  const idle = first && second ? first.idle - second.idle : performance.now() - (first?.idle ?? 0);
  return { idle, active: 0, utilization: 0 };
}

/** Each sample of an idle loop equals the resolution, so one stands for all. */
function monitorIdleLoop({ resolution = 10 }: { readonly resolution?: number } = {}): object {
  const histogram = createHistogram();
  const clear = histogram.reset.bind(histogram);
  let isEnabled = false;
  const setEnabled = (next: boolean): boolean => {
    if (next === isEnabled) return false;
    isEnabled = next;
    if (isEnabled) histogram.record(resolution * 1e6);
    return true;
  };
  return Object.assign(histogram, {
    enable: () => setEnabled(true),
    disable: () => setEnabled(false),
    [Symbol.dispose]: () => void setEnabled(false),
    reset() {
      clear();
      if (isEnabled) histogram.record(resolution * 1e6);
    },
  });
}

function timerify(timeline: Timeline, { values, proceed }: PatchedCall): unknown {
  // Node checks the arguments.
  proceed();
  const [timed, { histogram } = {}] = values as [Method, { readonly histogram?: RecordableHistogram }?];
  const time = (run: () => unknown, detail: unknown[]): unknown => {
    const startTime = performance.now();
    const finish = (): void => {
      const duration = performance.now() - startTime;
      histogram?.record(Math.max(1, Math.ceil(duration * 1e6)));
      timeline.publish(
        createEntry(PerformanceEntry, { name: timed.name, entryType: "function", startTime, duration, detail }),
      );
    };
    const result = run();
    if (result instanceof Promise) return result.finally(finish);
    finish();
    return result;
  };
  return new Proxy(timed, {
    apply: (target, self, given) => time(() => Reflect.apply(target, self, given), given),
    construct: (target, given) => time(() => Reflect.construct(target, given), given) as object,
  });
}
