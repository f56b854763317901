import { brandClass, QuorateError } from "@quorate/base";
import { type Caller, type CallOptions, endingWithCluster, isClusterReplaced, lineageOf } from "@quorate/machine";
import { kvCodecs } from "../machine/codecs.ts";
import {
  type ChangeCause,
  type Event,
  FLAG_KEYS_ONLY,
  FLAG_NO_DELETES,
  FLAG_NO_PUTS,
  FLAG_PREVIOUS,
  type KeyChange,
  type KeyRange,
} from "../machine/command.ts";
import { toEntry, type KvEntry, toKeyRange, type KvRange } from "./entry.ts";

/** Options of a watch. */
export interface WatchOptions extends CallOptions {
  /**
   * Milliseconds after which the watch ends with `DEADLINE`. By default, a watch that has started
   * has no time limit, and continues after every outage. Only its start must succeed within 10
   * seconds.
   */
  readonly timeoutMs?: number;
  /**
   * First revision whose changes are reported. By default, this is the first revision after the
   * watch has started.
   */
  readonly fromRevision?: number;
  /** Includes the entry before each change. The default is false. */
  readonly previous?: boolean;
  /** Leaves the values out. The default is false. */
  readonly keysOnly?: boolean;
  /** Reports only puts, or only deletes. By default, both are reported. */
  readonly only?: "puts" | "deletes";
  /** Also yields `progress` events. The default is false. */
  readonly progress?: boolean;
}

/** A change of one key. */
export type KvChange =
  | { readonly kind: "put"; readonly key: string; readonly entry: KvEntry; readonly previous: KvEntry | null }
  | {
      readonly kind: "delete";
      readonly key: string;
      readonly previous: KvEntry | null;
      /**
       * Why the key was deleted: by a command, because it expired, or because its session ended.
       */
      readonly cause: ChangeCause;
    };

/**
 * An event of a watch.
 *
 * - `changes`: all changes that one revision made to the watched keys.
 * - `progress`: every change up to `revision` has been reported.
 * - `compacted`: the watch has ended, because the store dropped changes up to `revision` before
 *   they were reported, or because another cluster has replaced it, as after a restore. Read the keys
 *   again. Then start a new watch, and set its `fromRevision` to the revision of this read plus 1.
 */
export type KvWatchEvent =
  | { readonly kind: "changes"; readonly revision: number; readonly changes: readonly KvChange[] }
  | { readonly kind: "progress"; readonly revision: number }
  | { readonly kind: "compacted"; readonly revision: number };

/**
 * A watch of a range. It reports each change exactly once and in order, even if the connection
 * breaks or the leader changes. Iterate over it only once. The watch ends when you leave the loop.
 */
export class KvWatch implements AsyncIterable<KvWatchEvent> {
  readonly #caller: Caller;
  readonly #machine: string;
  readonly #range: KeyRange;
  readonly #options: WatchOptions;
  #startRevision: Promise<number> | null = null;
  /** All changes up to this revision have been reported. */
  #reportedTo = 0;
  /** `Lineage.replacements` of the cluster to which `#reportedTo` belongs; null if that is known to be a former one. */
  #cluster: number | null;
  readonly #fragments: Fragments = new Fragments();

  /** @hidden */
  constructor(caller: Caller, machine: string, range: KvRange, options: WatchOptions) {
    this.#caller = caller;
    this.#machine = machine;
    this.#range = toKeyRange(range);
    this.#options = options;
    const lineage = lineageOf(caller);
    this.#cluster = lineage.isFormerRevision((options.fromRevision ?? 0) - 1) ? null : lineage.replacements;
  }

  /**
   * Every change up to this revision has been reported. To resume later, start a new watch whose
   * `fromRevision` is one higher.
   */
  get revision(): number {
    return this.#reportedTo;
  }

