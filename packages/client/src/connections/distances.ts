import type { Clock } from "@quorate/base";
import type { Link } from "./link.ts";

const REMEASURE_MS = 10_000;

interface Measurement {
  /** Identifies the connection. */
  readonly openedMs: number;
  /** The last two round trips. The shorter one counts, because a busy process delays a pong. */
  roundTripsMs: readonly [number, number];
  pingedMs: number;
  /** When the last ping that was answered had been sent. */
  aliveMs: number;
}

/** The round trip times of open links. Nothing is measured unless a caller asks for it. */
export class Distances {
  readonly #clock: Clock;
  readonly #measurements = new WeakMap<Link, Measurement>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  roundTripMs(link: Link): number {
    return Math.min(...this.#measurementOf(link).roundTripsMs);
  }

  hasAnsweredSince(link: Link, sinceMs: number): boolean {
    return this.#measurementOf(link).aliveMs >= sinceMs;
  }

  /** Pings the node if its last ping is old, or was sent before `sinceMs`. */
  measure(link: Link, sinceMs: number): void {
    const measurement = this.#measurementOf(link);
    const sentMs = this.#clock.nowMs();
    if (measurement.pingedMs >= Math.max(sinceMs, sentMs - REMEASURE_MS)) return;
    measurement.pingedMs = sentMs;
    const received = (): void => {
      measurement.roundTripsMs = [measurement.roundTripsMs[1], this.#clock.nowMs() - sentMs];
      measurement.aliveMs = sentMs;
    };
    link.ask((id) => ({ kind: "ping", id }), { received, lost: () => undefined });
  }

  #measurementOf(link: Link): Measurement {
    const { openedMs, dialledAtMs } = link;
    let measurement = this.#measurements.get(link);
    if (measurement?.openedMs !== openedMs) {
      // Opening a connection takes two round trips or more.
      const estimateMs = (openedMs - dialledAtMs) / 2;
      measurement = { openedMs, roundTripsMs: [estimateMs, estimateMs], pingedMs: -Infinity, aliveMs: dialledAtMs };
      this.#measurements.set(link, measurement);
    }
    return measurement;
  }
}
