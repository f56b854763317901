import { ByteArena, type StoredBytes, viewOf } from "./byte-arena.ts";
import type { BusyKey, BusyKeys, KeyUsage } from "./key-memory.ts";

/** The bytes that the answer to a query has besides the state. */
const ANSWER_OVERHEAD_BYTES = 17;
/** A state has at most this many bytes for each unit of its weight: a character takes up to 3. */
const BYTES_PER_WEIGHT_MAX = 3;
/** A large busy state is measured again once its weight has changed by this factor. */
const MEASURED_CHANGE = 1.1;
/** A heavier state stays decoded: encoding it could fail, and then on some replicas only. */
const ENCODED_WEIGHT_MAX = 256 << 20;

/** Releases frozen copies that nobody can read any more. */
const abandonedReaders = new FinalizationRegistry<() => void>((release) => release());

/** Returns the function that removes the reader, however often it is called. */
function addReader(arena: ByteArena): () => void {
  let open: ByteArena | null = arena;
  open.readers += 1;
  return () => {
    if (open !== null) open.readers -= 1;
    open = null;
  };
}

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

/** Holds the state of one key: encoded, decoded, or both. Only {@link StateCells} may use the fields. */
export interface StateCell<State> {
  readonly key: string;
  /** Null if the state has changed since it was last encoded. */
  bytes: StoredBytes | null;
  decoded: { readonly state: State } | null;
  usedSecond: number;
}

/** The decoded state of a busy key. */
class Decoded<State> implements BusyKey {
  state: State;
  cell: StateCell<State>;
  weight: number;
  /** The weight when the state was last encoded. */
  measuredWeight: number;
  isRecent = true;
  readonly usage: KeyUsage;
  /** Weak, so that busy keys do not keep a closed replica in memory. */
  readonly #owner: WeakRef<StateCells<State>>;
  readonly #busyKeys: BusyKeys;

