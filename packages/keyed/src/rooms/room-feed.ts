import {
  checkInt,
  checkList,
  checkText,
  checkTuple,
  encodeWithMaps,
  expectInt,
  Knob,
  PrefixIndex,
  QuorateError,
  reasonOf,
} from "@quorate/base";
import { overlaps, positionOf, POSITIONS, type Span, spanOfPositions } from "@quorate/ranges";
import {
  allKnown,
  Later,
  type MachineContext,
  notUnderstood,
  rulesOf,
  type Soon,
  type Take,
  type Watcher,
} from "@quorate/machine";
import { KEY_LENGTH_MAX } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";
import { RoomRanking } from "./room-ranking.ts";
import type { StoredKey } from "./stored-key.ts";

/** A watch of many rooms. */
export interface FeedRequest {
  /** Each event repeats it, so that the client can drop the events of a request that it has replaced. */
  readonly tag: number;
  readonly prefix: string;
  /** Ascending positions, each with the revision up to which the client has their rooms; −1 if it has none. */
  readonly marks: readonly (readonly [from: number, end: number, revision: number])[];
}

export type FeedEvent =
  | readonly [tag: number, kind: "changed", key: string, state: Uint8Array]
  | readonly [tag: number, kind: "deleted", key: string]
  | readonly [tag: number, kind: "unreadable", key: string, reason: string]
  /** The replica cannot tell what has changed at these positions. All their rooms follow. */
  | readonly [tag: number, kind: "reset", from: number, end: number]
  /** All changes up to this revision were sent. */
  | readonly [tag: number, kind: "complete", revision: number];

/** A replica remembers at least half as many deletions and moves. */
const DEPARTURES_MAX = /* @__PURE__ */ new Knob("rooms.departuresMax", 4_096);
/** A slower reader gets all rooms again. */
const CHANGED_KEYS_MAX = /* @__PURE__ */ new Knob("rooms.changedKeysMax", 50_000);
const EVENT_OVERHEAD_BYTES = 4 * KEY_LENGTH_MAX;

const checkMarks = checkList(
  checkTuple(checkInt(0, POSITIONS - 1), checkInt(1, POSITIONS), checkInt(-1, Number.MAX_SAFE_INTEGER)),
  POSITIONS,
);

export function checkFeedRequest(value: object): FeedRequest {
  const { tag, prefix, marks } = value as Readonly<Record<string, unknown>>;
  return {
    tag: expectInt(tag, 0, Number.MAX_SAFE_INTEGER),
    prefix: checkText(KEY_LENGTH_MAX)(prefix),
    marks: checkMarks(marks),
  };
}

export function spansOfFeed({ marks }: FeedRequest): Span[] {
  return marks.map(([from, end]) => spanOfPositions({ from, end }));
}

type RoomEvent = Extract<FeedEvent, { 2: string }>;

interface FeedSource<State> {
  readonly name: string;
  readonly context: MachineContext;
  readonly states: KeyStates<State>;
  /** Returns the state in the version in force, without making the room busy. */
  peek(stored: StoredKey<State>): Soon<State>;
}

/**
 * Serves the watches of many rooms on one replica. Rooms keep no history: a watch resumes by the revision that each room
 * stores, and by a list of recent deletions and moves, which is not replicated.
 */
export class RoomFeed<State> {
  readonly ranking: RoomRanking = new RoomRanking();
  readonly #source: FeedSource<State>;
  readonly #watchers = new PrefixIndex<FeedWatcher<State>>();
  /** A deleted key, or a span that has moved away. */
  readonly #departures: (readonly [revision: number, what: string | Span])[] = [];
  /** No watch can resume from an earlier revision. */
  #knownFrom = 0;

  constructor(source: FeedSource<State>) {
    this.#source = source;
  }

  get isWatched(): boolean {
    return !this.#watchers.isEmpty || this.ranking.isSampling;
  }

