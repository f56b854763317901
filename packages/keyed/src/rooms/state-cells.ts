import { compareKeys, createSortedMap, type SortedMap } from "@quorate/base";
import { type ArenaView, ByteArena, NO_HANDLE } from "./byte-arena.ts";
import type { BusyKey, BusyKeys, KeyUsage } from "./key-memory.ts";
import {
  createStoredKey,
  isIdle,
  type KeyFacts,
  type KeyState,
  loadKey,
  NEVER_USED,
  stateLengthOf,
  type StoredKey,
  viewState,
  writeFacts,
  writeRecord,
  writeUsedSecond,
} from "./stored-key.ts";

/** The bytes that the answer to a query has besides the state. */
const ANSWER_OVERHEAD_BYTES = 17;
/** A state has at most this many bytes for each unit of its weight: a character takes up to 3. */
const BYTES_PER_WEIGHT_MAX = 3;
/** A large busy state is measured again once its weight has changed by this factor. */
const MEASURED_CHANGE = 1.1;
/** A heavier state stays decoded: encoding it could fail, and then on some replicas only. */
const ENCODED_WEIGHT_MAX = 256 << 20;

/** Converts the states of one machine to bytes and back. */
export interface StateCodec<State> {
  /** Returns a view, which is valid until the next call. */
  encode(state: State): Uint8Array;
  decode(bytes: Uint8Array): State;
  /** Returns the rough size of a state in bytes, without encoding it. */
  weigh(state: State): number;
  /** Whether a reducer computes the same from `decode(encode(state))` as from `state`. */
  isLossless(): boolean;
}

/** All keys at one moment. */
export interface FrozenKeyStates<State> {
  readonly size: number;
  /** In key order. */
  keys(): IterableIterator<StoredKey<State>>;
  names(): Iterable<string>;
  get(key: string): StoredKey<State> | undefined;
  /** Returns the encoded state of one of `keys`, as a view that is valid until the next call or step. */
  bytesOf(stored: StoredKey<State>): Uint8Array;
  /** Until this is called, the first change of each key copies it. */
  release(): void;
}

/** An idle key has only the handle of its record. */
type Entries<State> = SortedMap<string, StoredKey<State> | number>;

/** The decoded state of a busy key. */
class Decoded<State> implements BusyKey {
  state: State;
  cell: StoredKey<State>;
  weight: number;
  /** The weight when the state was last encoded. */
  measuredWeight: number;
  isRecent = true;
  readonly usage: KeyUsage;
  /** Weak, so that busy keys do not keep a closed replica in memory. */
  readonly #owner: WeakRef<StateCells<State>>;
  readonly #busyKeys: BusyKeys;

  constructor(
    cell: StoredKey<State>,
    state: State,
    weight: number,
    owner: WeakRef<StateCells<State>>,
    busyKeys: BusyKeys,
    usage: KeyUsage,
  ) {
    this.usage = usage;
    this.cell = cell;
    this.state = state;
    this.weight = weight;
    this.measuredWeight = weight;
    this.#owner = owner;
    this.#busyKeys = busyKeys;
  }

  get usedSecond(): number {
    return this.cell.usedSecond;
  }

  evict(): void {
    const owner = this.#owner.deref();
    if (owner === undefined) this.#busyKeys.remove(this);
    else owner.evict(this.cell);
  }
}

/** The state of a key that a scan has found on disk. Most scans need only its size. */
class Scanned<State> {
  readonly bytes: Uint8Array;
  readonly #codec: StateCodec<State>;

  constructor(bytes: Uint8Array, codec: StateCodec<State>) {
    this.bytes = bytes;
    this.#codec = codec;
  }

  get state(): State {
    return this.#codec.decode(this.bytes);
  }
}

/**
 * Keeps the keys of one replica: busy ones decoded, and all others as bytes outside of the heap. A key
 * that is used only now and then is decoded for each use, and encoded again at once. So its objects die
 * young, which costs the garbage collector nothing.
 */
