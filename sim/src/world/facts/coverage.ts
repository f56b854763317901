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
  "entry withheld from a member",
  "snapshot installed while running",
  "snapshot installed below votes",
  "votes above an installed snapshot reported",
  "snapshot installed into an open leader",
  "snapshot overtaken by the log in transit",
  "torn end of a log discarded",
  "block of a log destroyed by a power cut",
  "unsynced end of a log discarded",
  "power lost while a file was created",
  "sync of a snapshot failed",
  "retry answered from the session after a fail-over",
  "lock granted again after its holder was lost",
  "lock used after its forced release",
  "lock used after its immediate forced release",
  "lock shared by two clients",
  "lock ended by the log at its holdMsMax",
  "lease expired",
  "request for a lease repeated",
  "request for a lease repeated after its release",
  "request for a lease repeated after its expiry",
  "request for a lease repeated after its revocation",
  "request for a lease repeated after its withdrawal",
  "request for a lease withdrawn without a copy",
  "request for a lease refused to another caller",
  "copy of a request left while another waited",
  "copy of a request displaced by a further one",
  "lease given back",
  "lease kept for another copy",
  "lease usable after a long wait",
  "secret of a lease used again without a tombstone",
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
  "snapshot copied without faults",
  "call detached from its run",
  "call denied amid a burst",
  "run split over batches",
  "call of a run got NO_LEADER",
  "call of a declined run got NO_LEADER",
  "call of a declined run got OVERLOADED",
  "call of a declined run got DISK_FULL",
] as const;

/** One of the {@link COVERAGE_EVENTS}. */
export type CoverageEvent = (typeof COVERAGE_EVENTS)[number];

/** Marks the named moments among the counts of a run. */
export const MOMENT_PREFIX = "moment ";

/** What a campaign counts for each scenario and workload. Only a call that has succeeded counts. */
export const WORK = ["runs", "faults", "calls", "calls under faults"] as const;
export type Work = (typeof WORK)[number];

/** Marks these among the counts of a run. */
export const WORK_PREFIX = "work: ";
/** The runs with models count as one workload of this name. */
export const MODELS = "models";

export function nameWork(work: Work, part: string): string {
  return `${WORK_PREFIX}${work} of ${part}`;
}

/** Counts how often each rare condition has held, and the work of a run. */
export class Coverage {
  readonly #counts = new Map<string, number>(COVERAGE_EVENTS.map((name) => [name, 0]));

  hit(name: CoverageEvent): void {
    this.note(name);
  }

  /** Counts a successful call of a workload. */
  countCall(workload: string, isUnderFaults: boolean): void {
    this.note(nameWork("calls", workload));
    if (isUnderFaults) this.note(nameWork("calls under faults", workload));
  }

  /** Counts a moment, or an event of a scenario. */
  note(name: string): void {
    this.#counts.set(name, this.count(name) + 1);
  }

  count(name: string): number {
    return this.#counts.get(name) ?? 0;
  }

  all(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#counts);
  }
}
