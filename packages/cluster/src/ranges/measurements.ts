import { type Clock, Knob } from "@quorate/base";
import type { Replica } from "@quorate/log";
import type { RangesReport } from "@quorate/keyed";
import { ROWS_MISSING } from "@quorate/machine";
import type { Segment } from "@quorate/placement";
import type { Span } from "@quorate/ranges";
import { queryLocally } from "../runtime/read-locally.ts";

/** One query measures about this many keys, so that it does not delay the calls of the node. */
const QUERY_KEYS_MIN = new Knob("moves.measuredKeysMin", 10_000);
const QUERY_KEYS_MAX = 250_000;
/** On a busy node, each query waits for a long turn. It then measures this many keys for each millisecond of that. */
const KEYS_PER_MS = 1_000;
/** A request waits this long for a measurement, which is well within the time limit of its sender. */
const WAIT_MS = 1_000;
/** How long a result waits for a sender that has given up to ask again. */
const KEEP_MS = 30_000;

export type Page = Segment & { readonly keys: number };

interface Measurement {
  readonly pages: Promise<readonly Page[]>;
  untilMs: number;
}

/** Measures the keys of local replicas. That takes as long as it needs: a repeated request joins the running one. */
export class Measurements {
  readonly #clock: Clock;
  readonly #byName = new Map<string, Measurement>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns the result of `measure`; null if it is still running.
   *
   * @param request - equal requests share a measurement.
   * @param reuseMsPerKey - for how long later requests get the same result.
   */
  async get(
    request: unknown,
    measure: () => Promise<readonly Page[]>,
    reuseMsPerKey: number = 0,
  ): Promise<readonly Page[] | null> {
    const clock = this.#clock;
    for (const [each, { untilMs }] of this.#byName) if (untilMs <= clock.nowMs()) this.#byName.delete(each);
    const name = JSON.stringify(request);
    const measurement = this.#byName.get(name) ?? this.#begin(name, measure);
    let cancelWait = (): void => undefined;
    const late = new Promise<null>((resolve) => (cancelWait = clock.after(WAIT_MS, () => resolve(null))));
    try {
      const pages = await Promise.race([measurement.pages, late]);
      if (pages === null) return null;
      const reuseMs = Math.floor(reuseMsPerKey * pages.reduce((sum, { keys }) => sum + keys, 0));
      measurement.untilMs = Math.min(measurement.untilMs, clock.nowMs() + reuseMs);
      return pages;
    } catch (error) {
      measurement.untilMs = -Infinity;
      throw error;
    } finally {
      cancelWait();
    }
  }

  /** Divides ascending spans into pages of about `bytesEach`. */
  async readPages(
    replica: Replica,
    machine: string,
    allSpans: readonly Span[],
    bytesEach: number,
  ): Promise<readonly Page[]> {
    const pages: Page[] = [];
    const query = { kind: "segments", machine, bytesEach: Math.max(1, Math.floor(bytesEach)) } as const;
    for (let spans = allSpans, keysMax = QUERY_KEYS_MIN.value; spans.length > 0;) {
      const beganMs = this.#clock.nowMs();
      let segments: Extract<RangesReport, { kind: "segments" }>["segments"];
      try {
        ({ segments } = await queryLocally(replica, { ...query, spans, keysMax }));
      } catch (error) {
        // The names of rooms on disk take many seconds. The next query goes on where this one has stopped.
        if (error === ROWS_MISSING) continue;
        throw error;
      }
      for (const { bytes, ...segment } of segments) pages.push({ ...segment, weight: bytes });
      const reached = pages.at(-1)!.end;
      spans = spans.flatMap(({ from, end }) => (end > reached ? { from: from > reached ? from : reached, end } : []));
      const fairKeys = Math.ceil((this.#clock.nowMs() - beganMs) * KEYS_PER_MS);
      keysMax = Math.min(QUERY_KEYS_MAX, Math.max(QUERY_KEYS_MIN.value, fairKeys));
    }
    return pages;
  }

  #begin(name: string, measure: () => Promise<readonly Page[]>): Measurement {
    const measurement = { pages: measure(), untilMs: Infinity };
    const keep = (): void => void (measurement.untilMs = this.#clock.nowMs() + KEEP_MS);
    measurement.pages.then(keep, keep);
    this.#byName.set(name, measurement);
    return measurement;
  }
}
