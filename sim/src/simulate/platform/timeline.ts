/** The marks, measures and observers of `performance` in one life. Node's are on the real clock, and outlast a run. */
import { PerformanceMark, PerformanceMeasure, type PerformanceEntry, type PerformanceObserver } from "node:perf_hooks";
import type { VirtualPlatform } from "./context.ts";
import type { Method } from "./patches.ts";
import { TURN_MS } from "./virtual-timers.ts";

type Moment = string | number;

interface MeasureOptions {
  readonly start?: Moment;
  readonly end?: Moment;
  readonly duration?: number;
  readonly detail?: unknown;
}

interface Observation {
  readonly types: Set<string>;
  readonly records: PerformanceEntry[];
}

/** Node has these marks from its start. */
const NODE_MARKS = ["nodeStart", "v8Start", "environment", "loopStart", "bootstrapComplete"];

export class Timeline {
  readonly #clock: VirtualPlatform["clock"];
  readonly #observers = new Map<PerformanceObserver, Observation>();
  readonly #markTimes = new Map<string, number>();
  #entries: PerformanceEntry[] = [];
  #timeOrigin: number | undefined;

  constructor(clock: VirtualPlatform["clock"]) {
    this.#clock = clock;
  }

  get timeOrigin(): number {
    return (this.#timeOrigin ??= this.#clock.wallMs() - performance.now());
  }

  mark(name: unknown, options?: { readonly startTime?: number; readonly detail?: unknown }): PerformanceEntry {
    const startTime = checkTime(options?.startTime ?? performance.now());
    const fields = { name: String(name), entryType: "mark", startTime, duration: 0 };
    this.#markTimes.set(fields.name, startTime);
    return this.#keep(createEntry(PerformanceMark, { ...fields, detail: structuredClone(options?.detail ?? null) }));
  }

  measure(name: string, from?: Moment | MeasureOptions | null, to?: Moment): PerformanceEntry {
    const options: MeasureOptions = typeof from === "string" ? { start: from } : { ...(from as MeasureOptions) };
    const { start, end = to, duration, detail = null } = options;
    const startMs = start === undefined ? undefined : this.#timeOf(start);
    let endMs = performance.now();
    if (end !== undefined) endMs = this.#timeOf(end);
    else if (startMs !== undefined && duration !== undefined) endMs = startMs + duration;
    const startTime = startMs ?? (options.end !== undefined && duration !== undefined ? endMs - duration : 0);
    const fields = { name, entryType: "measure", startTime, duration: endMs - startTime };
    return this.#keep(createEntry(PerformanceMeasure, { ...fields, detail: structuredClone(detail) }));
  }

  list(type: string | undefined, name?: string): PerformanceEntry[] {
    return this.#entries
      .filter((entry) => matches(entry, type, name))
      .sort((one, other) => one.startTime - other.startTime);
  }

  clear(type: "mark" | "measure", name: string | undefined): void {
    this.#entries = this.#entries.filter((entry) => !matches(entry, type, name));
    if (type === "mark" && name === undefined) this.#markTimes.clear();
    else if (type === "mark") this.#markTimes.delete(name!);
  }

  observe(observer: PerformanceObserver, options: { entryTypes?: string[]; type?: string; buffered?: boolean }): void {
    const { entryTypes, type, buffered } = options;
    const known = this.#observers.get(observer);
    const types = new Set(entryTypes ?? [...(known?.types ?? []), type!]);
    this.#observers.set(observer, { types, records: known?.records ?? [] });
    if (type !== undefined && buffered === true) for (const entry of this.list(type)) this.#record(observer, entry);
  }

  /** Returns undefined for an observer of someone else. */
  takeRecords(observer: PerformanceObserver): PerformanceEntry[] | undefined {
    return this.#observers.get(observer)?.records.splice(0);
  }

  disconnect(observer: PerformanceObserver): void {
    this.#observers.delete(observer);
  }

  /** Hands an entry to its observers. */
  publish(entry: PerformanceEntry): void {
    for (const [observer, { types }] of this.#observers) if (types.has(entry.entryType)) this.#record(observer, entry);
  }

  #keep(entry: PerformanceEntry): PerformanceEntry {
    this.#entries.push(entry);
    this.publish(entry);
    return entry;
  }

  #record(observer: PerformanceObserver, entry: PerformanceEntry): void {
    const { records } = this.#observers.get(observer)!;
    if (records.push(entry) > 1) return;
    this.#clock.after(TURN_MS, () => {
      if (this.#observers.get(observer)?.records === records) dispatch(observer);
    });
  }

  #timeOf(moment: Moment): number {
    if (typeof moment === "number") return checkTime(moment);
    const ms = NODE_MARKS.includes(moment) ? 0 : this.#markTimes.get(moment);
    if (ms === undefined) throw new DOMException(`The "${moment}" performance mark has not been set`, "SyntaxError");
    return ms;
  }
}

/** Node's constructors are private, or change the real timeline. */
export function createEntry({ prototype }: { readonly prototype: object }, fields: object): PerformanceEntry {
  const properties = { ...Object.getOwnPropertyDescriptors(fields), toJSON: { value: () => ({ ...fields }) } };
  return Object.create(prototype, properties) as PerformanceEntry;
}

function matches(entry: PerformanceEntry, type: string | undefined, name: string | undefined): boolean {
  return (type === undefined || entry.entryType === type) && (name === undefined || entry.name === name);
}

function checkTime(ms: number): number {
  if (ms >= 0) return ms;
  throw Object.assign(new TypeError(`${ms} is not a valid timestamp`), { code: "ERR_PERFORMANCE_INVALID_TIMESTAMP" });
}

/** The callback of an observer is private. Node's method calls it with the result of `takeRecords`. */
function dispatch(observer: PerformanceObserver): void {
  let holder = observer as object;
  const findKey = (): symbol | undefined =>
    Object.getOwnPropertySymbols(holder).find(({ description }) => description === "kDispatch");
  while (findKey() === undefined) holder = Object.getPrototypeOf(holder) as object;
  (Reflect.get(observer, findKey()!) as Method).call(observer);
}
