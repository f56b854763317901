/** One stream of the service `Watch`, with all that it was asked. */
import assert from "node:assert/strict";
import { type Certainty, GUEST, isBelow } from "./plain-etcd.ts";
import type { Timeline } from "./timeline.ts";
import type { Call } from "./wire.ts";

const ALL_WATCHES = "-1";

interface Watch {
  readonly request;
  /** The first revision that it must report. */
  readonly from: number;
  readonly events: unknown[];
  hasHadNotice: boolean;
}

const byRevisionAndKey = ({ kv: one }, { kv: other }): number =>
  one.mod_revision - other.mod_revision || (one.key < other.key ? -1 : 1);

export class WatchStream {
  readonly call: Call;
  readonly #timeline: Timeline;
  readonly #isGuest: boolean;
  /** The requests to create a watch, each with the revision that was acknowledged before it. */
  readonly #creations: { request; floor: number }[] = [];
  /** By id: the number of creations before the last request to cancel it. */
  readonly #cancellations = new Map<string, number>();
  #progressFloor: number | null = null;
  isClosed = false;

  constructor(call: Call, timeline: Timeline, isGuest: boolean) {
    this.call = call;
    this.#timeline = timeline;
    this.#isGuest = isGuest;
  }

  get isOpen(): boolean {
    return !this.isClosed && this.call.endedMs === Infinity;
  }

  create(request, floor: number): void {
    this.#creations.push({ request, floor });
    this.call.send({ create_request: request });
  }

  cancel(id: string): void {
    this.#cancellations.set(id, this.#creations.length);
    this.call.send({ cancel_request: { watch_id: id } });
  }

  askForProgress(floor: number): void {
    this.#progressFloor = floor;
    this.call.send({ progress_request: {} });
  }

  /**
   * Judges the responses so far. The timeline must have their revisions.
   *
   * @returns what the stream still owes.
   */
  judge(isCompacted: (revision: number) => Certainty, sendsNotices: boolean): string[] {
    const watches = new Map<string, Watch>();
    const creations = [...this.#creations];
    const numbers = new Map<string, number>();
    let progress = -1;
    for (const response of this.call.responses) {
      const { header, watch_id: id, created, canceled, compact_revision, events } = response;
      const watch = watches.get(id)!;
      if (created) {
        numbers.set(id, this.#creations.length - creations.length);
        this.#judgeCreation(watches, creations.shift()!, response);
      } else if (id === ALL_WATCHES) {
        assert.notEqual(this.#progressFloor, null, "nobody has asked for progress");
        for (const each of watches.values()) this.#assertReported(each, header);
        progress = header;
      } else if (canceled) {
        assert.ok(watches.delete(id), "an unknown watch ends");
        if (compact_revision === 0) assert.ok(this.#cancellations.has(id), "a watch ends by itself");
        else
          assert.ok(compact_revision > watch.from && isCompacted(compact_revision - 1) !== "no", "a wrong compaction");
      } else {
        assert.ok(watch !== undefined, "a watch reports after its end");
        assert.ok(events.length > 0 || watch.request.progress_notify, "nobody has asked for notices");
        assert.ok(events.every(({ kv }, index) => kv.mod_revision >= (events[index - 1]?.kv.mod_revision ?? 0)));
        watch.hasHadNotice ||= events.length === 0;
        watch.events.push(...events.toSorted(byRevisionAndKey));
        this.#assertReported(watch, header);
      }
    }
    const { revision } = this.#timeline.latest;
    const debts = [...watches].flatMap(([id, { request, from, events, hasHadNotice }]) => [
      events.length < this.#timeline.eventsOf(request, from, revision).length && `events of ${id}`,
      numbers.get(id)! < (this.#cancellations.get(id) ?? 0) && `the cancellation of ${id}`,
      sendsNotices && request.progress_notify && from <= revision && !hasHadNotice && `a notice for ${id}`,
    ]);
    const hasFutureWatch = this.#creations.some(({ request }) => request.start_revision > revision);
    debts.push(
      creations.length > 0 && "a creation",
      !hasFutureWatch && progress < (this.#progressFloor ?? -1) && "progress",
    );
    return this.isOpen ? debts.filter((debt) => debt !== false && debt !== undefined) : [];
  }

  #judgeCreation(watches: Map<string, Watch>, { request, floor }, { header, watch_id: id, canceled }): void {
    const { key, range_end: end = "", watch_id: chosenId = "0", start_revision } = request;
    const isEmpty = end !== "" && end !== "\0" && end <= key;
    const isDenied = this.#isGuest && !isBelow(GUEST.read, request);
    const isRefused = isEmpty || isDenied || (chosenId !== "0" && watches.has(chosenId));
    assert.deepEqual([canceled, id === ALL_WATCHES], [isRefused, isRefused], JSON.stringify(request));
    if (isRefused) return;
    assert.ok(chosenId === "0" ? !watches.has(id) : id === chosenId, `a watch gets the id ${id}`);
    assert.ok(start_revision > 0 || header >= floor, `a watch starts after ${header}, before ${floor}`);
    const range = { ...request, key: key || "\0" };
    watches.set(id, { request: range, from: start_revision || header + 1, events: [], hasHadNotice: false });
  }

  /** A client resumes after the revision of any response. */
  #assertReported({ request, from, events }: Watch, revision: number): void {
    assert.deepEqual({ request, events }, { request, events: this.#timeline.eventsOf(request, from, revision) });
  }
}
