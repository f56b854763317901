import { Knob } from "@quorate/base";
import { must } from "@quorate/machine";
import type { ChangeCause } from "./command.ts";
import { type KeyState, nullIfDeleted, countBytes } from "./key-state.ts";

/**
 * The change that one revision made to one key. A revision has at most one change per key, even if
 * its command changed the key several times. `before` is null if the revision created the key, and
 * `after` is null if it deleted the key.
 */
export interface Change {
  readonly revision: number;
  readonly key: string;
  readonly before: KeyState | null;
  readonly after: KeyState | null;
  readonly cause: ChangeCause;
}

/**
 * All changes that one revision made. There is at least one. They are in the order in which the
 * revision first changed each key.
 */
export interface RevisionRecord {
  readonly revision: number;
  readonly logTimeMs: number;
  readonly changes: readonly Change[];
}

/**
 * The changes are stored in chunks. A chunk is full once it has this many changes or bytes. Old
 * changes are dropped one by one, but their memory is freed only with the whole chunk. So smaller
 * chunks waste less memory.
 */
const CHUNK_CHANGES_MAX = new Knob("history.chunkChangesMax", 256);
const CHUNK_BYTES_MAX = 1 << 20;
/**
 * A history of so few chunks replaces the first one by a copy, once half of it and at least so many changes are
 * dropped. Otherwise the short histories of many groups would take many times what they count.
 */
const SHORT_CHUNKS_MAX = 2;
const FREED_CHANGES_MIN = 8;

/**
 * Consecutive changes, as parallel arrays instead of one object per change. Changes are only
 * appended, so a `ChangesView` can share the chunk instead of copying it.
 */
class Chunk {
  readonly states: KeyState[] = [];
  readonly previousStates: (KeyState | null)[] = [];
  readonly causes: ChangeCause[] = [];
  readonly logTimesMs: Float64Array = new Float64Array(CHUNK_CHANGES_MAX.value);
  /** By the time a change is dropped, reading these sizes from its states would miss the CPU's cache. */
  readonly sizes: number[] = [];
  readonly replacedSizes: number[] = [];
  bytes = 0;

  get isFull(): boolean {
    return this.states.length === CHUNK_CHANGES_MAX.value || this.bytes >= CHUNK_BYTES_MAX;
  }

  add(state: KeyState, previous: KeyState | null, cause: ChangeCause, logTimeMs: number): void {
    const size = countBytes(state);
    this.logTimesMs[this.states.length] = logTimeMs;
    this.states.push(state);
    this.previousStates.push(previous);
    this.causes.push(cause);
    this.sizes.push(size);
    this.replacedSizes.push(previous === null ? 0 : previous.value.length);
    this.bytes += size;
  }

  copyFrom(first: number): Chunk {
    const copy = new Chunk();
    for (let index = first; index < this.states.length; index++)
      copy.add(this.states[index]!, this.previousStates[index] ?? null, this.causes[index]!, this.logTimesMs[index]!);
    return copy;
  }

  change(index: number): Change {
    const state = this.states[index] as KeyState;
    return {
      revision: state.modRevision,
      key: state.key,
      before: nullIfDeleted(this.previousStates[index] as KeyState | null),
      after: nullIfDeleted(state),
      cause: this.causes[index] as ChangeCause,
    };
  }
}

/**
 * The changes of the latest revisions, oldest first. `History` appends new changes, and drops the
 * oldest ones.
 */
export class Changes {
  /** The sum of `countBytes` over the states after the changes. */
  bytes = 0;
  /** The size of the values that the changes have replaced. */
  replacedBytes = 0;
  readonly #chunks: Chunk[] = [];
  /** Number of dropped changes at the start of the first chunk. */
  #dropped = 0;
  #revisions = 0;
  #lastRevision = 0;

  get revisions(): number {
    return this.#revisions;
  }

  /** Revision of the oldest change; 0 if there are no changes. */
  get oldestRevision(): number {
    const state = this.#chunks[0]?.states[this.#dropped];
    return state === undefined ? 0 : state.modRevision;
  }

