import { compareKeys, createSortedMap, type SortedMap } from "@quorate/base";
import { must } from "@quorate/machine";
import { Changes, type ChangesView, type RevisionRecord } from "./changes.ts";
import type { ChangeCause } from "./command.ts";
import type { KeyState } from "./key-state.ts";
import type { KvLimits } from "./limits.ts";

/** Records that the keys from `from` up to `end` of a keyspace have left for another group. */
export interface Departure {
  readonly revision: number;
  readonly logTimeMs: number;
  readonly from: string;
  readonly end: string;
  readonly group: number;
  /** The revision at which `group` imported the keys; 0 if it is unknown. */
  readonly importRevision: number;
}

/** Approximate memory of a `Departure`. */
const DEPARTURE_BYTES = 512;

/**
 * The changes of the latest revisions, for watches and for reads of past revisions.
 *
 * To find the state of a key at revision R, start at its latest state and follow the `before` links
 * to the first state that was made at or before R. This works for every revision from `compactedTo`
 * on.
 *
 * Every replica must drop the same old revisions. So revisions are dropped only while a step of the
 * log is applied. To keep the step short, only a limited number is dropped. The others are dropped
 * in later steps. Until then, changes up to `compactedTo` may still be stored, but watches no
 * longer report them.
 */
export class History {
  /** For this long, a revision is kept even beyond `historyRevisionsMax`. */
  keepsMs = 0;
  /** Whether replaced values count against `historyBytesMax`. Deletes could otherwise load all data from disk into here. */
  limitsHeldBytes: () => boolean = () => false;
  readonly #changes: Changes = new Changes();
  /**
   * Deleted keys whose delete is still in the history. A read of a past revision finds each key
   * either here or in the store.
   */
  readonly #deleted: SortedMap<string, KeyState> = createSortedMap<string, KeyState>(compareKeys);
  readonly #limits: KvLimits;
  #departures: Departure[] = [];
  #compactedTo = 0;
  #lastRevision = 0;

  constructor(limits: KvLimits) {
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#changes.bytes;
  }

  /** The most memory that dropping the history can free. Unlike `bytes`, it counts replaced and deleted values. */
  get heldBytes(): number {
    return this.#changes.bytes + this.#changes.replacedBytes + this.#departures.length * DEPARTURE_BYTES;
  }

  /** The departures after `compactedTo`, oldest first. */
  get departures(): readonly Departure[] {
    return this.#departures;
  }

