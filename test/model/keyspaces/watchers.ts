/** The watches and followed maps of a run, with all that they have reported. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { Keyspace } from "@quorate/kv";
import type { Caller, Run } from "../harness/run.ts";
import { KEYS } from "../kv/commands.ts";
import { isIn } from "../kv/plain-store.ts";
import { assertSame, plainOf } from "../kv/timeline.ts";
import { assertSameMap, plainChanges } from "../kv/watchers.ts";
import type { Call, Ledger } from "./ledger.ts";

/** With one of these, a group may drop changes at any time. */
const SHORT_HISTORY = /^(keyspace\.(history|retention|heavy)|rows\.dataBytesMax)/u;

/** A watch, with those that have resumed it. */
interface Chain {
  readonly space: string;
  readonly range: unknown;
  readonly options;
  readonly readerMs: number;
  readonly start: Call;
  readonly reported: { key: string }[];
  cursor: string;
  /** The moves before the cursor. */
  moveCount?: number;
  /** The present loop. An earlier one reports nothing more. */
  reader?: Watcher;
}

interface Watcher {
  readonly caller: Caller;
  hasCaughtUp(): boolean;
  stop(isGentle: boolean): Promise<void> | void;
}

export class Watchers {
  readonly #run: Run;
  readonly #ledger: Ledger;
  readonly #keyspaceOf: (caller: Caller, space: string) => Keyspace;
  readonly #chains: Chain[] = [];
  readonly #running = new Set<Watcher>();
  readonly #judges: (() => void)[] = [];

  constructor(run: Run, ledger: Ledger, keyspaceOf: (caller: Caller, space: string) => Keyspace) {
    this.#run = run;
    this.#ledger = ledger;
    this.#keyspaceOf = keyspaceOf;
  }