  /** Log time of the oldest change. There must be at least one change. */
  get oldestLogTimeMs(): number {
    return (this.#chunks[0] as Chunk).logTimesMs[this.#dropped] as number;
  }

  append(state: KeyState, cause: ChangeCause, logTimeMs: number): void {
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || chunk.isFull) {
      chunk = new Chunk();
      this.#chunks.push(chunk);
    }
    const index = chunk.states.length;
    chunk.add(state, state.before, cause, logTimeMs);
    this.bytes += chunk.sizes[index]!;
    this.replacedBytes += chunk.replacedSizes[index]!;
    if (state.modRevision === this.#lastRevision) return;
    this.#lastRevision = state.modRevision;
    this.#revisions += 1;
  }

  /** Returns the lowest revision after which `bytes` and `replacedBytes` add up to at most `bytesMax`. */
  findRevisionToKeep(bytesMax: number): number {
    let bytes = this.bytes + this.replacedBytes;
    let revision = 0;
    for (const [place, { states, sizes, replacedSizes }] of this.#chunks.entries()) {
      for (let index = place === 0 ? this.#dropped : 0; index < states.length; index++) {
        if (bytes <= bytesMax) return revision;
        bytes -= sizes[index]! + replacedSizes[index]!;
        revision = states[index]!.modRevision;
      }
    }
    return revision;
  }

  /** Removes and returns the oldest change. There must be at least one. */
  dropOldest(): KeyState {
    const chunk = this.#chunks[0] as Chunk;
    const state = chunk.states[this.#dropped] as KeyState;
    this.bytes -= chunk.sizes[this.#dropped] as number;
    this.replacedBytes -= chunk.replacedSizes[this.#dropped] as number;
    this.#dropped += 1;
    if (this.#dropped === chunk.states.length) {
      this.#chunks.shift();
      this.#dropped = 0;
    } else if (
      this.#chunks.length <= SHORT_CHUNKS_MAX &&
      this.#dropped >= Math.max(FREED_CHANGES_MIN, chunk.states.length / 2)
    ) {
      this.#chunks[0] = chunk.copyFrom(this.#dropped);
      this.#dropped = 0;
    }
    const { oldestRevision } = this;
    if (oldestRevision !== state.modRevision) this.#revisions -= 1;
    // If several sessions end in one step, this revision may get more changes. It must then be
    // counted again.
    if (oldestRevision === 0) this.#lastRevision = 0;
    return state;
  }

  /** Yields the state after each change, oldest first, and the state before it as the history has recorded that. */
  *states(): Generator<readonly [state: KeyState, previous: KeyState | null], void, undefined> {
    for (const [place, { states, previousStates }] of this.#chunks.entries())
      for (let index = place === 0 ? this.#dropped : 0; index < states.length; index++)
        yield [states[index]!, previousStates[index] ?? null];
  }

  assertInvariants(): void {
    let [bytes, replacedBytes, revisions, lastRevision] = [0, 0, 0, 0];
    for (const [state, previous] of this.states()) {
      must(state.modRevision >= lastRevision, "the history is in the order of revisions", state.modRevision);
      if (state.modRevision > lastRevision) revisions += 1;
      lastRevision = state.modRevision;
      bytes += countBytes(state);
      replacedBytes += previous?.value.length ?? 0;
    }
    must(this.#revisions === revisions && this.#lastRevision === lastRevision, "the history counts its revisions");
    must(this.bytes === bytes && this.replacedBytes === replacedBytes, "the history counts the bytes of its changes");
  }

  /**
   * Returns a view of the present changes. The view stays the same when changes are appended or
   * dropped.
   */
  view(): ChangesView {
    return new ChangesView(this.#chunks.slice(), this.#dropped, this.#revisions);
  }
}

/** The changes as they were when the view was created. */
export class ChangesView {
  /** Number of revisions in the view. */
  readonly revisions: number;
  readonly #chunks: readonly Chunk[];
  readonly #startInFirstChunk: number;
  /** Length of the last chunk when the view was created. */
  readonly #lastChunkLength: number;

  constructor(chunks: readonly Chunk[], from: number, revisions: number) {
    this.revisions = revisions;
    this.#chunks = chunks;
    this.#startInFirstChunk = from;
    this.#lastChunkLength = chunks.at(-1)?.states.length ?? 0;
  }

  /** Yields the changes of each revision from `revision` on, oldest first. */
  *recordsFrom(revision: number): Generator<RevisionRecord, void, undefined> {
    let changes: Change[] = [];
    let logTimeMs = 0;
    for (let chunkIndex = this.#firstChunk(revision); chunkIndex < this.#chunks.length; chunkIndex += 1) {
      const chunk = this.#chunks[chunkIndex] as Chunk;
      const end = chunkIndex === this.#chunks.length - 1 ? this.#lastChunkLength : chunk.states.length;
      for (let index = chunkIndex === 0 ? this.#startInFirstChunk : 0; index < end; index += 1) {
        const change = chunk.change(index);
        if (change.revision < revision) continue;
        const first = changes[0];
        if (first !== undefined && first.revision !== change.revision) {
          yield { revision: first.revision, logTimeMs, changes };
          changes = [];
        }
        changes.push(change);
        logTimeMs = chunk.logTimesMs[index] as number;
      }
    }
    const first = changes[0];
    if (first !== undefined) yield { revision: first.revision, logTimeMs, changes };
  }

  /** Finds the first chunk whose last change is at `revision` or later. */
  #firstChunk(revision: number): number {
    let low = 0;
    let high = this.#chunks.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const last = (this.#chunks[middle] as Chunk).states.at(-1) as KeyState;
      if (last.modRevision >= revision) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
