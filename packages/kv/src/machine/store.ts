import { compareKeys, createSortedMap, DueKeys, type SortedMap } from "@quorate/base";
import { must, mustIndexExactly, type DueTable, RowTable } from "@quorate/machine";
import { KeyIndex } from "./key-index.ts";
import { decodeKeyRow, encodeKeyRow } from "./key-row.ts";
import { type KeyState, countBytes } from "./key-state.ts";
import { type Bounds, boundsAfter, entriesIn } from "./range.ts";

/**
 * Stores the present state of one key. When the key changes, only `state` is replaced, so the maps
 * that contain the cell need no change.
 */
export interface Cell {
  state: KeyState;
  /** Whether the key was used since the search for keys to evict last passed by. */
  isRecent: boolean;
}

const UNSORTED_MAX = 64;
/** The memory that a key takes besides `countBytes`. */
const CELL_BYTES = 250;

/** The present keys, with two indexes derived from them: keys by expiry and keys by session. */
export class Store {
  readonly expiry: DueKeys | DueTable;
  /** Null if all keys stay in memory. Otherwise, the maps below have only some of them. */
  readonly rows: RowTable | null;
  /** `#ordered` and `#index` contain the same cells: one in key order, one for fast lookup. */
  readonly #sorted: SortedMap<string, Cell> = createSortedMap<string, Cell>(compareKeys);
  /** The newest cells, which are not in `#sorted` yet. A transaction removes those of its draft at once. */
  #unsorted: Cell[] = [];
  readonly #index: KeyIndex<Cell> = new KeyIndex();
  readonly #bySession: Map<number, Set<string>> = new Map();
  /** Copies of the store from which images (for snapshots) are still being made. */
  readonly #frozen: Set<FrozenStore> = new Set();
  #size = 0;
  #bytes = 0;
  /** The part of `#bytes` that is not in memory. */
  #bytesOnDisk = 0;

  /** @param expiry - lets the keys be on disk. They must have no sessions. */
  constructor(expiry: DueTable | null = null) {
    this.expiry = expiry ?? new DueKeys();
    this.rows = expiry === null ? null : this.#createRows();
  }

