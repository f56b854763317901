/** A method that has not run yet counts for this much. A runner hands back what takes far longer (deploy rule 27). */
const UNKNOWN_MS = 1;
/** Also the cheapest call costs the node something. */
const CALL_MS_MIN = 0.01;
/** Times below this are alike, so rooms and callers need no entries of their own. */
const DETAIL_MS_MIN = 1;
/** The weight of the latest time in a moving average. */
const LATEST_WEIGHT = 1 / 4;
const ENTRIES_MAX = 1_000;

/** Moving averages of one method. */
interface Times {
  ms: number;
  readonly byRoom: Map<string, number>;
  readonly byCaller: Map<string, number>;
}

/**
 * Predicts the time of a call. That may depend on the state or on the input, so the recent time of the method in the
 * same room counts first, then that for the same caller, and then that of the method everywhere.
 */
export class MethodTimes {
  readonly #byMethod = new Map<string, Times>();

  estimate(method: string, key: string, caller: string): number {
    const times = this.#byMethod.get(method);
    if (times === undefined) return UNKNOWN_MS;
    return Math.max(CALL_MS_MIN, times.byRoom.get(key) ?? times.byCaller.get(caller) ?? times.ms);
  }

  note(method: string, key: string, caller: string, ms: number): void {
    let times = this.#byMethod.get(method);
    if (times === undefined)
      setBounded(this.#byMethod, method, (times = { ms, byRoom: new Map(), byCaller: new Map() }));
    times.ms += LATEST_WEIGHT * (ms - times.ms);
    noteDetail(times.byRoom, key, ms, times.ms);
    noteDetail(times.byCaller, caller, ms, times.ms);
  }
}

function noteDetail(details: Map<string, number>, name: string, ms: number, usualMs: number): void {
  const earlierMs = details.get(name);
  const averageMs = earlierMs === undefined ? ms : earlierMs + LATEST_WEIGHT * (ms - earlierMs);
  if (Math.max(averageMs, usualMs) >= DETAIL_MS_MIN) setBounded(details, name, averageMs);
  else if (earlierMs !== undefined) details.delete(name);
}

function setBounded<T>(entries: Map<string, T>, name: string, value: T): void {
  entries.set(name, value);
  if (entries.size > ENTRIES_MAX) entries.delete(entries.keys().next().value!);
}