  /**
   * Starts the watch, if it has not started yet. Resolves to a revision: the watch reports every
   * change after it. Iterating starts the watch as well.
   */
  started(): Promise<number> {
    this.#startRevision ??= this.#start();
    return this.#startRevision;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<KvWatchEvent, void, undefined> {
    await this.started();
    // After a reconnect, ask for all changes after the last revision that was reported to the
    // reader. Some of these changes may have arrived before the reconnect, so they arrive twice.
    // `#assembleEvent` reports each revision only once.
    const request = (): Uint8Array =>
      kvCodecs.watch.encode({
        range: this.#range,
        afterRevision: this.#reportedTo,
        flags: encodeWatchFlags(this.#options),
      });
    if (this.#cluster !== lineageOf(this.#caller).replacements) return yield* this.#reportReplacement();
    try {
      for await (const reply of this.#caller.watch(this.#machine, request, endingWithCluster(this.#callOptions()))) {
        const event = this.#assembleEvent(kvCodecs.event.decode(reply.bytes));
        if (event === null) continue;
        yield event;
        if (event.kind === "compacted") return;
      }
    } catch (error) {
      if (!isClusterReplaced(error)) throw error;
      yield* this.#reportReplacement();
    }
  }

  /** The event has a revision of the new cluster, so that a watch can continue after it, as after a compaction. */
  async *#reportReplacement(): AsyncGenerator<KvWatchEvent, void, undefined> {
    try {
      const revision = await this.#readRevision({ timeoutMs: 0, ...this.#callOptions() });
      yield { kind: "compacted", revision };
    } catch (error) {
      // Closing the client ends each watch without an error.
      if (!(error instanceof QuorateError) || error.code !== "CLOSED") throw error;
    }
  }

  async #start(): Promise<number> {
    const { fromRevision = 0 } = this.#options;
    if (fromRevision > 0) {
      this.#reportedTo = fromRevision - 1;
      return this.#reportedTo;
    }
    this.#reportedTo = await this.#readRevision(this.#callOptions());
    this.#cluster = lineageOf(this.#caller).replacements;
    return this.#reportedTo;
  }

  async #readRevision(options: CallOptions): Promise<number> {
    return (await this.#caller.read(this.#machine, kvCodecs.query.encode({ kind: "status" }), options)).revision;
  }

  #callOptions(): CallOptions {
    const { timeoutMs, signal } = this.#options;
    return { ...(timeoutMs === undefined ? {} : { timeoutMs }), ...(signal === undefined ? {} : { signal }) };
  }

  /**
   * Returns the event to yield. Returns null if the revision is still incomplete or was reported
   * before. Also returns null for a `progress` event if the option `progress` is not set.
   */
  #assembleEvent(event: Event): KvWatchEvent | null {
    const { revision } = event;
    if (event.kind === "compacted") return event;
    if (revision <= this.#reportedTo) return null;
    if (event.kind === "progress") {
      this.#reportedTo = revision;
      return this.#options.progress === true ? event : null;
    }
    const changes = this.#fragments.add(event);
    if (changes === null) return null;
    this.#reportedTo = revision;
    return { kind: "changes", revision, changes: changes.map(toKvChange) };
  }

  static {
    brandClass(this, "KvWatch");
  }
}

/** Joins the fragments in which the store sends the changes of one revision. */
export class Fragments {
  #changes: KeyChange[] = [];
  #received = 0;

  /** Returns all changes of the revision after its last fragment, and null before. */
  add({ revision, fragment, changes, last }: Extract<Event, { kind: "changes" }>): readonly KeyChange[] | null {
    // Fragment 0 restarts the revision: after a reconnect, all of its fragments are sent again.
    if (fragment === 0) this.#take();
    if (fragment !== this.#received) {
      throw new TypeError(
        `Fragment ${fragment} of revision ${revision} arrived, but fragment ${this.#received} was expected.`,
      );
    }
    this.#received += 1;
    for (const change of changes) this.#changes.push(change);
    return last ? this.#take() : null;
  }

  #take(): readonly KeyChange[] {
    const changes = this.#changes;
    this.#changes = [];
    this.#received = 0;
    return changes;
  }
}

export function encodeWatchFlags({ previous, keysOnly, only }: WatchOptions): number {
  return (
    (previous === true ? FLAG_PREVIOUS : 0) |
    (keysOnly === true ? FLAG_KEYS_ONLY : 0) |
    (only === "deletes" ? FLAG_NO_PUTS : 0) |
    (only === "puts" ? FLAG_NO_DELETES : 0)
  );
}

export function toKvChange({ key, entry, previous, cause }: KeyChange): KvChange {
  const newEntry = toEntry(entry);
  return newEntry === null
    ? { kind: "delete", key, previous: toEntry(previous), cause }
    : { kind: "put", key, entry: newEntry, previous: toEntry(previous) };
}
