import type { Verdict } from "@quorate/check";
import type { Violation } from "./facts/catalogue.ts";
import type { VirtualWorld } from "./virtual-world.ts";

/** The result of one run. */
export interface RunResult {
  /**
   * Hash over every step, message, disk operation and client frame, in order. Equal runs have equal
   * hashes.
   */
  readonly hash: string;
  /** Number of steps. */
  readonly events: number;
  readonly simulatedMs: number;
  readonly violation: Violation | null;
  /**
   * The verdict of the search for a linearization of the clients' history; null if there was no
   * search.
   */
  readonly searchVerdict: Verdict | null;
  /**
   * The calls that clients made before the final checks, in order. For example, `3:7` is the
   * seventh call of client 3.
   */
  readonly calls: readonly string[];
  /** Number of calls by key-value clients. */
  readonly operations: number;
  readonly coverage: Readonly<Record<string, number>>;
  /** In a scenario: the description of each fault that has struck, by its index in the schedule. */
  readonly faultLines?: ReadonlyMap<number, string>;
}

export function resultOf({ hash, time, violation, coverage }: VirtualWorld): RunResult {
  return {
    hash: hash.toString(),
    events: time.eventsRun,
    simulatedMs: time.nowMs,
    violation,
    searchVerdict: null,
    calls: [],
    operations: 0,
    coverage: coverage.all(),
  };
}

export function describeError(error: unknown): string {
  // A library often wraps the error whose line matters. The set ends a cycle of causes.
  const chain = new Set([error]);
  for (const each of chain) if (each instanceof Error && each.cause instanceof Error) chain.add(each.cause);
  return Array.from(chain, (each) => (each instanceof Error ? (each.stack ?? each.message) : String(each))).join(
    "\ncaused by ",
  );
}
