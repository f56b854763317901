/** A method that has not run yet counts for this much. A runner hands back what takes far longer (deploy rule 27). */
const UNKNOWN_MS = 1;
/** Also the cheapest call costs the node something. */
const CALL_MS_MIN = 0.01;
/** Times below this are alike, so rooms and callers need no entries of their own. */
const DETAIL_MS_MIN = 1;
/** The weight of the latest time in a moving average. */
const LATEST_WEIGHT = 1 / 4;
const ENTRIES_MAX = 10_000;

/**
 * Predicts the time of a call. That may depend on the state or on the input, so the recent time of the method in the
 * same room counts first, then that for the same caller, and then that of the method everywhere.
 */
export class MethodTimes {
  readonly #byMethod = new Map<string, number>();
  readonly #byRoom = new Map<string, number>();
  readonly #byCaller = new Map<string, number>();

  estimate(method: string, key: string, caller: string): number {
    const ms =
      findDetail(this.#byRoom, method, key) ?? findDetail(this.#byCaller, method, caller) ?? this.#byMethod.get(method);
    return Math.max(CALL_MS_MIN, ms ?? UNKNOWN_MS);
  }

  note(method: string, key: string, caller: string, ms: number): void {
    const usualMs = addTime(this.#byMethod, method, ms);
    const isCheap = ms < DETAIL_MS_MIN && usualMs < DETAIL_MS_MIN;
    noteDetail(this.#byRoom, method, key, ms, isCheap);
    noteDetail(this.#byCaller, method, caller, ms, isCheap);
  }
}

function findDetail(times: ReadonlyMap<string, number>, method: string, detail: string): number | undefined {
  return times.size === 0 ? undefined : times.get(`${method} ${detail}`);
}

function noteDetail(times: Map<string, number>, method: string, detail: string, ms: number, isCheap: boolean): void {
  if (isCheap && times.size === 0) return;
  const name = `${method} ${detail}`;
  if (isCheap && !times.has(name)) return;
  if (addTime(times, name, ms) < DETAIL_MS_MIN && isCheap) times.delete(name);
}

/** Returns the new average. */
function addTime(times: Map<string, number>, name: string, ms: number): number {
  const earlierMs = times.get(name) ?? ms;
  const averageMs = earlierMs + LATEST_WEIGHT * (ms - earlierMs);
  times.set(name, averageMs);
  if (times.size > ENTRIES_MAX) times.delete(times.keys().next().value!);
  return averageMs;
}
