import { compareKeys, createSortedMap, Knob, type SortedMap } from "@quorate/base";
import { DueTable, isDate, type RowRefill, RowTable } from "@quorate/machine";
import { PositionIndex } from "./position-index.ts";
import { logDueMs, NO_EXTRAS } from "./room-extras.ts";
import { decodeRoomRow, roomMemoryOf } from "./room-rows.ts";
import { SliceLoader } from "./slice-loader.ts";
import type { StateCells } from "./state-cells.ts";
import { type KeyFacts, type KeyState, NO_SESSIONS, type StoredKey } from "./stored-key.ts";
import { RESULT_VERSION, withoutResultRows } from "./hidden-rows.ts";

/**
 * Maximum number of timers that fire in one clock step. The others fire in later clock steps, or
 * before the next command for their key.
 */
export const FIRED_MAX: Knob = /* @__PURE__ */ new Knob("rooms.firedMax", 1_000);

/** Bounds the memory of `KeyStates.stopped`. */
const STOPPED_MAX = 10_000;

/** The states of all keys, with indexes derived from them: by due time, by session and by version. */
export class KeyStates<State> {
  readonly timers: DueTable = new DueTable();
  readonly dates: DueTable = new DueTable();
  /** The number of keys by the version in whose format they are stored. */
  readonly versions: Map<number, number> = new Map<number, number>();
  /** The keys that are in memory. */
  readonly cells: StateCells<State>;
  readonly rows: RowTable;
  readonly byPosition: PositionIndex = new PositionIndex({
    keysAfter: (key) => this.#namesAfter(key),
    rows: () => this.rows,
  });
  readonly slice: SliceLoader;
  /** The keys with living sessions. They stay in memory, because one step changes all keys of a session. */
  readonly pinned: SortedMap<string, true> = createSortedMap<string, true>(compareKeys);
  /** The keys whose timer is known to be off although they are due. Replicas differ in this, so no step may read it. */
  readonly stopped: Set<string> = new Set();
  size = 0;
  /** Gets each due time that is added to `dates`. */
  onDate: (dueMs: number) => void = () => undefined;
  readonly #bySession = new Map<number, Set<string>>();

  constructor(cells: StateCells<State>) {
    this.cells = cells;
    this.rows = new RowTable({
      ...roomMemoryOf(cells, (key) => this.slice.holds(key), detach),
      indexBytes: () => this.byPosition.bytes,
      pinnedCount: () => this.pinned.size,
    });
    this.slice = new SliceLoader(this);
  }

  /** How many of `size` are the result rows of a reducer. */
  get resultRowCount(): number {
    return this.versions.get(RESULT_VERSION) ?? 0;
  }

  get(key: string): StoredKey<State> | undefined {
    return this.cells.get(key) ?? (this.rows.load(key) ? this.cells.get(key) : undefined);
  }

  prefetch(key: string): void {
    if (!this.rows.isWhole) this.rows.prefetch(() => this.get(key));
  }

  /** Yields the rooms from `first` on, in order. Those that are not in memory are only for `peek` and `sizeOf`. */
  from(first: string): Iterable<StoredKey<State>> {
    return this.resultRowCount === 0 ? this.#allFrom(first) : withoutResultRows((key) => this.#allFrom(key), first);
  }

