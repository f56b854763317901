import type { Clock } from "@quorate/base";

/** Counts events by name, for example refused connections and dropped frames. */
export interface Counters {
  add(name: string, by?: number): void;
  /** Returns a copy of all counters, sorted by name. */
  read(): Readonly<Record<string, number>>;
}

/** Creates counters that start at zero. */
export function createCounters(clock?: Clock): Counters {
  const counts = new Map<string, number>();
  return {
    add(name, by = 1) {
      clock?.reached?.(name);
      counts.set(name, (counts.get(name) ?? 0) + by);
    },
    read: () => Object.fromEntries([...counts].sort(([a], [b]) => (a < b ? -1 : 1))),
  };
}