  assertMayDropChanges(): void {
    const isShort = Object.keys(this.#run.world.lowLimits).some((name) => SHORT_HISTORY.test(name));
    assert.ok(isShort, "a watch ends with compacted, although the history is long");
  }

  async watch(caller: Caller, space: string, range, options, readerMs: number): Promise<void> {
    const chain = { space, range, options, readerMs, start: this.#ledger.begin(caller), reported: [], cursor: "" };
    await this.#read(caller, chain);
    this.#ledger.end(chain.start);
    this.#chains.push(chain);
  }

  /** Continues any watch by its cursor, also one that has ended, or whose process has vanished. */
  async resume(caller: Caller, choice: number): Promise<void> {
    const chain = this.#chains[choice % this.#chains.length];
    if (chain === undefined) return;
    if (this.#running.delete(chain.reader!)) void chain.reader!.stop(false);
    await this.#read(caller, chain);
  }

  async #read(caller: Caller, chain: Chain): Promise<void> {
    const { space, range, options, readerMs, cursor } = chain;
    const [leaving, aborting] = [new AbortController(), new AbortController()];
    const all = { ...options, signal: aborting.signal, ...(cursor && { cursor }) };
    const watch = this.#run.cover("KeyspaceWatch", this.#keyspaceOf(caller, space).watch(range, all));
    const reader = (chain.reader = {
      caller,
      hasCaughtUp: () => this.#judge(chain),
      stop: (isGentle) => (isGentle ? leaving : aborting).abort(),
    });
    const first = await watch.started();
    if (chain.reader !== reader) return;
    if (cursor !== "" && this.#run.moveCount > chain.moveCount)
      this.#run.hit("a watch resumes by a cursor from before a move");
    Object.assign(chain, { cursor: first, moveCount: this.#run.moveCount });
    const read = async () => {
      for await (const event of watch) {
        if (chain.reader !== reader) return;
        Object.assign(chain, { cursor: watch.cursor, moveCount: this.#run.moveCount });
        if (event.kind === "compacted") this.assertMayDropChanges();
        else if (event.kind === "progress") assert.ok(options.progress, "nobody has asked for progress");
        else chain.reported.push(...plainChanges(event.changes).map((each) => ({ ...each, revision: event.revision })));
        if (event.kind === "compacted" || leaving.signal.aborted) return;
        if (readerMs > 0) await caller.sleep(readerMs);
      }
      assert.ok(aborting.signal.aborted, "a watch ends without a reason");
    };
    this.#running.add(reader);
    const ended = read().catch((error) => assert.ok(aborting.signal.aborted && error.code === "ABORTED", error));
    this.#run.spawn(ended.finally(() => this.#running.delete(reader)));
  }

  /** Of each key, a watch must report all changes since its start, in order. Returns whether none is missing yet. */
  #judge({ space, range, options, start, reported }: Chain): boolean {
    const show = (entry) => entry && { ...plainOf(entry), ...(options.keysOnly && { text: "" }) };
    const areComplete = KEYS.map((key) => {
      const own = plainOf(reported.filter((change) => change.key === key));
      const changes = this.#ledger.changesOf(space, key).map(({ revision, entry, cause }, index, all) => {
        const previous = options.previous ? show(all[index - 1]?.entry) : null;
        return { key, entry: show(entry), previous, cause, revision };
      });
      const isWatched = ({ entry }) => isIn(range, key) && options.only !== (entry === null ? "puts" : "deletes");
      const choices = this.#ledger.visible(start, space, key).map((last) => changes.slice(last + 1).filter(isWatched));
      const fitting = choices.filter((each) => isDeepStrictEqual(each.slice(0, own.length), own));
      if (fitting.length === 0) assert.deepEqual({ reported: own }, { reported: choices[0] });
      return fitting.some((each) => each.length === own.length);
    });
    return areComplete.every(Boolean);
  }

  /** A map may skip changes when it loads the keys again, but it never goes back. */
  async follow(caller: Caller, space: string, drawn): Promise<void> {
    const range = typeof drawn === "string" ? { prefix: drawn } : drawn;
    const copy = new Map();
    const onChange = (changes) => {
      for (const { key, entry, previous } of changes) {
        assert.ok(isIn(range, key));
        assert.equal(previous?.modRevision, copy.get(key)?.modRevision);
        if (entry === null) copy.delete(key);
        else copy.set(key, entry);
        if (entry === null) continue;
        assert.ok(entry.modRevision > (previous?.modRevision ?? 0), `a followed ${key} goes back`);
        const isIts = ({ revision }) => revision === entry.modRevision;
        this.#judges.push(() => assertSame(entry, this.#ledger.changesOf(space, key).find(isIts)?.entry, "follow"));
      }
    };
    const [call, keys] = [this.#ledger.begin(caller), KEYS.filter((key) => isIn(range, key))];
    // `start` and `revision` are not in the public type.
    const map = this.#run.cover("KeyspaceMap", await this.#keyspaceOf(caller, space).follow(drawn, { onChange }), [
      "start",
      "revision",
    ]);
    const loaded = new Map(map);
    this.#ledger.end(call);
    this.#judges.push(() => keys.forEach((key) => this.#ledger.judgeRead(call, space, key, loaded.get(key) ?? null)));
    const lastOf = (key: string) => this.#ledger.changesOf(space, key).at(-1)!.entry;
    this.#running.add({
      caller,
      hasCaughtUp() {
        assertSameMap(map, copy);
        assert.deepEqual([...map.values()], [...new Map(map).values()]);
        assert.equal(map.ended.reason, undefined);
        return keys.every((key) => map.get(key)?.modRevision === lastOf(key)?.modRevision);
      },
      async stop(isGentle) {
        await (isGentle ? map.close() : map[Symbol.asyncDispose]());
        assert.equal(map.ended.reason.code, "CLOSED");
      },
    });
  }

  /** Stops the oldest watcher of the caller. */
  async stop(caller: Caller, isGentle: boolean): Promise<void> {
    const watcher = [...this.#running].find((each) => each.caller === caller);
    if (watcher !== undefined && this.#running.delete(watcher)) await watcher.stop(isGentle);
  }

  /** Waits until the watchers of the living callers have reported everything, and judges all. */
  async end(): Promise<void> {
    const { world, callers } = this.#run;
    const living = () => [...this.#running].filter(({ caller }) => callers.includes(caller));
    for (const watcher of living())
      await world.until(() => Promise.resolve(!this.#running.has(watcher) || watcher.hasCaughtUp()));
    for (const chain of this.#chains) this.#judge(chain);
    for (const judge of this.#judges) judge();
    for (const [index, watcher] of living().entries()) await watcher.stop(index % 2 === 0);
  }
}
