import { QuorateError } from "@quorate/base";
import type { Image, Restore } from "@quorate/machine";
import { ByteReader, ByteWriter, MoreBytesNeeded } from "./bytes.ts";
import type { Change, ChangesView } from "./changes.ts";
import type { ChangeCause } from "./command.ts";
import { type Departure, History } from "./history.ts";
import { readState, writeState } from "./key-row.ts";
import { areEqualStates, createDeletedState, type KeyState } from "./key-state.ts";
import type { KvLimits } from "./limits.ts";
import { type FrozenStore, Store } from "./store.ts";

/**
 * The image format: one stream of items, cut into chunks at any byte. Each item begins
 * with its kind.
 *
 *   bounds    compactedTo, lastRevision                       first, once
 *   key       key, state                                      in the order of keys
 *   revision  revision, log time, count of changes            in order, each before its changes
 *   change    key, cause, state before, state after
 *   departure revision, log time, from, end, group, import    in order; only in keyspaces
 *   …         the items of `etcd/state.ts`                    only in `kv`, from version 3
 *   counts    count of keys, their size                       only if the keys are apart
 *   end       count of keys, count of revisions               last, once
 *
 * Each state is written only once. A `change` item leaves out its `state before` if that is the
 * `state after` of the key's previous change in the stream. (It is not if a keyspace has imported
 * the key since.) It leaves out its `state after` if that is the present state of the key, which is
 * in a `key` item.
 *
 * From log version 5 on, the keys of a keyspace are apart from its image. Each `state after` is then
 * written in full. States are compared by content, because a replica may have read one from disk.
 */
const BOUNDS_ITEM = 1;
const KEY_ITEM = 2;
const REVISION_ITEM = 3;
const CHANGE_ITEM = 4;
const END_ITEM = 5;
const DEPARTURE_ITEM = 6;
const COUNTS_ITEM = 16;

/**
 * How a change refers to a state of its key. `ABSENT`: the key did not exist. `KNOWN_STATE`: the
 * state is already in the stream. `INLINE_STATE`: the state follows here.
 */
const ABSENT = 0;
const KNOWN_STATE = 1;
const INLINE_STATE = 2;

/** The causes of changes, by their number in the image. */
const CAUSES: readonly ChangeCause[] = ["command", "expired", "session-ended"];

/** Items are encoded until the buffer has this many bytes. A single large value may exceed it. */
const ENCODE_AHEAD_BYTES = 64 << 10;

/** The image of the store at one revision. Creating it takes constant time, whatever the size of the store. */
export function createKvImage(
  store: Store,
  history: History,
  writeMoreItems: (writer: ByteWriter) => Iterable<void> = () => [],
): Image {
  const { compactedTo, lastRevision } = history;
  const [frozen, changes, departures] = [store.freeze(lastRevision), history.freeze(), [...history.departures]];
  return new ItemImage(
    (writer) => encodeItems(writer, frozen, changes, departures, compactedTo, lastRevision, writeMoreItems(writer)),
    () => frozen.release(),
  );
}

export function createImageWithoutKeys({ size, bytes }: Store, history: History): Image {
  const { compactedTo, lastRevision } = history;
  const [changes, departures] = [history.freeze(), [...history.departures]];
  function* writeCounts(writer: ByteWriter): Generator<void, void, undefined> {
    for (const integer of [COUNTS_ITEM, size, bytes]) writer.writeInteger(integer);
    yield;
  }
  return new ItemImage((writer) =>
    encodeItems(writer, { size }, changes, departures, compactedTo, lastRevision, writeCounts(writer)),
  );
}

/** An image that a generator writes, item by item. Each call of `next` encodes only the next part. */
export class ItemImage implements Image {
  readonly #writer: ByteWriter = new ByteWriter();
  /** Bytes of the writer's buffer that were already returned. */
  #returnedBytes = 0;
  readonly #onRelease: () => void;
  #items: Generator<void, void, undefined> | null;

  constructor(encode: (writer: ByteWriter) => Generator<void, void, undefined>, onRelease: () => void = () => {}) {
    this.#onRelease = onRelease;
    this.#items = encode(this.#writer);
  }

  next(bytesMax: number): Uint8Array | null {
    const parts: Uint8Array[] = [];
    let length = 0;
    while (length < bytesMax && this.#fill()) {
      // Copy the part: the next items overwrite the buffer.
      const part = this.#writer.getWritten().slice(this.#returnedBytes, this.#returnedBytes + bytesMax - length);
      parts.push(part);
      length += part.length;
      this.#returnedBytes += part.length;
    }
    return length === 0 ? null : concatenate(parts, length);
  }

  release(): void {
    this.#items = null;
    this.#onRelease();
    this.#writer.clear();
    this.#returnedBytes = 0;
  }

