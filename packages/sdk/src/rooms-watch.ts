import { decodeCbor, decodeWithMaps, encodeCbor, QuorateError } from "@quorate/base";
import type { RangeRouter } from "@quorate/client";
import { type GroupStream, GroupStreams } from "@quorate/kv";
import type { FeedEvent, FeedRequest } from "@quorate/keyed";
import { type CallOptions, endingWithCluster, isClusterReplaced, type Lineage, lineageOf } from "@quorate/machine";
import {
  ALL_KEYS,
  hasKey,
  intersect,
  IntervalMap,
  MAIN_GROUP,
  positionOf,
  POSITIONS,
  positionsOfSpan,
  type RangeHint,
  routingKeyOfRoom,
  type Span,
  spanOfPositions,
} from "@quorate/ranges";
import { notActiveError } from "./not-active.ts";

/** Options of `watchAll`. There is no time limit unless `timeoutMs` sets one. */
export interface WatchAllOptions extends CallOptions {
  /** Only rooms whose keys begin with this. */
  readonly prefix?: string;
  /** `RoomsWatch.cursor` of an earlier watch with the same prefix. Without it, the watch begins with all rooms. */
  readonly cursor?: string;
}

export type RoomEvent<State> =
  /** The newest state of a room. States in between may be skipped, and one may be repeated. */
  | { readonly kind: "changed"; readonly key: string; readonly state: State }
  | { readonly kind: "deleted"; readonly key: string }
  /** The room has changed, but its state is too large, or its `upgrade` throws. */
  | { readonly kind: "unreadable"; readonly key: string; readonly reason: string }
  /** Forget the rooms for which `includes` is true. Those that still exist follow as `changed`. */
  | { readonly kind: "reset"; includes(key: string): boolean }
  /** The events so far cover all rooms. Comes once after the start, and again after resets. */
  | { readonly kind: "synced" };

export interface RoomsWatch<State> extends AsyncIterable<RoomEvent<State>> {
  /** Resumes the watch after the last event that it has yielded, or a little earlier. */
  readonly cursor: string;
}

/** The reader has the rooms of a span as `group` had them at `revision`. */
interface Mark {
  readonly group: number;
  readonly revision: number;
}

/** In place of a revision: the reader has no rooms of the span, or an unknown part of them. */
const NONE = -2;
const SOME = -1;

interface Feed {
  readonly ranges: readonly RangeHint[];
  /** That of the latest request. */
  tag: number;
  isComplete: boolean;
}

type Stream = GroupStream<Feed>;

