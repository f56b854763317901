/**
 * What a worker knows about its queue: the jobs that may be free, and the labels that are running. It keeps nothing of a
 * job that is claimed or delayed, so its size does not depend on these.
 *
 * 1. A name becomes a candidate if a list has it, if its job is put, or if its `takenKey` is deleted.
 * 2. It stops being one if its job is deleted, if its `takenKey` is put, or if a read shows that it is not free.
 * 3. The revision that adds a job tells all about it. Any other candidate must be read before it is claimed.
 *
 * Invariants:
 * - Once the watch has caught up, each free job is a candidate. A candidate need not be free: the claim decides.
 * - Each change of a job replaces its candidate. A read counts only for the candidate with which it began, so it
 *   cannot undo a later change.
 */
import { compareKeys, createSortedMap, type SortedMap } from "@quorate/base";
import type { JobKeys, KvChange, KvEntry } from "@quorate/kv";

/** What a claim needs to know about a job. */
export interface JobFacts {
  readonly entry: KvEntry;
  readonly label: string | undefined;
  /** Whether the job has a `reportedKey`. */
  readonly isReported: boolean;
  /** False if the facts come from the watch, which does not repeat the label of a job that returns from the failed list. */
  readonly wasRead: boolean;
}

export interface Candidate {
  readonly name: string;
  /** Null if the job must be read. */
  facts: JobFacts | null;
}

const utf8Decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Unlike `text`, this does not throw for bytes that another program has put there. */
export function labelIn(entry: KvEntry | null | undefined): string | undefined {
  return entry ? utf8Decoder.decode(entry.value) : undefined;
}

export class JobIndex {
  readonly #keys: JobKeys;
  readonly #candidates: SortedMap<string, Candidate> = createSortedMap(compareKeys);
  readonly #runningLabels = new Set<string>();

  constructor(keys: JobKeys) {
    this.#keys = keys;
  }

  get size(): number {
    return this.#candidates.size;
  }

  /** Whether the job has not changed since `candidate` was yielded. */
  has(candidate: Candidate): boolean {
    return this.#candidates.get(candidate.name) === candidate;
  }

  /** Yields the candidates, oldest first, except those that are known to wait for their label. */
  *candidates(): Generator<Candidate> {
    for (const [, candidate] of this.#candidates.entries()) {
      const label = candidate.facts?.label;
      if (label === undefined || !this.#runningLabels.has(label)) yield candidate;
    }
  }

  noteListed(name: string): void {
    if (this.#candidates.get(name) === undefined) this.#candidates.set(name, { name, facts: null });
  }

  noteRunning(label: string): void {
    this.#runningLabels.add(label);
  }

  /** @param facts - null if the job is taken or gone. */
  noteRead(candidate: Candidate, facts: JobFacts | null): void {
    if (!this.has(candidate)) return;
    if (facts === null) this.#candidates.delete(candidate.name);
    else candidate.facts = facts;
  }

  /** Takes all changes of one revision. */
  noteChanges(changes: readonly KvChange[]): void {
    const keys = this.#keys;
    const entries = new Map(changes.map((change) => [change.key, change.kind === "put" ? change.entry : null]));
    const names = new Set<string>();
    for (const [key, entry] of entries) {
      const name = keys.nameOf(key);
      if (key !== keys.runningKey(name)) names.add(name);
      else if (entry === null) this.#runningLabels.delete(name);
      else this.#runningLabels.add(name);
    }
    for (const name of names) this.#noteJob(name, entries);
  }

  /** @param entries - by key; null if it was deleted. */
  #noteJob(name: string, entries: ReadonlyMap<string, KvEntry | null>): void {
    const keys = this.#keys;
    const [job, taken] = [entries.get(keys.jobKey(name)), entries.get(keys.takenKey(name))];
    if (job === null || taken) this.#candidates.delete(name);
    else if (job?.version === 1) {
      const label = labelIn(entries.get(keys.labelKey(name)));
      this.#candidates.set(name, { name, facts: { entry: job, label, isReported: false, wasRead: false } });
    } else if (job !== undefined || taken === null || this.#candidates.get(name) !== undefined)
      this.#candidates.set(name, { name, facts: null });
  }
}