  /** Encodes more items if the buffer is used up. Returns false at the end of the image. */
  #fill(): boolean {
    if (this.#returnedBytes < this.#writer.length) return true;
    this.#writer.clear();
    this.#returnedBytes = 0;
    while (this.#items !== null && this.#writer.length < ENCODE_AHEAD_BYTES) {
      if (this.#items.next().done !== true) continue;
      this.#items = null;
      this.#onRelease();
    }
    return this.#writer.length > 0;
  }
}

function* encodeItems(
  writer: ByteWriter,
  store: FrozenStore | { readonly size: number },
  changes: ChangesView,
  departures: readonly Departure[],
  compactedTo: number,
  lastRevision: number,
  moreItems: Iterable<void>,
): Generator<void, void, undefined> {
  writer.writeInteger(BOUNDS_ITEM);
  writer.writeInteger(compactedTo);
  writer.writeInteger(lastRevision);
  yield;
  const keys = "states" in store ? store : null;
  for (const state of keys?.states() ?? []) {
    writer.writeInteger(KEY_ITEM);
    writer.writeText(state.key);
    writeState(writer, state);
    yield;
  }
  const writtenStates = new Map<string, KeyState | null>();
  for (const record of changes.recordsFrom(0)) {
    writer.writeInteger(REVISION_ITEM);
    writer.writeInteger(record.revision);
    writer.writeFloat(record.logTimeMs);
    writer.writeInteger(record.changes.length);
    yield;
    for (const change of record.changes) {
      const written = writtenStates.get(change.key);
      const isKnown = written === change.before || (keys === null && areEqualStates(written, change.before));
      writtenStates.set(change.key, change.after);
      writeChange(writer, change, isKnown, keys?.get(change.key) ?? null);
      yield;
    }
  }
  for (const { revision, logTimeMs, from, end, group, importRevision } of departures) {
    writer.writeInteger(DEPARTURE_ITEM);
    writer.writeInteger(revision);
    writer.writeFloat(logTimeMs);
    writer.writeText(from);
    writer.writeText(end);
    writer.writeInteger(group);
    writer.writeInteger(importRevision);
    yield;
  }
  yield* moreItems;
  writer.writeInteger(END_ITEM);
  writer.writeInteger(store.size);
  writer.writeInteger(changes.revisions);
}

function writeChange(writer: ByteWriter, change: Change, isBeforeKnown: boolean, present: KeyState | null): void {
  const { key, cause, before, after } = change;
  writer.writeInteger(CHANGE_ITEM);
  writer.writeText(key);
  writer.writeInteger(CAUSES.indexOf(cause));
  writeStateReference(writer, before, isBeforeKnown);
  writeStateReference(writer, after, after !== null && present === after);
}

function writeStateReference(writer: ByteWriter, state: KeyState | null, isKnown: boolean): void {
  if (state === null) {
    writer.writeInteger(ABSENT);
  } else if (isKnown) {
    writer.writeInteger(KNOWN_STATE);
  } else {
    writer.writeInteger(INLINE_STATE);
    writeState(writer, state);
  }
}

/** Rebuilds the store and its history from the chunks of an image, which may be cut at any byte. */
export class KvRestore<M> implements Restore<M> {
  readonly #store: Store;
  readonly #history: History;
  readonly #createMachine: (store: Store, history: History) => M;
  readonly #readOtherItem: (kind: number, reader: ByteReader) => boolean;
  /** Bytes that have arrived, but were not parsed yet. They begin with the start of an item. */
  #unparsedChunks: Uint8Array[] = [];
  #unparsedBytes = 0;
  /**
   * Parsing waits until this many unparsed bytes have arrived. Otherwise, a large value that
   * arrives in small chunks would be parsed from its start again for each chunk.
   */
  #bytesWanted = 0;
  #compactedTo = 0;
  #lastRevision = 0;
  #hasBounds = false;
  #hasEnd = false;
  #revision = 0;
  #logTimeMs = 0;
  #changesLeft = 0;
  /** The state of each key after its latest change in the stream. */
  readonly #lastStates: Map<string, KeyState> = new Map();

  constructor(
    limits: KvLimits,
    createMachine: (store: Store, history: History) => M,
    readOtherItem: (kind: number, reader: ByteReader) => boolean = () => false,
    store: Store = new Store(),
  ) {
    this.#store = store;
    this.#readOtherItem = readOtherItem;
    this.#history = new History(limits);
    this.#createMachine = createMachine;
  }