  constructor(
    cell: StateCell<State>,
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

/**
 * Keeps the states of one replica: those of busy keys decoded, and all others as bytes outside of the
 * heap. A key that is used only now and then is decoded for each use, and encoded again at once. So
 * its objects die young, which costs the garbage collector nothing.
 */
export class StateCells<State> {
  /** Returns whether `read` must return the same object for `key` until its state changes. */
  isWatched: (key: string) => boolean = () => false;
  readonly codec: StateCodec<State>;
  readonly #busyKeys: BusyKeys;
  readonly #usage: KeyUsage;
  readonly #arena: ByteArena;
  readonly #self = new WeakRef(this);
  readonly #readableBytesMax: number;
  readonly #oversized = new Set<string>();

  /** @param answerBytesMax - a state that does not fit into an answer of this size is reported. */
  constructor(codec: StateCodec<State>, busyKeys: BusyKeys, answerBytesMax: number) {
    this.codec = codec;
    this.#busyKeys = busyKeys;
    this.#usage = busyKeys.createUsage(this);
    this.#arena = new ByteArena(this.#usage);
    this.#readableBytesMax = answerBytesMax - ANSWER_OVERHEAD_BYTES;
  }

  /** Whether a frozen copy is open. Its cells must not get another state then: use `move` first. */
  get isFrozen(): boolean {
    return this.#arena.readers > 0;
  }

  read(cell: StateCell<State>): State {
    const busyKeys = this.#busyKeys;
    const { decoded, usedSecond } = cell;
    cell.usedSecond = busyKeys.second;
    if (decoded instanceof Decoded) decoded.isRecent = true;
    if (decoded !== null) return decoded.state;
    const state = this.peek(cell);
    if (busyKeys.isBusy(usedSecond) || this.isWatched(cell.key)) {
      busyKeys.makeRoom(null);
      this.#keepDecoded(cell, state);
    }
    return state;
  }

  /** Like `read`, but does not count as a use. */
  peek({ decoded, bytes }: StateCell<State>): State {
    return decoded === null ? this.codec.decode(viewOf(bytes!)) : decoded.state;
  }

  /** The rough size of all states. Like `sizeOf`, it may differ between replicas. */
  get bytes(): number {
    return this.#usage.bytes + this.#usage.decodedWeight;
  }

  sizeOf({ bytes, decoded }: StateCell<State>): number {
    return bytes?.length ?? this.codec.weigh(decoded!.state);
  }

  copyBytes({ bytes, decoded }: StateCell<State>): Uint8Array {
    return new Uint8Array(bytes === null ? this.codec.encode(decoded!.state) : viewOf(bytes));
  }

  /** If this throws, the cell still has its old state. */
  write(cell: StateCell<State>, state: State): void {
    const busyKeys = this.#busyKeys;
    const decoded = cell.decoded instanceof Decoded ? (cell.decoded as Decoded<State>) : null;
    const weight = this.codec.isLossless() ? this.codec.weigh(state) : null;
    busyKeys.makeRoom(decoded);
    cell.usedSecond = busyKeys.second;
    if (weight === null || weight > ENCODED_WEIGHT_MAX) {
      if (weight !== null) this.#noteSize(cell.key, Infinity);
      this.#dropBytes(cell);
      if (decoded !== null) busyKeys.remove(decoded);
      cell.decoded = { state };
    } else if (decoded === null) {
      this.#store(cell, this.codec.encode(state));
      cell.decoded = null;
      if (this.isWatched(cell.key)) this.#keepDecoded(cell, state);
    } else {
      if (this.#mustMeasure(decoded, weight)) {
        this.#store(cell, this.codec.encode(state));
        decoded.measuredWeight = weight;
      } else this.#dropBytes(cell);
      decoded.state = state;
      busyKeys.reweigh(decoded, weight);
    }
  }

  restore(cell: StateCell<State>, bytes: Uint8Array): void {
    this.#store(cell, bytes);
  }

  /** Leaves `cell` readable for frozen copies. */
  delete(cell: StateCell<State>): void {
    this.#arena.reclaim();
    if (cell.bytes !== null) this.#arena.free(cell.bytes);
    if (cell.decoded instanceof Decoded) this.#busyKeys.remove(cell.decoded);
    this.#noteSize(cell.key, 0);
  }

  /** Passes a state on to a new cell. `from` stays readable for frozen copies, and never changes again. */
  move(from: StateCell<State>, to: StateCell<State>): void {
    const { bytes, decoded, usedSecond } = from;
    to.bytes = bytes;
    to.decoded = decoded;
    to.usedSecond = usedSecond;
    if (!(decoded instanceof Decoded)) return;
    decoded.cell = to;
    from.decoded = bytes === null ? { state: (decoded as Decoded<State>).state } : null;
  }

  evict(cell: StateCell<State>): void {
    if (cell.bytes === null) this.#store(cell, this.codec.encode(cell.decoded!.state));
    if (!this.isWatched(cell.key)) this.#dropDecoded(cell);
  }

  /** Keeps the present state of all cells readable until `release`, if no cell is written before `move`. */
  freeze(): { bytesOf(cell: StateCell<State>): Uint8Array; release(): void } {
    const release = addReader(this.#arena);
    const bytesOf = ({ bytes, decoded }: StateCell<State>): Uint8Array =>
      bytes === null ? this.codec.encode(decoded!.state) : viewOf(bytes);
    abandonedReaders.register(bytesOf, release);
    return { bytesOf, release };
  }

  /** Whether a busy state may have crossed the size that can be read. */
  #mustMeasure({ measuredWeight }: Decoded<State>, weight: number): boolean {
    if (Math.max(weight, measuredWeight) * BYTES_PER_WEIGHT_MAX <= this.#readableBytesMax) return false;
    return weight > measuredWeight * MEASURED_CHANGE || weight * MEASURED_CHANGE < measuredWeight;
  }

  #keepDecoded(cell: StateCell<State>, state: State): void {
    const decoded = new Decoded(cell, state, this.codec.weigh(state), this.#self, this.#busyKeys, this.#usage);
    cell.decoded = decoded;
    this.#busyKeys.add(decoded);
  }

  #dropDecoded(cell: StateCell<State>): void {
    if (cell.decoded instanceof Decoded) this.#busyKeys.remove(cell.decoded);
    cell.decoded = null;
  }

  #store(cell: StateCell<State>, bytes: Uint8Array): void {
    this.#arena.reclaim();
    const stored = this.#arena.add(bytes);
    if (cell.bytes !== null) this.#arena.free(cell.bytes);
    cell.bytes = stored;
    this.#noteSize(cell.key, bytes.length);
  }

  #dropBytes(cell: StateCell<State>): void {
    if (cell.bytes === null) return;
    this.#arena.reclaim();
    this.#arena.free(cell.bytes);
    cell.bytes = null;
  }

  #noteSize(key: string, bytes: number): void {
    const oversized = this.#oversized;
    if (bytes <= this.#readableBytesMax) {
      if (oversized.size > 0) oversized.delete(key);
    } else if (!oversized.has(key)) {
      oversized.add(key);
      this.#busyKeys.warn(
        `the state of key ${JSON.stringify(key)} has more than ${this.#readableBytesMax} bytes, which is too large to read or watch as a whole (TOO_LARGE). Commands and queries for parts still work. Shrink the state, or split it over several keys`,
      );
    }
    this.#usage.oversizedKeys = oversized.size;
  }
}
