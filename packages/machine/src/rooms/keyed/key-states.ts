import { compareKeys, DueKeys } from "@quorate/base";
import { PositionIndex } from "./position-index.ts";
import { logDueMs, NO_EXTRAS } from "./room-extras.ts";
import type { StateCells } from "./state-cells.ts";
import { type KeyFacts, type KeyState, NO_SESSIONS, type StoredKey } from "./stored-key.ts";

/** The states of all keys, with indexes derived from them: by due time, by session and by version. */
export class KeyStates<State> {
  readonly due: DueKeys = new DueKeys();
  /** The number of keys by the version in whose format they are stored. */
  readonly versions: Map<number, number> = new Map<number, number>();
  readonly cells: StateCells<State>;
  readonly byPosition: PositionIndex = new PositionIndex(() => this.cells.keys());
  readonly #bySession = new Map<number, Set<string>>();

  constructor(cells: StateCells<State>) {
    this.cells = cells;
  }

  get size(): number {
    return this.cells.size;
  }

  get(key: string): StoredKey<State> | undefined {
    return this.cells.get(key);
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
      const ownKey = detach(key);
      this.cells.add(ownKey, next);
      return this.#index(ownKey, next);
    }
    const { dueMs, version, sessions, extras } = stored;
    const ownKey = this.cells.write(stored, next, isSameState);
    if (dueMs !== next.dueMs || sessions !== next.sessions || version !== next.version || extras !== next.extras)
      this.#reindex(ownKey, { dueMs, version, sessions, extras, revision: 0 }, next);
  }

  /** Adds a key that is not stored, without decoding its state. */
  restore(key: string, facts: KeyFacts, bytes: Uint8Array): void {
    this.cells.restore(key, facts, bytes);
    this.#index(key, facts);
  }

  /** Like `restore`, for a key that may be stored. */
  replace(key: string, stored: StoredKey<State> | undefined, facts: KeyFacts, bytes: Uint8Array): void {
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
    for (const stored of this.cells.from(after)) if (stored.key !== after) yield stored;
  }

  #index(key: string, facts: KeyFacts): void {
    this.byPosition.add(key);
    this.#reindex(key, NO_FACTS, facts);
  }

  #delete(stored: StoredKey<State>): void {
    this.cells.delete(stored);
    this.byPosition.delete(stored.key);
    this.#reindex(stored.key, stored, NO_FACTS);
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

/** Copies a key. The decoder may have cut it out of a longer text, which it would keep in memory. */
function detach(key: string): string {
  return JSON.parse(JSON.stringify(key)) as string;
}