  push(chunk: Uint8Array): void {
    this.#unparsedChunks.push(chunk);
    this.#unparsedBytes += chunk.length;
    if (this.#unparsedBytes >= this.#bytesWanted) this.#read();
  }

  end(): M {
    if (this.#unparsedBytes > 0) this.#read();
    if (!this.#hasEnd || this.#unparsedBytes > 0) throw corruptImage("it ends within an item");
    this.#history.restoreBounds(this.#compactedTo, this.#lastRevision);
    return this.#createMachine(this.#store, this.#history);
  }

  #read(): void {
    const bytes = concatenate(this.#unparsedChunks, this.#unparsedBytes);
    const reader = new ByteReader(bytes);
    let parsedBytes = 0;
    try {
      while (reader.position < bytes.length) {
        this.#readItem(reader);
        parsedBytes = reader.position;
      }
    } catch (error) {
      if (error instanceof QuorateError) throw error;
      if (!(error instanceof MoreBytesNeeded))
        throw corruptImage(`item at byte ${parsedBytes} of a chunk cannot be read`, error);
    }
    const rest = bytes.subarray(parsedBytes);
    this.#unparsedChunks = rest.length === 0 ? [] : [rest.slice()];
    this.#unparsedBytes = rest.length;
    this.#bytesWanted = rest.length * 2;
  }

  /**
   * Reads one item. If the bytes end within the item, it is read again from its start when more
   * bytes have arrived. So methods such as `#readKey` must read all fields before they change the
   * restored state.
   */
  #readItem(reader: ByteReader): void {
    const kind = reader.readInteger();
    if (
      this.#hasEnd ||
      (kind === BOUNDS_ITEM) === this.#hasBounds ||
      (kind === CHANGE_ITEM) !== this.#changesLeft > 0
    ) {
      throw corruptImage(`an item of kind ${kind} stands where none may`);
    }
    if (kind === BOUNDS_ITEM) this.#readBounds(reader);
    else if (kind === KEY_ITEM) this.#readKey(reader);
    else if (kind === REVISION_ITEM) this.#readRevision(reader);
    else if (kind === CHANGE_ITEM) this.#readChange(reader);
    else if (kind === DEPARTURE_ITEM) this.#readDeparture(reader);
    else if (kind === COUNTS_ITEM) this.#store.restoreCounts(reader.readInteger(), reader.readInteger());
    else if (kind === END_ITEM) this.#readEnd(reader);
    else if (!this.#readOtherItem(kind, reader)) throw corruptImage(`there is no item of kind ${kind}`);
  }

  #readBounds(reader: ByteReader): void {
    const compactedTo = reader.readInteger();
    this.#lastRevision = reader.readInteger();
    this.#compactedTo = compactedTo;
    this.#hasBounds = true;
  }

  #readKey(reader: ByteReader): void {
    const key = reader.readText();
    this.#store.put(readState(reader, key));
  }

  #readRevision(reader: ByteReader): void {
    const revision = reader.readInteger();
    const logTimeMs = reader.readFloat();
    const changeCount = reader.readInteger();
    if (revision <= this.#revision || changeCount === 0)
      throw corruptImage(`revision ${revision} is out of order or empty`);
    this.#revision = revision;
    this.#logTimeMs = logTimeMs;
    this.#changesLeft = changeCount;
  }

  #readChange(reader: ByteReader): void {
    const key = reader.readText();
    const causeNumber = reader.readInteger();
    const cause = CAUSES[causeNumber];
    if (cause === undefined) throw corruptImage(`there is no cause ${causeNumber} of a change`);
    const last = this.#lastStates.get(key) ?? null;
    // If an earlier change in the image deleted the key, this change says that the state before it
    // is absent. Then use the state that records the delete, because it links to the older states
    // of the key.
    const before = this.#readStateReference(reader, key, last) ?? (last?.version === 0 ? last : null);
    const after =
      this.#readStateReference(reader, key, this.#store.get(key)) ?? createDeletedState(key, this.#revision, null);
    if (after.modRevision !== this.#revision) throw corruptImage("a change refers to a state of another revision");
    after.before = before;
    this.#lastStates.set(key, after);
    this.#history.restore(after, cause, this.#logTimeMs);
    this.#changesLeft -= 1;
  }

  #readStateReference(reader: ByteReader, key: string, knownState: KeyState | null): KeyState | null {
    const reference = reader.readInteger();
    if (reference === ABSENT) return null;
    if (reference === INLINE_STATE) return readState(reader, key);
    if (reference !== KNOWN_STATE || knownState === null || knownState.version === 0) {
      throw corruptImage("a change refers to a state that was not told");
    }
    return knownState;
  }

  #readDeparture(reader: ByteReader): void {
    this.#history.recordDeparture({
      revision: reader.readInteger(),
      logTimeMs: reader.readFloat(),
      from: reader.readText(),
      end: reader.readText(),
      group: reader.readInteger(),
      importRevision: reader.readInteger(),
    });
  }

  #readEnd(reader: ByteReader): void {
    const keyCount = reader.readInteger();
    const revisionCount = reader.readInteger();
    if (keyCount !== this.#store.size || revisionCount !== this.#history.revisions) {
      throw corruptImage(`it counts ${keyCount} keys and ${revisionCount} revisions, but tells others`);
    }
    this.#hasEnd = true;
  }
}

function concatenate(chunks: readonly Uint8Array[], bytes: number): Uint8Array {
  if (chunks.length === 1) return chunks[0] as Uint8Array;
  const all = new Uint8Array(bytes);
  let position = 0;
  for (const chunk of chunks) {
    all.set(chunk, position);
    position += chunk.length;
  }
  return all;
}

function corruptImage(why: string, cause?: unknown): QuorateError {
  return new QuorateError(
    "LOG_CORRUPT",
    `The image of the key-value store is not whole: ${why}. Install a snapshot of another replica.`,
    { outcome: "not-applied", cause },
  );
}