  /** Must be called for each deletion, and for each change while `isWatched`. */
  noteChange(key: string, isDeleted: boolean): void {
    this.ranking.noteChange(key, revisionOf(this.#source));
    if (isDeleted) this.#noteDeparture(key);
    this.#watchers.forEachOf(key, (watcher) => watcher.noteChange(key));
  }

  /** If the rooms come back, their revisions are those of another log. */
  noteMove(span: Span): void {
    this.#noteDeparture(span);
    this.#watchers.forEach((watcher) => watcher.reset(span));
  }

  /** Any room may have another state now, without a new revision. */
  noteUnknownChanges(): void {
    this.#knownFrom = revisionOf(this.#source);
    this.#watchers.forEach((watcher) => watcher.reset(null));
  }

  watch(request: FeedRequest, wake: () => void): Watcher<FeedEvent> {
    const { name, context } = this.#source;
    if (!rulesOf(context.logVersion).roomsHaveRevisions)
      throw notUnderstood(name, "not all nodes run a release of Quorate that can watch many rooms");
    const watcher = new FeedWatcher(this.#source, request, wake);
    const knownFrom = Math.max(this.#knownFrom, context.restoredRevision ?? 0);
    watcher.resume(knownFrom, this.#departures);
    this.#watchers.add(request.prefix, watcher);
    return {
      pull: (bytesMax) => allKnown(watcher.pull(bytesMax)) as readonly FeedEvent[],
      close: () => this.#watchers.delete(request.prefix, watcher),
    };
  }

  #noteDeparture(what: string | Span): void {
    if (this.#departures.push([revisionOf(this.#source), what]) < DEPARTURES_MAX.value) return;
    const [lastDropped] = this.#departures.splice(0, DEPARTURES_MAX.value / 2).at(-1)!;
    this.#knownFrom = Math.max(this.#knownFrom, lastDropped);
  }
}

interface Mark {
  readonly from: number;
  readonly end: number;
  readonly span: Span;
  revision: number;
}

class FeedWatcher<State> {
  readonly #source: FeedSource<State>;
  readonly #tag: number;
  readonly #prefix: string;
  readonly #marks: readonly Mark[];
  readonly #wake: () => void;
  readonly #resets = new Set<Mark>();
  readonly #changed = new Set<string>();
  /** The scan for rooms that are newer than their mark continues after this key; null once it has ended. */
  #scanAfter: string | null = "";
  #isComplete = false;

  constructor(source: FeedSource<State>, { tag, prefix, marks }: FeedRequest, wake: () => void) {
    this.#source = source;
    this.#tag = tag;
    this.#prefix = prefix;
    this.#marks = marks.map(([from, end, revision]) => ({ from, end, span: spanOfPositions({ from, end }), revision }));
    this.#wake = wake;
  }

  resume(knownFrom: number, departures: readonly (readonly [number, string | Span])[]): void {
    for (const mark of this.#marks)
      if (mark.revision < knownFrom || mark.revision > revisionOf(this.#source)) this.#resetMark(mark);
    for (const [revision, what] of departures) {
      const isMissed = (mark: Mark | undefined): boolean =>
        mark !== undefined && mark.revision >= 0 && mark.revision < revision;
      if (typeof what !== "string")
        for (const mark of this.#marks.filter((each) => isMissed(each) && overlaps(each.span, what)))
          this.#resetMark(mark);
      else if (what.startsWith(this.#prefix) && isMissed(this.#markOf(what))) this.#changed.add(what);
    }
  }

  noteChange(key: string): void {
    if (this.#markOf(key) === undefined) return;
    if (this.#changed.add(key).size > CHANGED_KEYS_MAX.value) return this.reset(null);
    this.#isComplete = false;
    this.#wake();
  }

  /** @param span - null for all rooms. */
  reset(span: Span | null): void {
    if (span === null) this.#changed.clear();
    for (const mark of this.#marks) if (span === null || overlaps(mark.span, span)) this.#resetMark(mark);
    this.#wake();
  }

  pull(bytesMax: number): readonly Soon<FeedEvent>[] {
    const { name, context } = this.#source;
    for (const { span } of this.#marks) context.ranges?.requireOwned(name, span);
    if (this.#isComplete) return [];
    const events: Soon<FeedEvent>[] = [...this.#resets].map(({ from, end }) => [this.#tag, "reset", from, end]);
    this.#resets.clear();
    let bytes = 0;
    // The host wakes the reader when a missing block has arrived.
    const isInMemory = this.#source.states.rows.attempt(() => {
      for (const [key, stored] of this.#takeRooms()) {
        const event: Soon<RoomEvent> = stored === undefined ? [this.#tag, "deleted", key] : this.#describe(stored);
        events.push(event);
        bytes += key.length;
        bytes += event instanceof Later ? this.#source.states.cells.sizeOf(stored!) : (event[3]?.length ?? 0);
        if (bytes >= bytesMax) return;
      }
    });
    if (!isInMemory || (bytes > 0 && bytes >= bytesMax)) return events;
    const revision = revisionOf(this.#source);
    for (const mark of this.#marks) mark.revision = revision;
    this.#isComplete = true;
    return [...events, [this.#tag, "complete", revision]];
  }

  *#takeRooms(): Generator<readonly [key: string, stored: StoredKey<State> | undefined]> {
    const { states } = this.#source;
    const after = this.#scanAfter;
    for (const stored of after === null ? [] : this.#prefix > after ? states.from(this.#prefix) : states.after(after)) {
      if (!stored.key.startsWith(this.#prefix)) break;
      this.#scanAfter = stored.key;
      if (stored.revision <= (this.#markOf(stored.key)?.revision ?? Infinity)) continue;
      this.#changed.delete(stored.key);
      yield [stored.key, stored];
    }
    this.#scanAfter = null;
    for (const key of this.#changed) {
      const stored = states.get(key);
      this.#changed.delete(key);
      yield [key, stored];
    }
  }

  /** One room that is too large, or whose `upgrade` throws, must not end the watch of all. */
  #describe(stored: StoredKey<State>): Soon<RoomEvent> {
    const [source, tag, { key }] = [this.#source, this.#tag, stored];
    const bytesMax = source.context.resultBytesMax - EVENT_OVERHEAD_BYTES;
    const describe = (take: Take<Soon<State>>): Soon<RoomEvent> => {
      try {
        const state = take();
        if (state instanceof Later) return state.map(describe) as Later<RoomEvent>;
        return [tag, "changed", key, encodeWithMaps(state, bytesMax)];
      } catch (error) {
        // The room is not to blame for a node without a runner. The client starts its watch again.
        if (error instanceof QuorateError && error.code === "OVERLOADED") throw error;
        return [tag, "unreadable", key, reasonOf(error).slice(0, KEY_LENGTH_MAX)];
      }
    };
    return describe(() => source.peek(stored));
  }

  #resetMark(mark: Mark): void {
    mark.revision = -1;
    this.#resets.add(mark);
    this.#scanAfter = "";
    this.#isComplete = false;
  }

  #markOf(key: string): Mark | undefined {
    const position = positionOf(key);
    let low = 0;
    for (let high = this.#marks.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#marks[middle]!.end <= position) low = middle + 1;
      else high = middle;
    }
    const mark = this.#marks[low];
    return mark !== undefined && mark.from <= position ? mark : undefined;
  }
}

function revisionOf({ context }: { readonly context: MachineContext }): number {
  return context.position?.revision ?? 0;
}
