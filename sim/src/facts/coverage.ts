import type { ConfigOptions } from "./config.ts";

/**
 * Events that must occur at least once in every long campaign. An event that never occurred was not
 * tested.
 */
export const COVERAGE_EVENTS = [
  "three leaders in one slot",
  "promise with a vote",
  "promises of two values for one slot",
  "no-op proposed where a minority had voted",
  "ballot rejected",
  "snapshot installed while running",
  "snapshot installed below votes",
  "votes above an installed snapshot reported",
  "snapshot installed into an open leader",
  "snapshot overtaken by the log in transit",
  "torn end of a log discarded",
  "unsynced end of a log discarded",
  "power lost while a file was created",
  "sync of a snapshot failed",
  "retry answered from the session after a fail-over",
  "lock granted again after its holder was lost",
  "lock used after its forced release",
  "lock used after its immediate forced release",
  "lock shared by two clients",
  "unknown outcome, applied",
  "unknown outcome, not applied",
  "corruption in the middle of a log repaired",
  "corrupt frame refused",
  "members changed",
  "slots in flight below a membership change",
  "outdated membership change requested",
  "replica replaced by the controller",
  "controller replaced",
  "members of group 1 changed by the controller",
  "node removed from the catalog",
  "group spread over more zones",
  "removed replica deleted its data",
  "removed replica returned",
  "node with a wiped disk serves again",
  "old copy of a disk put back",
  "read lease expired while reading",
  "restart within a granted lease",
  "machines upgraded",
  "node stopped in an orderly way",
  "silent connection closed",
  "silent link between nodes closed",
  "node asked its peer to dial",
  "invalid client data refused",
  "client with too many calls refused",
  "client with too many watches refused",
  "client process stopped",
  "client replaced after its death",
  "client cut off from a node",
  "client that receives nothing",
  "client that reaches no node",
  "call passed on to the leader",
  "change of a key watched",
  "backup saved during faults",
  "backup saved after healing",
  "client with little bandwidth",
  "connections of a client broken repeatedly",
  "call refused because of a wrong tokens file",
  "client with little processor time",
  "wall clock of a client corrected repeatedly",
  "large replies requested without waiting",
  "connections of strangers opened",
  "leader with a full disk handed over",
  "disk full while a snapshot arrived",
  "call refused because disks were full",
  "group served while group 1 had no quorum",
  "log time continued by another leader",
  "step skipped that failed on all replicas",
  "step failed on some replicas only",
  "impure replica took a snapshot",
  "fault at a named moment",
  "machines upgraded again",
] as const;

/** One of the {@link COVERAGE_EVENTS}. */
export type CoverageEvent = (typeof COVERAGE_EVENTS)[number];

/** A campaign that simulates at least this many seconds must reach all {@link COVERAGE_EVENTS}. */
export const LONG_CAMPAIGN_SECONDS = 5000;

/**
 * Returns the events that a campaign should have covered but did not. The result is empty for a
 * short campaign, or if the options exclude faults, fix the number of nodes or plant a bug.
 */
export function uncoveredEvents(
  counts: ReadonlyMap<string, number>,
  simulatedSeconds: number,
  { nodes, without, plant }: ConfigOptions,
): readonly CoverageEvent[] {
  const isUnrestricted = nodes === 0 && without.length === 0 && plant === "none";
  if (!isUnrestricted || simulatedSeconds < LONG_CAMPAIGN_SECONDS) return [];
  return COVERAGE_EVENTS.filter((name) => (counts.get(name) ?? 0) === 0);
}

/** Marks the named moments among the counts of a run. */
export const MOMENT_PREFIX = "moment ";

/** Marks the meetings of a step and a kind of fault among the counts of a run. */
export const MEETING_PREFIX = "met ";

export function nameMeeting(step: string, kind: string): string {
  return `${MEETING_PREFIX}${step} under ${kind}`;
}

/** Counts how often each event was reached. */
export class Coverage {
  readonly #counts = new Map<string, number>(COVERAGE_EVENTS.map((name) => [name, 0]));
  readonly #moments = new Map<string, number>();
  readonly #notes = new Map<string, number>();

  hit(name: CoverageEvent): void {
    this.#counts.set(name, this.#counts.get(name)! + 1);
  }

  /** Counts a moment that production code has named. */
  reach(moment: string): void {
    this.#moments.set(moment, (this.#moments.get(moment) ?? 0) + 1);
  }

  /** Counts an event of a scenario, or a meeting of a step and a fault. */
  note(name: string): void {
    this.#notes.set(name, (this.#notes.get(name) ?? 0) + 1);
  }

  count(name: CoverageEvent): number {
    return this.#counts.get(name)!;
  }

  all(): Readonly<Record<string, number>> {
    const moments = [...this.#moments].map(([moment, count]) => [MOMENT_PREFIX + moment, count] as const);
    return Object.fromEntries([...this.#counts, ...moments, ...this.#notes]);
  }
}