  get #ordered(): SortedMap<string, Cell> {
    this.#sortNewCells();
    return this.#sorted;
  }

  /** Number of keys. */
  get size(): number {
    return this.#size;
  }

  /** Sum of `countBytes` over all keys. */
  get bytes(): number {
    return this.#bytes;
  }

  get(key: string): KeyState | null {
    return this.find(key)?.state ?? null;
  }

  /**
   * Returns the cell of a key, or undefined if the key is absent. A key keeps the same cell until
   * it is deleted, or the step ends.
   */
  find(key: string): Cell | undefined {
    const cell = this.#index.get(key);
    if (cell === undefined) return this.rows?.load(key) === true ? this.#index.get(key) : undefined;
    cell.isRecent = true;
    return cell;
  }

  /** Takes the counters from an image without keys. */
  restoreCounts(size: number, bytes: number): void {
    this.#size = size;
    this.#bytes = bytes;
    this.#bytesOnDisk = bytes;
  }

  /**
   * Inserts or replaces the state of a key.
   *
   * @param cell - the result of `find` for this key, if the caller has it already.
   */
  put(next: KeyState, cell: Cell | undefined = this.find(next.key)): void {
    this.rows?.noteChange(next.key);
    if (cell === undefined) {
      this.#addCell(next);
      this.#size++;
    } else {
      this.#removeFromIndexes(cell.state);
      if (this.#frozen.size > 0) for (const frozen of this.#frozen) frozen.saveReplaced(cell, cell.state);
      cell.state = next;
    }
    this.#bytes += countBytes(next);
    if (next.expiresAtMs !== 0) this.expiry.add(next.key, next.expiresAtMs);
    if (next.session !== 0) this.#getSessionKeys(next.session).add(next.key);
  }

  /** Deletes a key, if it exists. */
  delete(key: string): void {
    const cell = this.find(key);
    if (cell === undefined) return;
    this.rows?.noteChange(cell.state.key);
    this.#removeFromIndexes(cell.state);
    this.#removeCell(cell);
    this.#size--;
  }

  /** Like `entriesIn`, but yields only the present state of each key. */
  statesIn(bounds: Bounds, after: string, descending: boolean): Generator<KeyState, void, undefined> {
    if (this.rows === null || this.rows.isWhole) return this.#statesInMemory(bounds, after, descending);
    const span = boundsAfter(bounds, after, descending);
    if (span.end === `${span.from}\0`) return this.#stateOf(span.from);
    return this.rows.merge(this.#statesInMemory(span, "", descending), span, descending, decodeKeyRow);
  }

  /** Unlike a scan, this skips the files whose filters exclude the key. */
  *#stateOf(key: string): Generator<KeyState, void, undefined> {
    const state = this.get(key);
    if (state !== null) yield state;
  }

  *#statesInMemory(bounds: Bounds, after: string, descending: boolean): Generator<KeyState, void, undefined> {
    for (const [, cell] of entriesIn(this.#ordered, bounds, after, descending)) yield cell.state;
  }

  /**
   * Returns the keys of a session in key order, so that every replica deletes them in the same
   * order.
   */
  listSessionKeys(session: number): string[] {
    return [...this.sessionKeys(session)].sort(compareKeys);
  }

  /** The order differs between replicas. */
  sessionKeys(session: number): Iterable<string> {
    return this.#bySession.get(session) ?? [];
  }

  countSessionKeys(session: number): number {
    return this.#bySession.get(session)?.size ?? 0;
  }

  /**
   * Returns a frozen copy of the present state. Takes constant time, whatever the size of the
   * store: the ordered map is cloned by copy-on-write.
   *
   * @param revision - no key has changed after it. The lower it is, the fewer old states are kept.
   */
  freeze(revision: number): FrozenStore {
    const frozen: FrozenStore = new FrozenStore(this.#ordered.clone(), revision, () => this.#frozen.delete(frozen));
    this.#frozen.add(frozen);
    return frozen;
  }

  /** Like `get` for the keys in memory, but does not count as a use of the key. */
  peek(key: string): KeyState | null {
    return this.#index.get(key)?.state ?? null;
  }

  /** Returns the states in memory, in no order. */
  listLoaded(): KeyState[] {
    return [...this.#sorted.values(), ...this.#unsorted].map(({ state }) => state);
  }

  assertInvariants(): void {
    const states = this.listLoaded();
    let [bytes, ownedCount] = [0, 0];
    for (const state of states) {
      const { key, version, createRevision, modRevision, session } = state;
      must(this.peek(key) === state, "the lookup and the order of keys have the same states", key);
      must(version > 0, "only the history has the state of a delete", key);
      must(createRevision <= modRevision, "a key does not change before it is created", key);
      must(session === 0 || this.#bySession.get(session)?.has(key) === true, "a session lists each of its keys", key);
      bytes += countBytes(state);
      if (session !== 0) ownedCount += 1;
    }
    must(this.#index.size === states.length, "the lookup and the order have the same number of keys");
    for (const [session, keys] of this.#bySession) {
      must(keys.size > 0, "a session without keys has no list", session);
      ownedCount -= keys.size;
    }
    must(ownedCount === 0, "a session lists only its own keys");
    must(this.#bytes === bytes + this.#bytesOnDisk, "the store counts the bytes of its keys");
    const isWhole = this.rows?.isWhole ?? true;
    must(!isWhole || (this.#size === states.length && this.#bytesOnDisk === 0), "the store counts its keys");
    this.#assertExpiries(states, isWhole);
  }

  #assertExpiries(states: readonly KeyState[], hasAllKeys: boolean): void {
    const { expiry } = this;
    const entries = expiry instanceof DueKeys ? expiry.from(-Infinity) : expiry.listLoaded();
    const expiring = new Map(
      states.filter((each) => each.expiresAtMs !== 0).map((each) => [each.key, each.expiresAtMs]),
    );
    if (hasAllKeys && (expiry instanceof DueKeys || expiry.rows.isWhole))
      return mustIndexExactly("the index of TTLs", entries, expiring);
    for (const [atMs, key] of entries)
      must(this.peek(key) === null || expiring.get(key) === atMs, "a key is due only at its present expiry", key);
  }

  #createRows(): RowTable {
    return new RowTable({
      bytes: () => this.#bytes - this.#bytesOnDisk + CELL_BYTES * (this.#sorted.size + this.#unsorted.length),
      overheadBytes: CELL_BYTES + 140,
      keys: () => this.#ordered,
      encode: (key) => encodeKeyRow(this.#index.get(key)?.state ?? null),
      freeze: () => {
        const frozen = this.freeze(Infinity);
        return {
          keys: () => frozen.keys(),
          encode: (key) => encodeKeyRow(frozen.get(key)),
          *rows() {
            for (const state of frozen.states()) yield [state.key, encodeKeyRow(state)!];
          },
          release: () => frozen.release(),
        };
      },
      load: (key, row) => {
        const state = decodeKeyRow(key, row);
        this.#addCell(state);
        this.#bytesOnDisk -= countBytes(state);
      },
      evict: (key) => {
        const cell = this.#index.get(key)!;
        if (cell.isRecent) return (cell.isRecent = false);
        this.#removeCell(cell);
        this.#bytesOnDisk += countBytes(cell.state);
        return true;
      },
    });
  }

  #addCell(state: KeyState): void {
    const cell: Cell = { state, isRecent: true };
    this.#index.set(state.key, cell);
    if (this.#unsorted.length === UNSORTED_MAX) this.#sortNewCells();
    this.#unsorted.push(cell);
  }

  #removeCell(cell: Cell): void {
    const { key } = cell.state;
    this.#index.delete(key);
    const place = this.#unsorted.lastIndexOf(cell);
    if (place < 0) this.#sorted.delete(key);
    else this.#unsorted.splice(place, 1);
  }

  #sortNewCells(): void {
    if (this.#unsorted.length === 0) return;
    for (const cell of this.#unsorted) this.#sorted.set(cell.state.key, cell);
    this.#unsorted = [];
  }

  #removeFromIndexes(before: KeyState): void {
    this.#bytes -= countBytes(before);
    if (before.expiresAtMs !== 0) this.expiry.remove(before.key, before.expiresAtMs);
    if (before.session === 0) return;
    const owned = this.#getSessionKeys(before.session);
    owned.delete(before.key);
    if (owned.size === 0) this.#bySession.delete(before.session);
  }

  #getSessionKeys(session: number): Set<string> {
    let owned = this.#bySession.get(session);
    if (owned === undefined) {
      owned = new Set();
      this.#bySession.set(session, owned);
    }
    return owned;
  }
}

/**
 * The keys as they were at one revision. Before the store changes a key, it saves the old state
 * here.
 */
export class FrozenStore {
  readonly #ordered: SortedMap<string, Cell>;
  readonly #revision: number;
  readonly #onReleased: () => void;
  /** Old states of the cells that have changed since the freeze. */
  readonly #replacedStates: Map<Cell, KeyState> = new Map();

  constructor(ordered: SortedMap<string, Cell>, revision: number, released: () => void) {
    this.#ordered = ordered;
    this.#revision = revision;
    this.#onReleased = released;
  }

  get size(): number {
    return this.#ordered.size;
  }

  get(key: string): KeyState | null {
    const cell = this.#ordered.get(key);
    return cell === undefined ? null : this.#stateOf(cell);
  }

  keys(): Iterable<string> {
    return this.#ordered.keys();
  }

  *states(): Generator<KeyState, void, undefined> {
    for (const [, cell] of this.#ordered.entries(undefined, [])) yield this.#stateOf(cell);
  }

  /**
   * Called before `state` is replaced in `cell`. Keeps `state` only if it dates from before the
   * freeze, because later states are not part of this copy.
   */
  saveReplaced(cell: Cell, state: KeyState): void {
    if (state.modRevision <= this.#revision && !this.#replacedStates.has(cell)) this.#replacedStates.set(cell, state);
  }

  /**
   * Must be called when this copy is no longer read. The store then stops saving old states for it.
   */
  release(): void {
    this.#replacedStates.clear();
    this.#onReleased();
  }

  #stateOf(cell: Cell): KeyState {
    return this.#replacedStates.get(cell) ?? cell.state;
  }
}