export class StateCells<State> {
  /** Returns whether `read` must return the same object for `key` until its state changes. */
  isWatched: (key: string) => boolean = () => false;
  readonly codec: StateCodec<State>;
  readonly #entries: Entries<State> = createSortedMap(compareKeys);
  /** The busy ones among `#entries`, which are found faster here. */
  readonly #busy = new Map<string, Decoded<State>>();
  readonly #busyKeys: BusyKeys;
  readonly #usage: KeyUsage;
  readonly #arena: ByteArena;
  readonly #self = new WeakRef(this);
  readonly #readableBytesMax: number;
  readonly #oversized = new Set<string>();
  /** The number of calls of `freeze`. */
  #generation = 0;

  /** @param answerBytesMax - a state that does not fit into an answer of this size is reported. */
  constructor(codec: StateCodec<State>, busyKeys: BusyKeys, answerBytesMax: number) {
    this.codec = codec;
    this.#busyKeys = busyKeys;
    this.#usage = busyKeys.createUsage(this);
    this.#arena = new ByteArena(this.#usage);
    this.#readableBytesMax = answerBytesMax - ANSWER_OVERHEAD_BYTES;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The rough size of all states. Like `sizeOf`, it may differ between replicas. */
  get bytes(): number {
    return this.#usage.bytes + this.#usage.decodedWeight;
  }

  /** The part of `bytes` that holds no state. */
  get unusedBytes(): number {
    return this.#arena.unusedBytes;
  }

  /** Must not be changed. */
  get entries(): SortedMap<string, unknown> {
    return this.#entries;
  }

  get(key: string): StoredKey<State> | undefined {
    const entry = this.#busy.get(key)?.cell ?? this.#entries.get(key);
    return typeof entry === "number" ? loadKey(this.#arena, key, entry) : entry;
  }

  /** Yields the keys from `first` on, in order. */
  from(first: string): Generator<StoredKey<State>> {
    return loadKeys(this.#arena, this.#entries, first);
  }

  read(stored: StoredKey<State>): State {
    const busyKeys = this.#busyKeys;
    const { decoded, usedSecond } = stored;
    stored.usedSecond = busyKeys.second;
    if (decoded instanceof Decoded) decoded.isRecent = true;
    if (decoded !== null) return decoded.state;
    const state = this.peek(stored);
    if (!busyKeys.isBusy(usedSecond, this.sizeOf(stored)) && !this.isWatched(stored.key)) {
      writeUsedSecond(this.#arena, stored);
      return state;
    }
    busyKeys.makeRoom(null);
    const cell = this.#current(stored);
    cell.usedSecond = busyKeys.second;
    if (cell.decoded !== null) return cell.decoded.state;
    this.#keepDecoded(cell, state);
    this.#updateEntry(cell);
    return state;
  }

  /** Like `read`, but does not count as a use. */
  peek({ decoded, handle }: StoredKey<State>): State {
    return decoded === null ? this.codec.decode(viewState(this.#arena, handle)) : decoded.state;
  }

  sizeOf({ handle, decoded }: StoredKey<State>): number {
    if (decoded instanceof Scanned) return decoded.bytes.length;
    return handle === NO_HANDLE ? this.codec.weigh(decoded!.state) : stateLengthOf(this.#arena, handle);
  }

  copyBytes(stored: StoredKey<State>): Uint8Array {
    return new Uint8Array(this.#bytesOf(this.#arena, stored));
  }

  /** Returns a view, which is valid until the next call or change. */
  viewBytes(stored: StoredKey<State>): Uint8Array {
    return this.#bytesOf(this.#arena, stored);
  }

  /** Returns a key that is not in memory. It is only for `peek` and `sizeOf`. */
  scanned(key: string, facts: KeyFacts, bytes: Uint8Array): StoredKey<State> {
    const stored = createStoredKey<State>(key, facts);
    stored.decoded = new Scanned(bytes, this.codec);
    return stored;
  }

  /** Returns whether a key was used since the last call for it. */
  takeUse(stored: StoredKey<State>): boolean {
    const { decoded, usedSecond } = stored;
    const wasUsed = decoded instanceof Decoded ? decoded.isRecent : usedSecond !== NEVER_USED;
    if (decoded instanceof Decoded) decoded.isRecent = false;
    else stored.usedSecond = NEVER_USED;
    if (decoded === null) writeUsedSecond(this.#arena, stored);
    return wasUsed;
  }

  /** Adds a key that is not stored. If this throws, nothing has changed. */
  add(key: string, content: KeyState<State>): void {
    const cell = createStoredKey<State>(key, content);
    this.#writeState(cell, content);
    this.#setEntry(cell);
  }

  /** Like `add`, but does not decode the state. */
  restore(key: string, facts: KeyFacts, bytes: Uint8Array): void {
    const cell = createStoredKey<State>(key, facts);
    this.#store(cell, facts, bytes);
    this.#setEntry(cell);
  }

  /**
   * Replaces the record of a key that `get` has just returned, if the key is idle and stays so. Its entry then needs no
   * change. Returns false for any other key.
   */
  tryOverwrite({ key, handle, isListed }: StoredKey<State>, facts: KeyFacts, bytes: Uint8Array): boolean {
    const cell = createStoredKey<State>(key, facts, handle);
    if (isListed || !isIdle(cell)) return false;
    this.#store(cell, facts, bytes);
    return true;
  }

  /**
   * If this throws, the key still has its old content.
   *
   * @returns the key as the map has it, which retains no longer text.
   */
  write(stored: StoredKey<State>, next: KeyState<State>, isSameState: boolean): string {
    const cell = this.#unshare(this.#current(stored));
    if (!isSameState) this.#writeState(cell, next);
    else if (cell.decoded === null) writeFacts(this.#arena, cell, next);
    cell.dueMs = next.dueMs;
    cell.version = next.version;
    cell.sessions = next.sessions;
    cell.revision = next.revision;
    cell.extras = next.extras;
    this.#updateEntry(cell);
    return cell.key;
  }

  delete(stored: StoredKey<State>): void {
    const cell = this.#current(stored);
    if (cell.handle !== NO_HANDLE) this.#arena.free(cell.handle);
    if (cell.decoded instanceof Decoded) this.#removeBusy(cell.decoded);
    cell.isListed = false;
    this.#entries.delete(cell.key);
    this.#noteSize(cell.key, 0);
  }

  evict(listed: StoredKey<State>): void {
    const cell = this.#unshare(listed);
    if (cell.handle === NO_HANDLE) this.#store(cell, cell, this.codec.encode(cell.decoded!.state));
    else writeFacts(this.#arena, cell, cell);
    if (this.isWatched(cell.key)) return;
    if (cell.decoded instanceof Decoded) this.#removeBusy(cell.decoded);
    cell.decoded = null;
    writeUsedSecond(this.#arena, cell);
    this.#updateEntry(cell);
  }

  /** Returns the present keys, without copying their states. Later changes do not affect the result. */
  freeze(): FrozenKeyStates<State> {
    this.#generation++;
    const entries = this.#entries.clone();
    const { view, release } = this.#arena.freeze();
    const bytesOf = (stored: StoredKey<State>): Uint8Array => this.#bytesOf(view, stored);
    const get = (key: string): StoredKey<State> | undefined => {
      const entry = entries.get(key);
      return entry === undefined ? undefined : loadKey(view, key, entry);
    };
    const names = (): Iterable<string> => entries.keys();
    return { size: entries.size, keys: () => loadKeys(view, entries, ""), names, get, bytesOf, release };
  }

  #bytesOf(arena: ArenaView, { handle, decoded }: StoredKey<State>): Uint8Array {
    return handle === NO_HANDLE ? this.codec.encode(decoded!.state) : viewState(arena, handle);
  }

  /** A key may have become busy or idle since `stored` was looked up. */
  #current(stored: StoredKey<State>): StoredKey<State> {
    if (stored.isListed) return stored;
    const [key, entry] = this.#entries.getPairOrNextLower(stored.key)!;
    return loadKey(this.#arena, key, entry);
  }

  /** Returns an object that may be changed. Frozen copies keep `cell`. */
  #unshare(cell: StoredKey<State>): StoredKey<State> {
    if (!cell.isListed || cell.generation === this.#generation || !this.#arena.isFrozen) return cell;
    const { key, handle, decoded, usedSecond } = cell;
    const copy = createStoredKey<State>(key, cell, handle, usedSecond);
    copy.decoded = decoded;
    if (decoded instanceof Decoded) {
      decoded.cell = copy;
      cell.decoded = handle === NO_HANDLE ? { state: (decoded as Decoded<State>).state } : null;
    }
    cell.isListed = false;
    this.#setEntry(copy);
    return copy;
  }

  #setEntry(cell: StoredKey<State>): void {
    cell.isListed = !isIdle(cell);
    cell.generation = this.#generation;
    this.#entries.set(cell.key, cell.isListed ? cell : cell.handle);
  }

  #updateEntry(cell: StoredKey<State>): void {
    if (cell.isListed === isIdle(cell)) this.#setEntry(cell);
  }

  #writeState(cell: StoredKey<State>, next: KeyState<State>): void {
    const busyKeys = this.#busyKeys;
    const { state } = next;
    const decoded = cell.decoded instanceof Decoded ? (cell.decoded as Decoded<State>) : null;
    const weight = this.codec.isLossless() ? this.codec.weigh(state) : null;
    busyKeys.makeRoom(decoded);
    cell.usedSecond = busyKeys.second;
    if (weight === null || weight > ENCODED_WEIGHT_MAX) {
      if (weight !== null) this.#noteSize(cell.key, Infinity);
      this.#dropBytes(cell);
      if (decoded !== null) this.#removeBusy(decoded);
      cell.decoded = { state };
    } else if (decoded === null) {
      this.#store(cell, next, this.codec.encode(state));
      cell.decoded = null;
      if (this.isWatched(cell.key)) this.#keepDecoded(cell, state);
    } else {
      if (this.#mustMeasure(decoded, weight)) {
        this.#store(cell, next, this.codec.encode(state));
        decoded.measuredWeight = weight;
      } else this.#dropBytes(cell);
      decoded.state = state;
      busyKeys.reweigh(decoded, weight);
    }
  }

  /** Whether a busy state may have crossed the size that can be read. */
  #mustMeasure({ measuredWeight }: Decoded<State>, weight: number): boolean {
    if (Math.max(weight, measuredWeight) * BYTES_PER_WEIGHT_MAX <= this.#readableBytesMax) return false;
    return weight > measuredWeight * MEASURED_CHANGE || weight * MEASURED_CHANGE < measuredWeight;
  }

  #keepDecoded(cell: StoredKey<State>, state: State): void {
    const decoded = new Decoded(cell, state, this.codec.weigh(state), this.#self, this.#busyKeys, this.#usage);
    cell.decoded = decoded;
    this.#busyKeys.add(decoded);
    this.#busy.set(cell.key, decoded);
  }

  #removeBusy(decoded: Decoded<State>): void {
    this.#busyKeys.remove(decoded);
    this.#busy.delete(decoded.cell.key);
  }

  #store(cell: StoredKey<State>, facts: KeyFacts, bytes: Uint8Array): void {
    writeRecord(this.#arena, cell, facts, bytes);
    this.#noteSize(cell.key, bytes.length);
  }

  #dropBytes(cell: StoredKey<State>): void {
    if (cell.handle === NO_HANDLE) return;
    this.#arena.free(cell.handle);
    cell.handle = NO_HANDLE;
  }

  #noteSize(key: string, bytes: number): void {
    const oversized = this.#oversized;
    if (bytes <= this.#readableBytesMax) {
      if (oversized.size > 0) oversized.delete(key);
    } else if (!oversized.has(key)) {
      oversized.add(key);
      this.#busyKeys.warn(
        `the state of key ${JSON.stringify(key)} has more than ${this.#readableBytesMax} bytes, which is too large to watch (TOO_LARGE), and slow to read as a whole. Commands and queries still work. Shrink the state, or split it over several keys`,
      );
    }
    this.#usage.oversizedKeys = oversized.size;
  }
}

function* loadKeys<State>(arena: ArenaView, entries: Entries<State>, first: string): Generator<StoredKey<State>> {
  for (const pair of entries.entries(first, [])) yield loadKey(arena, pair[0], pair[1]);
}