  #allFrom(first: string): Iterable<StoredKey<State>> {
    const { cells, rows } = this;
    if (rows.isWhole) return cells.from(first);
    return rows.merge(cells.from(first), { from: first, end: "" }, false, (key, row) =>
      cells.scanned(key, ...decodeRoomRow(row)),
    );
  }

  /** Returns the content of a key, which is decoded if need be. */
  read(stored: StoredKey<State>): KeyState<State> {
    const { dueMs, version, sessions, revision, extras } = stored;
    return { state: this.cells.read(stored), dueMs, version, sessions, revision, extras };
  }

  /**
   * Replaces the content of `key`; undefined removes the key. If this throws, nothing has changed.
   *
   * @param stored - what `get` returns for `key`.
   * @param isSameState - whether `next.state` is the state that the key has.
   */
  set(
    key: string,
    stored: StoredKey<State> | undefined,
    next: KeyState<State> | undefined,
    isSameState: boolean,
  ): void {
    if (this.stopped.size > 0) this.stopped.delete(key);
    if (next === undefined) return stored === undefined ? undefined : this.#delete(stored);
    if (stored === undefined) {
      const ownKey = detach(key);
      this.rows.noteChange(ownKey);
      this.cells.add(ownKey, next);
      return this.#index(ownKey, next);
    }
    const { dueMs, version, sessions, extras } = stored;
    const hasOtherFacts =
      !Object.is(dueMs, next.dueMs) || sessions !== next.sessions || version !== next.version || extras !== next.extras;
    if (!isSameState || hasOtherFacts || stored.revision !== next.revision) this.rows.noteChange(key, detach);
    const ownKey = this.cells.write(stored, next, isSameState);
    if (hasOtherFacts) this.#reindex(ownKey, { dueMs, version, sessions, extras, revision: 0 }, next);
  }

  /** The next change of the key takes this back. */
  noteStopped(key: string): void {
    if (this.stopped.size < STOPPED_MAX) this.stopped.add(key);
  }

  /** Adds a key that is not stored, without decoding its state. */
  restore(key: string, facts: KeyFacts, bytes: Uint8Array): void {
    this.rows.noteChange(key);
    this.cells.restore(key, facts, bytes);
    this.#index(key, facts);
  }

  /** Adds a key with sessions from an image without rows. The counters and the other tables have it already. */
  restorePinned(key: string, facts: KeyFacts, bytes: Uint8Array): void {
    this.cells.restore(key, facts, bytes);
    this.#indexSessions(key, NO_SESSIONS, facts.sessions);
  }

  /** See `RowMachine.refill`. The image has brought the keys with sessions, so any other session is gone. */
  refill(): RowRefill {
    this.size = 0;
    this.versions.clear();
    for (const key of [...this.pinned.keys()]) this.#index(key, this.cells.get(key)!);
    return {
      add: (key, row) => {
        const [facts, state] = decodeRoomRow(row);
        if (this.cells.get(key) === undefined) this.restore(key, { ...facts, sessions: NO_SESSIONS }, state);
      },
      end: () => this.size,
      describe: (key) => `room ${JSON.stringify(key)}`,
    };
  }

  /** Like `restore`, for a key that may be stored. */
  replace(key: string, stored: StoredKey<State> | undefined, facts: KeyFacts, bytes: Uint8Array): void {
    this.rows.noteChange(key, detach);
    if (this.stopped.size > 0) this.stopped.delete(key);
    if (stored !== undefined && this.cells.tryOverwrite(stored, facts, bytes)) return this.#reindex(key, stored, facts);
    this.set(key, stored, undefined, false);
    this.restore(key, facts, bytes);
  }

  /**
   * Returns the keys to which `session` has sent commands. The keys are sorted, so that all
   * replicas handle them in the same order.
   */
  keysOf(session: number): readonly string[] {
    return [...(this.#bySession.get(session) ?? [])].sort(compareKeys);
  }

  /** Yields the keys after `after`, in order. */
  *after(after: string): Generator<StoredKey<State>> {
    for (const stored of this.from(after)) if (stored.key !== after) yield stored;
  }

  *#namesAfter(after: string): Generator<string> {
    if (this.rows.isWhole) {
      for (const [key] of this.cells.entries.entries(`${after}\0`, [])) yield key;
      return;
    }
    const span = { from: `${after}\0`, end: "" };
    const inMemory: Iterable<{ readonly key: string }> = this.cells.from(span.from);
    for (const { key } of this.rows.merge(inMemory, span, false, (name) => ({ key: name }))) yield key;
  }

  #index(key: string, facts: KeyFacts): void {
    this.size++;
    this.byPosition.add(key);
    this.#reindex(key, NO_FACTS, facts);
  }

  #delete(stored: StoredKey<State>): void {
    this.rows.noteChange(stored.key, detach);
    this.cells.delete(stored);
    this.size--;
    this.byPosition.delete(stored.key);
    this.#reindex(stored.key, stored, NO_FACTS);
  }

  #reindex(key: string, before: KeyFacts, next: KeyFacts): void {
    const dueBeforeMs = logDueMs(before);
    const dueMs = logDueMs(next);
    if (dueBeforeMs !== dueMs) {
      if (dueBeforeMs !== Infinity) (isDate(dueBeforeMs) ? this.dates : this.timers).remove(key, dueBeforeMs);
      if (dueMs !== Infinity) (isDate(dueMs) ? this.dates : this.timers).add(key, dueMs);
      if (dueMs !== Infinity && isDate(dueMs)) this.onDate(dueMs);
    }
    if (before.version !== next.version) {
      this.#countVersion(before.version, -1);
      this.#countVersion(next.version, 1);
    }
    if (before.sessions !== next.sessions) this.#indexSessions(key, before.sessions, next.sessions);
  }

  #indexSessions(key: string, before: readonly number[], next: readonly number[]): void {
    if (next.length > 0) this.pinned.set(key, true);
    else this.pinned.delete(key);
    for (const session of before) {
      const keys = this.#bySession.get(session)!;
      keys.delete(key);
      if (keys.size === 0) this.#bySession.delete(session);
    }
    for (const session of next) {
      const keys = this.#bySession.get(session);
      if (keys === undefined) this.#bySession.set(session, new Set([key]));
      else keys.add(key);
    }
  }

  #countVersion(version: number, change: number): void {
    if (version === NO_FACTS.version) return;
    const count = (this.versions.get(version) ?? 0) + change;
    if (count === 0) this.versions.delete(version);
    else this.versions.set(version, count);
  }
}

/** The facts of a key that is in no index. */
const NO_FACTS: KeyFacts = { dueMs: Infinity, version: 0, sessions: NO_SESSIONS, revision: 0, extras: NO_EXTRAS };

/** Copies a key. The decoder may have cut it out of a longer text, which it would keep in memory. */
function detach(key: string): string {
  return JSON.parse(JSON.stringify(key)) as string;
}
