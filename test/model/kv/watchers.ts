/** The watches and followed maps of a run, with all that they have reported. */
import assert from "node:assert/strict";
import type { Kv } from "@quorate/kv";
import type { Caller, Run } from "../harness/run.ts";
import { select } from "./plain-store.ts";
import { assertSame, type Timeline } from "./timeline.ts";

interface Watcher {
  readonly caller: Caller;
  /** Whether it has reported all that it must. */
  hasCaughtUp(timeline: Timeline): boolean;
  stop(isGentle: boolean): Promise<void> | void;
}

export class Watchers {
  readonly #run: Run;
  readonly #running = new Set<Watcher>();
  readonly #judges: ((timeline: Timeline) => void)[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  /** Starts a watch. Its events must be all that have happened up to the revision that it claims. */
  async open(kv: Kv, range, options) {
    const watch = this.#run.cover("KvWatch", kv.watch(range, options));
    const from = await watch.started();
    const reported = [];
    this.#judges.push((timeline) =>
      assertSame(reported, timeline.eventsOf(range, options, from, watch.revision), `watch ${JSON.stringify(range)}`),
    );
    async function* read() {
      for await (const event of watch) {
        if (event.kind === "changes") reported.push({ revision: event.revision, changes: plainChanges(event.changes) });
        if (event.kind === "progress") assert.ok(options.progress, "nobody has asked for progress");
        yield event;
      }
    }
    return { watch, from, events: read() };
  }

  /**
   * Reads a watch in the background, and returns the revision after which it has started.
   *
   * @param onDropped - gets the revision up to which the history has ended before the watch could report it.
   */
  async watch(caller: Caller, kv: Kv, range, options, readerMs: number, onDropped): Promise<number> {
    const [leaving, aborting] = [new AbortController(), new AbortController()];
    const { watch, from, events } = await this.open(kv, range, { ...options, signal: aborting.signal });
    const watcher = {
      caller,
      hasCaughtUp: (timeline) => timeline.eventsOf(range, options, watch.revision, Infinity).length === 0,
      stop: (isGentle) => (isGentle ? leaving : aborting).abort(),
    };
    const read = async () => {
      for await (const event of events) {
        if (event.kind === "compacted") onDropped(event.revision);
        if (leaving.signal.aborted) return;
        if (readerMs > 0) await caller.sleep(readerMs);
      }
    };
    this.#running.add(watcher);
    const ended = read().catch((error) => assert.ok(aborting.signal.aborted && error.code === "ABORTED", error));
    this.#run.spawn(ended.finally(() => this.#running.delete(watcher)));
    return from;
  }

  /** After each change, the map must be the range at its revision, and the changes must lead to the same. */
  async follow(caller: Caller, kv: Kv, drawn): Promise<void> {
    const range = typeof drawn === "string" ? { prefix: drawn } : drawn;
    const copy = new Map();
    const onChange = (changes, map) => {
      for (const { key, entry, previous } of changes) {
        assert.equal(previous?.modRevision, copy.get(key)?.modRevision);
        if (entry === null) copy.delete(key);
        else copy.set(key, entry);
      }
      const [{ revision }, entries] = [map, byKey([...copy.values()])];
      this.#judges.push((timeline) => assertSame(entries, select(timeline.keysAt(revision), range), "follow"));
    };
    const map = this.#run.cover("FollowedMap", await kv.follow(drawn, { onChange }), ["start"]);
    const summary = (entries) => entries.map(({ key, modRevision }) => `${key} ${modRevision}`).join();
    const watcher = {
      caller,
      hasCaughtUp(timeline) {
        assertSameMap(map, copy);
        assert.equal(summary(byKey([...map.values()])), summary(select(timeline.keysAt(map.revision), range)));
        return summary(byKey([...map.values()])) === summary(select(timeline.keysAt(Infinity), range));
      },
      async stop(isGentle) {
        await (isGentle ? map.close() : map[Symbol.asyncDispose]());
        assert.equal(map.ended.reason.code, "CLOSED");
      },
    };
    this.#running.add(watcher);
  }

  /** Stops the oldest watcher of the caller. */
  async stop(caller: Caller, isGentle: boolean): Promise<void> {
    const watcher = [...this.#running].find((each) => each.caller === caller);
    if (watcher !== undefined && this.#running.delete(watcher)) await watcher.stop(isGentle);
  }

  /** Waits until the watchers of the living callers have reported everything, and judges all. */
  async end(timeline: Timeline): Promise<void> {
    const { world, callers } = this.#run;
    const isDone = (watcher: Watcher) => !callers.includes(watcher.caller) || watcher.hasCaughtUp(timeline);
    await world.until(() => Promise.resolve([...this.#running].every(isDone)));
    for (const judge of this.#judges) judge(timeline);
    const living = [...this.#running].filter(({ caller }) => callers.includes(caller));
    for (const [index, watcher] of living.entries()) await watcher.stop(index % 2 === 0);
  }
}

const byKey = (entries) => entries.toSorted((one, other) => (one.key < other.key ? -1 : 1));

export function plainChanges(changes) {
  return byKey(changes.map(({ key, entry = null, previous, cause = "command" }) => ({ key, entry, previous, cause })));
}

export function assertSameMap(map, copy: Map<string, unknown>): void {
  const visited = new Map();
  map.forEach((entry, key) => visited.set(key, entry));
  const looked = new Map([...map.keys()].filter((key) => map.has(key)).map((key) => [key, map.get(key)]));
  for (const view of [visited, looked, new Map(map), new Map(map.entries())])
    assertSame(byKey([...view.values()]), byKey([...copy.values()]), "map");
  assert.equal(map.size, copy.size);
}
