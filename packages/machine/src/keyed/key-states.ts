import { DueKeys } from "../sorted/due-keys.ts";
import { compareKeys, createSortedMap, type SortedMap } from "../sorted/sorted-map.ts";
import { PositionIndex } from "./position-index.ts";
import { logDueMs, NO_EXTRAS, type RoomExtras } from "./room-extras.ts";
import type { StateCell, StateCells } from "./state-cells.ts";

export const NO_SESSIONS: readonly number[] = [];

/** What a key has besides its state. */
export interface KeyFacts {
  /** Time of the room's clock at which the timer fires; Infinity if the timer does not run. */
  dueMs: number;
  /** The version of the machine in whose format the state is stored. */
  version: number;
  /**
   * The living sessions that have sent commands to this key, in ascending order. Sessions are only
   * recorded while a version that has `sessionEnded` is in force.
   */
  sessions: readonly number[];
  /** The revision of the last change of the state; 0 if that was before log version 3. */
  revision: number;
  extras: RoomExtras;
}

/** The content of a key. */
export interface KeyState<State> extends Readonly<KeyFacts> {
  readonly state: State;
}

/** A key as it is stored. `KeyStates.set` changes or replaces this object. */
export interface StoredKey<State> extends KeyFacts, StateCell<State> {}

/** All keys at one moment. */
export interface FrozenKeyStates<State> {
  readonly size: number;
  /** In key order. */
  keys(): IterableIterator<StoredKey<State>>;
  /** Returns the encoded state of one of `keys`, as a view that is valid until the next call or step. */
  bytesOf(stored: StoredKey<State>): Uint8Array;
  /** Until this is called, each change copies its key. */
  release(): void;
}

/** The states of all keys, with indexes derived from them: by due time, by session and by version. */
export class KeyStates<State> {
  readonly due: DueKeys = new DueKeys();
  /** The number of keys by the version in whose format they are stored. */
  readonly versions: Map<number, number> = new Map<number, number>();
  readonly cells: StateCells<State>;
  readonly byPosition: PositionIndex = new PositionIndex(() => this.#ordered.keys());
  readonly #ordered: SortedMap<string, StoredKey<State>> = createSortedMap(compareKeys);
  readonly #bySession = new Map<number, Set<string>>();

  constructor(cells: StateCells<State>) {
    this.cells = cells;
  }

  get size(): number {
    return this.#ordered.size;
  }

  get(key: string): StoredKey<State> | undefined {
    return this.#ordered.get(key);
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
    if (next === undefined) return stored === undefined ? undefined : this.#delete(stored);
    if (stored === undefined) {
      const created = createStoredKey<State>(detach(key), next);
      this.cells.write(created, next.state);
      return this.#add(created);
    }
    const own = this.cells.isFrozen ? this.#copy(stored) : stored;
    if (!isSameState) this.cells.write(own, next.state);
    own.revision = next.revision;
    if (
      own.dueMs === next.dueMs &&
      own.sessions === next.sessions &&
      own.version === next.version &&
      own.extras === next.extras
    ) {
      // 0 and −0 are equal, but not in an image.
      own.dueMs = next.dueMs;
      return;
    }
    this.#reindex(own.key, own, next);
    own.dueMs = next.dueMs;
    own.sessions = next.sessions;
    own.version = next.version;
    own.extras = next.extras;
  }

  /** Adds a key that is not stored, without decoding its state. */
  restore(key: string, facts: KeyFacts, bytes: Uint8Array): void {
    const created = createStoredKey<State>(key, facts);
    this.cells.restore(created, bytes);
    this.#add(created);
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
    for (const [key, stored] of this.#ordered.entries(after)) if (key !== after) yield stored;
  }

  /** Yields the keys from `first` on, in order. */
  *from(first: string): Generator<StoredKey<State>> {
    for (const [, stored] of this.#ordered.entries(first)) yield stored;
  }

  /** Returns the present keys in constant time. Later changes do not affect the result. */
  freeze(): FrozenKeyStates<State> {
    const ordered = this.#ordered.clone();
    return { size: ordered.size, keys: () => ordered.values(), ...this.cells.freeze() };
  }

  #add(stored: StoredKey<State>): void {
    this.#ordered.set(stored.key, stored);
    this.byPosition.add(stored.key);
    this.#reindex(stored.key, NO_FACTS, stored);
  }

  #delete(stored: StoredKey<State>): void {
    this.cells.delete(stored);
    this.#ordered.delete(stored.key);
    this.byPosition.delete(stored.key);
    this.#reindex(stored.key, stored, NO_FACTS);
  }

  /** Leaves `stored` to the frozen copies that have it. */
  #copy(stored: StoredKey<State>): StoredKey<State> {
    const copy = createStoredKey<State>(stored.key, stored);
    this.cells.move(stored, copy);
    this.#ordered.set(copy.key, copy);
    return copy;
  }

  #reindex(key: string, before: KeyFacts, next: KeyFacts): void {
    const dueBeforeMs = logDueMs(before);
    const dueMs = logDueMs(next);
    if (dueBeforeMs !== dueMs) {
      if (dueBeforeMs !== Infinity) this.due.remove(key, dueBeforeMs);
      if (dueMs !== Infinity) this.due.add(key, dueMs);
    }
    if (before.version !== next.version) {
      this.#countVersion(before.version, -1);
      this.#countVersion(next.version, 1);
    }
    if (before.sessions === next.sessions) return;
    for (const session of before.sessions) {
      const keys = this.#bySession.get(session)!;
      keys.delete(key);
      if (keys.size === 0) this.#bySession.delete(session);
    }
    for (const session of next.sessions) {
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

function createStoredKey<State>(
  key: string,
  { dueMs, version, sessions, revision, extras }: KeyFacts,
): StoredKey<State> {
  return { key, dueMs, version, sessions, revision, extras, bytes: null, decoded: null, usedSecond: -1_000_000 };
}

/** Copies a key. The decoder may have cut it out of a longer text, which it would keep in memory. */
function detach(key: string): string {
  return JSON.parse(JSON.stringify(key)) as string;
}