  /** Log time of the oldest change or departure; Infinity if there is none. */
  get oldestLogTimeMs(): number {
    const changes = this.#changes;
    const changeMs = changes.oldestRevision === 0 ? Infinity : changes.oldestLogTimeMs;
    return Math.min(changeMs, this.#departures[0]?.logTimeMs ?? Infinity);
  }

  /** Number of revisions in the history. */
  get revisions(): number {
    return this.#changes.revisions;
  }

  /**
   * Lowest revision that can still be read. Watches no longer report changes up to and including
   * this revision.
   */
  get compactedTo(): number {
    return this.#compactedTo;
  }

  /** The last revision that changed a key; 0 if there is none. */
  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** Whether `keepsMs` lets the history exceed its number of revisions. */
  get isProlonged(): boolean {
    return this.keepsMs > 0 && this.#changes.revisions > this.#limits.historyRevisionsMax;
  }

  /** When a clock step must drop changes: in the past while those up to `compactedTo` are still stored. */
  get compactionDueMs(): number {
    const { oldestRevision } = this.#changes;
    if (oldestRevision !== 0 && oldestRevision <= this.#compactedTo) return this.#changes.oldestLogTimeMs;
    // The extra tenth leaves the work to writes, as long as there are any.
    return this.isProlonged ? this.#changes.oldestLogTimeMs + 1.1 * this.keepsMs : Infinity;
  }

  /**
   * Deleted keys whose delete is still in the history. The state of each key records the delete.
   */
  get deleted(): SortedMap<string, KeyState> {
    return this.#deleted;
  }

  /**
   * Returns the recorded delete of a key that is not in the store. Null if the key never existed,
   * or if its delete was dropped.
   */
  findDeletedState(key: string): KeyState | null {
    return this.#deleted.size === 0 ? null : (this.#deleted.get(key) ?? null);
  }

  /**
   * Adds the changes of one step. Then drops old revisions if the history exceeds its limits.
   * `states` must not be empty.
   */
  record(states: readonly KeyState[], cause: ChangeCause, logTimeMs: number): void {
    for (const state of states) this.#append(state, cause, logTimeMs);
    this.#dropOldRevisions(logTimeMs, this.#limits.compactionChangesMax + states.length);
  }

  /**
   * Drops the changes up to and including `revision`, or up to the last revision if that is lower.
   * Watches stop reporting these changes immediately. If there are too many changes to drop in one
   * step, later steps drop the rest.
   */
  compact(revision: number, logTimeMs: number): void {
    this.#compactedTo = Math.max(this.#compactedTo, Math.min(revision, this.#lastRevision));
    this.#dropOldRevisions(logTimeMs, this.#limits.compactionChangesMax);
  }

  /** Returns the revision to compact to, so that the changes hold at most `bytesMax`. */
  findRevisionToKeep(bytesMax: number): number {
    return this.#changes.findRevisionToKeep(bytesMax);
  }

  /** Drops what was recorded up to log time `untilMs`, or as much of it as one step may drop. */
  dropUntil(untilMs: number, logTimeMs: number): void {
    const departure = this.#departures.findLast((each) => each.logTimeMs <= untilMs);
    this.#compactedTo = Math.max(this.#compactedTo, departure?.revision ?? 0);
    this.#dropOldRevisions(logTimeMs, this.#limits.compactionChangesMax, untilMs);
  }

  recordDeparture(departure: Departure): void {
    this.#departures.push(departure);
    this.#lastRevision = departure.revision;
  }

  /** An import is no change. But `Store.freeze` needs a last revision that no stored key exceeds. */
  recordImport(revision: number): void {
    this.#lastRevision = revision;
  }

  /**
   * Adds one change from an image (the state in a snapshot). The changes must be added in the order
   * of the image. This method drops no old revisions, so the restored history is the same as the
   * history in the image. In later steps, the restored replica then drops the same revisions as all
   * other replicas.
   */
  restore(state: KeyState, cause: ChangeCause, logTimeMs: number): void {
    this.#append(state, cause, logTimeMs);
  }

  restoreBounds(compactedTo: number, lastRevision: number): void {
    this.#compactedTo = compactedTo;
    this.#lastRevision = lastRevision;
  }

  /** Yields the changes of each revision from `revision` on, oldest first. */
  recordsFrom(revision: number): Generator<RevisionRecord, void, undefined> {
    return this.#changes.view().recordsFrom(revision);
  }

  /** Returns a view of the present history. The view stays the same when the history changes. */
  freeze(): ChangesView {
    return this.#changes.view();
  }

  /** Returns the state after the last recorded change of each key. */
  listLastStates(): Map<string, KeyState> {
    return new Map(Array.from(this.#changes.states(), ([state]) => [state.key, state]));
  }

  assertInvariants(): void {
    this.#changes.assertInvariants();
    must(this.#compactedTo <= this.#lastRevision, "the history is not compacted beyond its last revision");
    const deletes = new Set<KeyState>();
    for (const [state, previous] of this.#changes.states()) {
      const { key, modRevision, before } = state;
      must(modRevision <= this.#lastRevision, "no change is newer than the last revision", key);
      must(before === previous, "a state links to its predecessor for as long as the history has it", key);
      must((before?.modRevision ?? 0) <= modRevision, "the links of a key lead to older states", key);
      if (state.version === 0) deletes.add(state);
    }
    for (const [key, state] of this.#deleted.entries())
      must(deletes.has(state), "a deleted key is forgotten when its delete is dropped", key);
    for (const [key, state] of this.listLastStates())
      must(state.version > 0 || this.#deleted.get(key) === state, "a read of the past finds each deleted key", key);
  }

  #append(state: KeyState, cause: ChangeCause, logTimeMs: number): void {
    if (state.version === 0) this.#deleted.set(state.key, state);
    else if (state.before !== null && state.before.version === 0) this.#deleted.delete(state.key);
    this.#changes.append(state, cause, logTimeMs);
    this.#lastRevision = state.modRevision;
  }

  /**
   * Drops the oldest revisions that were compacted or exceed the limits. Stops after
   * `compactionRevisionsMax` revisions, or once `changesMax` changes are dropped. A revision is
   * always dropped whole, so more than `changesMax` changes may be dropped.
   */
  #dropOldRevisions(nowMs: number, changesMax: number, untilMs: number = -1): void {
    const { compactionRevisionsMax } = this.#limits;
    const changes = this.#changes;
    let changesDropped = 0;
    for (
      let revisionsDropped = 0;
      revisionsDropped < compactionRevisionsMax && changesDropped < changesMax;
      revisionsDropped += 1
    ) {
      const oldest = changes.oldestRevision;
      if (oldest === 0 || !(this.#isBeyondLimits(oldest, nowMs) || changes.oldestLogTimeMs <= untilMs)) break;
      while (changes.oldestRevision === oldest) {
        this.#forgetDroppedState(changes.dropOldest());
        changesDropped += 1;
      }
      this.#compactedTo = Math.max(this.#compactedTo, oldest);
    }
    if (this.#departures.length > 0 && this.#departures[0]!.revision <= this.#compactedTo)
      this.#departures = this.#departures.filter(({ revision }) => revision > this.#compactedTo);
  }

  #isBeyondLimits(oldest: number, nowMs: number): boolean {
    const limits = this.#limits;
    return (
      oldest <= this.#compactedTo ||
      (this.#changes.revisions > limits.historyRevisionsMax &&
        (this.keepsMs === 0 || this.#changes.oldestLogTimeMs + this.keepsMs <= nowMs)) ||
      this.#changes.bytes > limits.historyBytesMax ||
      (this.heldBytes > limits.historyBytesMax && this.#changes.revisions > 1 && this.limitsHeldBytes()) ||
      (limits.historyAgeMs !== 0 && this.#changes.oldestLogTimeMs + limits.historyAgeMs < nowMs)
    );
  }

  #forgetDroppedState(state: KeyState): void {
    state.before = null;
    if (state.version === 0 && this.#deleted.get(state.key) === state) this.#deleted.delete(state.key);
  }
}

/**
 * Returns the state of a key at `revision`, or null if it was absent.
 *
 * @param last - the latest state of the key in the store. For a deleted key, the state that records
 * its delete.
 */
export function findStateAt(last: KeyState | null, revision: number): KeyState | null {
  let state = last;
  while (state !== null && state.modRevision > revision) state = state.before;
  return state === null || state.version === 0 ? null : state;
}
