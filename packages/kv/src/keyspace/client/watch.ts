import { QuorateError } from "@quorate/base";
import { endingWithCluster, lineageOf } from "@quorate/machine";
import type { Span } from "@quorate/ranges";
import { encodeWatchFlags, Fragments, toKvChange } from "../../client/watch.ts";
import { FLAG_COUNT_ONLY, type KeyRange } from "../../machine/command.ts";
import { keyspaceCodecs, type KeyspaceShape, type MovedEvent } from "../machine/messages.ts";
import { KEYSPACE_MACHINE, spanOfRange } from "../routing.ts";
import { Cursor, type Mark } from "./cursor.ts";
import { type GroupStream, GroupStreams } from "./group-streams.ts";
import type { KeyspaceWatch, KeyspaceWatchEvent, KeyspaceWatchOptions } from "./keyspace.ts";
import { readPage } from "./reads.ts";
import { countReplacements, type KeyspaceRouter } from "./router.ts";
import type { Scope } from "./scope.ts";

/** The history of the whole watched range in one group. The cursor decides which of its events count. */
interface History {
  readonly fragments: Fragments;
  /** All events up to this revision were handled, or are not needed. */
  revision: number;
}

type Stream = GroupStream<History>;

/** Watches a range with one stream for each group that has a mark of the cursor (rule 41). */
export class RangesWatch implements KeyspaceWatch {
  readonly #router: KeyspaceRouter;
  readonly #scope: Scope;
  readonly #range: KeyRange;
  readonly #options: KeyspaceWatchOptions;
  readonly #streams = new GroupStreams<History>();
  #cursor: Cursor | null;
  /** `countReplacements` for the cluster to which the cursor belongs; null if that is a former one, or there is no cursor. */
  #cluster: number | null = null;
  #started: Promise<string> | null = null;
  #endMs = Infinity;

  /** @param range - routing keys. */
  constructor(router: KeyspaceRouter, scope: Scope, range: KeyRange, options: KeyspaceWatchOptions) {
    this.#router = router;
    this.#scope = scope;
    this.#range = range;
    this.#options = options;
    const span = spanOfRange(range);
    if (span.from === span.end)
      throw new QuorateError("BAD_OPTION", "watch: the range is empty, because its end is not above from.", {
        outcome: "not-applied",
      });
    this.#cursor = options.cursor === undefined ? null : Cursor.parse(options.cursor, span);
    if (this.#cursor === null) return;
    const isFormer = [...this.#cursor.lowestRevisions()].some(([group, revision]) =>
      lineageOf(router.callerOf(group)).isFormerRevision(revision),
    );
    if (!isFormer) this.#cluster = countReplacements(router);
  }

  get cursor(): string {
    return this.#cursor?.toString() ?? "";
  }

  started(): Promise<string> {
    this.#started ??= this.#start();
    return this.#started;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<KeyspaceWatchEvent, void, undefined> {
    await this.started();
    this.#streams.begin("watch");
    const { timeoutMs = 0 } = this.#options;
    if (timeoutMs > 0) this.#endMs = this.#router.nowMs() + timeoutMs;
    try {
      if (this.#isClusterReplaced) return yield { kind: "compacted" };
      this.#openStreams();
      for (;;) {
        const [stream, arrival] = await this.#streams.next();
        if (this.#isClusterReplaced) return yield { kind: "compacted" };
        const reply = await arrival;
        if (reply.done === true) return;
        const event = this.#handle(stream, keyspaceCodecs.event.decode(reply.value.bytes));
        this.#streams.pull(stream);
        if (event !== null) yield event;
        if (event?.kind === "compacted") return;
      }
    } finally {
      this.#streams.end();
    }
  }

  get #isClusterReplaced(): boolean {
    return this.#cluster !== countReplacements(this.#router);
  }

  async #start(): Promise<string> {
    while (this.#cursor === null) {
      this.#cluster = countReplacements(this.#router);
      const cursor = await this.#readCursor(spanOfRange(this.#range));
      if (!this.#isClusterReplaced) this.#cursor = cursor;
    }
    return this.cursor;
  }

  /** A linearizable read proves that a group owns keys at a revision, so its history has their next change or move. */
  async #readCursor(span: Span): Promise<Cursor> {
    const { timeoutMs, signal } = this.#options;
    const options = { ...(timeoutMs === undefined ? {} : { timeoutMs }), ...(signal === undefined ? {} : { signal }) };
    const marks: Mark[] = [];
    for (let { from } = span; from < span.end; from = marks.at(-1)!.end) {
      const { end, group, revision } = await readPage(
        this.#router,
        { from, end: span.end },
        1,
        FLAG_COUNT_ONLY,
        options,
      );
      marks.push({ from, end, group, revision });
    }
    return new Cursor(marks);
  }

  #handle(stream: Stream, event: KeyspaceShape["event"]): KeyspaceWatchEvent | null {
    if (event.kind === "compacted") return { kind: "compacted" };
    const { group } = stream;
    const { revision } = event;
    if (revision <= stream.revision) return null;
    if (event.kind === "moved") return this.#follow(stream, event);
    const all = event.kind === "changes" ? stream.fragments.add(event) : [];
    if (all === null) return null;
    const changes = all
      .filter(({ key }) => this.#cursor!.isNew(key, group, revision))
      .map((change) => toKvChange(this.#scope.change(change)));
    stream.revision = revision;
    this.#cursor!.advance(group, revision);
    if (changes.length > 0) return { kind: "changes", revision, changes };
    return this.#options.progress === true ? { kind: "progress" } : null;
  }

  #follow(stream: Stream, event: MovedEvent): KeyspaceWatchEvent | null {
    if (event.importRevision === 0) return { kind: "compacted" };
    const hasMoved = this.#cursor!.move(stream.group, event);
    // Also if no mark has followed: one that arrives later needs this event, and so a new stream.
    stream.revision = event.revision;
    this.#cursor!.advance(stream.group, event.revision);
    if (hasMoved) this.#openStreams();
    return this.#options.progress === true ? { kind: "progress" } : null;
  }

  /** Gives each group of the cursor a stream that is not past any of its marks, and closes the others. */
  #openStreams(): void {
    const lowest = this.#cursor!.lowestRevisions();
    for (const stream of this.#streams.all)
      if (stream.revision > (lowest.get(stream.group) ?? -1)) this.#streams.close(stream.group);
    for (const [group, revision] of lowest) if (!this.#streams.has(group)) this.#open(group, revision);
  }

  #open(group: number, revision: number): void {
    const timeoutMs = this.#endMs === Infinity ? 0 : Math.max(1, Math.ceil(this.#endMs - this.#router.nowMs()));
    const flags = encodeWatchFlags(this.#options);
    const stream = { group, fragments: new Fragments(), revision };
    const request = (): Uint8Array =>
      keyspaceCodecs.watch.encode({ range: this.#range, afterRevision: stream.revision, flags });
    this.#streams.open(stream, this.#options.signal, (signal) =>
      this.#router.callerOf(group).watch(KEYSPACE_MACHINE, request, endingWithCluster({ timeoutMs, signal })),
    );
  }
}