/** Watches rooms with one stream for each group. */
export class GroupsWatch<State> implements RoomsWatch<State> {
  readonly #router: RangeRouter;
  readonly #machine: string;
  readonly #options: WatchAllOptions;
  readonly #marks = new IntervalMap<Mark>((left, right) =>
    left.group === right.group && left.revision === right.revision ? left : undefined,
  );
  readonly #streams = new GroupStreams<Feed>();
  /** By group: how often it has refused the watch since its last event. */
  readonly #refusals = new Map<number, number>();
  readonly #lineage: Lineage;
  /** `Lineage.replacements` of the cluster to which the marks belong. */
  #cluster: number;
  #isSynced = false;

  constructor(router: RangeRouter, machine: string, options: WatchAllOptions) {
    this.#router = router;
    this.#machine = machine;
    this.#options = options;
    this.#lineage = lineageOf(router.callerOf(MAIN_GROUP));
    this.#cluster = this.#lineage.replacements;
    this.#marks.set(ALL_KEYS, { group: 0, revision: NONE });
    if (options.cursor !== undefined) this.#readCursor(options.cursor);
  }

  get cursor(): string {
    const marks = this.#marks.all.map(
      ({ value, ...span }) => `${positionsOfSpan(span).end}.${value.group}.${value.revision}`,
    );
    return [this.#checksum(), ...marks].join("_");
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<RoomEvent<State>, void, undefined> {
    const { signal, timeoutMs = 0 } = this.#options;
    const remaining = this.#router.limitTime<CallOptions>({ timeoutMs, ...(signal === undefined ? {} : { signal }) });
    this.#streams.begin("watchAll");
    try {
      await this.#openStreams(remaining);
      for (;;) {
        const [stream, arrival] = await this.#streams.next();
        const reply = await arrival.catch((error: unknown) => this.#relocate(stream, error, remaining));
        if (reply === null) continue;
        if (reply.done === true) return;
        const event = this.#handle(stream, decodeCbor(reply.value.bytes) as FeedEvent);
        this.#streams.pull(stream);
        if (event !== null) yield event;
      }
    } finally {
      this.#streams.end();
    }
  }

  #handle(stream: Stream, event: FeedEvent): RoomEvent<State> | null {
    const { group, ranges, tag } = stream;
    if (event[0] !== tag) return null;
    this.#refusals.delete(group);
    if (event[1] === "complete") {
      for (const range of ranges) this.#marks.set(range, { group, revision: event[2] });
      stream.isComplete = true;
      if (this.#isSynced || this.#streams.all.some(({ isComplete }) => !isComplete)) return null;
      this.#isSynced = true;
      return { kind: "synced" };
    }
    if (event[1] === "reset") {
      const span = spanOfPositions({ from: event[2], end: event[3] });
      const hadRooms = this.#marks.overlapping(span).some(({ value }) => value.revision !== NONE);
      this.#marks.set(span, { group, revision: NONE });
      stream.isComplete = this.#isSynced = false;
      return hadRooms ? { kind: "reset", includes: (key) => hasKey(span, routingKeyOfRoom(key)) } : null;
    }
    const key = event[2];
    const mark = this.#marks.find(routingKeyOfRoom(key))!;
    if (mark.value.revision === NONE) this.#marks.set(mark, { group, revision: SOME });
    if (event[1] === "changed") return { kind: "changed", key, state: decodeWithMaps(event[3]) as State };
    return event[1] === "deleted" ? { kind: "deleted", key } : { kind: "unreadable", key, reason: event[3] };
  }

  /** Throws `error`, unless rooms of the stream have moved, or the cluster was replaced. */
  async #relocate({ group, ranges }: Stream, error: unknown, remaining: () => CallOptions): Promise<null> {
    if (isClusterReplaced(error)) {
      await this.#openStreams(remaining);
      return null;
    }
    if (error instanceof QuorateError && error.code === "BAD_COMMAND") throw notActiveError("watchAll", error);
    if (!(error instanceof QuorateError) || error.code !== "WRONG_GROUP") throw error;
    this.#streams.close(group);
    const refusals = (this.#refusals.get(group) ?? 0) + 1;
    this.#refusals.set(group, refusals);
    for (const range of ranges) this.#router.refused(this.#machine, range);
    await this.#router.relocate(this.#machine, ranges[0]!.from, ranges[0]!, error, refusals, remaining);
    await this.#openStreams(remaining);
    return null;
  }

  /** Gives each owner a stream for exactly its ranges. */
  async #openStreams(remaining: () => CallOptions): Promise<void> {
    const owned = new Map<number, RangeHint[]>();
    const changedGroups = new Set<number>();
    for (const range of await this.#findOwners(remaining)) {
      const { group } = range;
      owned.getOrInsert(group, []).push(range);
      for (const { value, ...span } of this.#marks.overlapping(range)) {
        if (value.group === group) continue;
        // The revisions of one group mean nothing in another.
        this.#marks.set(intersect(span, range), { group, revision: value.revision === NONE ? NONE : SOME });
        changedGroups.add(group).add(value.group);
      }
    }
    for (const group of changedGroups) this.#streams.close(group);
    for (const [group, ranges] of owned) if (!this.#streams.has(group)) this.#open(group, ranges, remaining());
  }

  /** In a new cluster, the marks lose their revisions. Each group then begins with `reset`. */
  async #findOwners(remaining: () => CallOptions): Promise<readonly RangeHint[]> {
    for (;;) {
      const owners = await this.#router.owners(this.#machine, ALL_KEYS, remaining());
      if (this.#cluster === this.#lineage.replacements) return owners;
      this.#cluster = this.#lineage.replacements;
      for (const { group } of this.#streams.all) this.#streams.close(group);
      for (const { value, ...span } of [...this.#marks.all])
        if (value.revision !== NONE) this.#marks.set(span, { group: value.group, revision: SOME });
    }
  }

  #open(group: number, ranges: readonly RangeHint[], { signal, timeoutMs = 0 }: CallOptions): void {
    const stream = { group, ranges, tag: 0, isComplete: false };
    const request = (): Uint8Array => {
      const marks = this.#marks.all.filter(({ value }) => value.group === group);
      const toWire = (mark: Span & { readonly value: Mark }): FeedRequest["marks"][number] => {
        const { from, end } = positionsOfSpan(mark);
        return [from, end, Math.max(SOME, mark.value.revision)];
      };
      return encodeCbor({
        tag: ++stream.tag,
        prefix: this.#options.prefix ?? "",
        marks: marks.map(toWire),
      } satisfies FeedRequest);
    };
    this.#streams.open(stream, signal, (stopped) =>
      this.#router.callerOf(group).watch(this.#machine, request, endingWithCluster({ timeoutMs, signal: stopped })),
    );
  }

  #checksum(): string {
    return positionOf(`${this.#machine}@${this.#options.prefix ?? ""}`).toString(36);
  }

  #readCursor(cursor: string): void {
    const [checksum, ...marks] = cursor.split("_");
    let from = 0;
    for (const mark of marks) {
      const [end = 0, group = 0, revision = 0] =
        /^(\d{1,5})\.(\d{1,9})\.(-[12]|\d{1,16})$/u.exec(mark)?.slice(1).map(Number) ?? [];
      if (!(from < end && end <= POSITIONS && Number.isSafeInteger(revision))) from = Infinity;
      else {
        const isFormer = revision > 0 && lineageOf(this.#router.callerOf(group)).isFormerRevision(revision);
        this.#marks.set(spanOfPositions({ from, end }), { group, revision: isFormer ? SOME : revision });
      }
      from = Math.max(from, end);
    }
    if (checksum === this.#checksum() && from === POSITIONS) return;
    const message = "watchAll: the cursor is damaged, or belongs to another machine or prefix.";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: "cursor" } });
  }
}
