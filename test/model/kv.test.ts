import assert from "node:assert/strict";
import { compare, operation } from "@quorate/kv";
import * as fc from "fast-check";
import { interleave, whileCutOff } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { COMMANDS, KEYS } from "./kv/commands.ts";
import { pageOf, PlainStep, Refusal, select } from "./kv/plain-store.ts";
import { assertSame, type End, Timeline, type Write } from "./kv/timeline.ts";
import { Watchers } from "./kv/watchers.ts";

const SESSION_TTL_MS = 4_000;

/** Makes the real calls, and judges them at the end, when the order of all revisions is known. */
class KvModel {
  readonly #run: Run;
  readonly #watchers: Watchers;
  readonly #writes: Write[] = [];
  readonly #ends: End[] = [];
  readonly #judges: ((timeline: Timeline) => void)[] = [];
  /** The revisions that have changed keys, as far as the witness has seen them. */
  readonly #changed: number[] = [];
  /** The highest revision that any caller, or each one, has got from the leader. */
  #acknowledged = 0;
  readonly #seen = new Map<Caller, number>();
  readonly #sessions = new Map<Caller, number>();
  readonly #endedSessions = new Set<number>();
  #compactedTo = 0;

  constructor(run: Run) {
    this.#run = run;
    this.#watchers = new Watchers(run);
    run.spawn(this.#witness());
  }

  /** Watches all keys, to learn when their lifetimes end. */
  async #witness(): Promise<void> {
    const { world } = this.#run;
    const { events } = await this.#watchers.open(
      this.#run.connect().kv,
      { prefix: "" },
      { previous: true, fromRevision: 1 },
    );
    for await (const event of events) {
      fc.pre(event.kind === "changes");
      const { revision } = event;
      const seenMs = world.nowMs;
      this.#changed.push(revision);
      for (const { key, cause = "command" } of event.changes) {
        const check = ({ expiresAfterMs, session }) =>
          assert.ok(
            cause === "expired" ? expiresAfterMs > 0 && expiresAfterMs <= seenMs : this.#endedSessions.has(session),
            `${key} is deleted too early at ${revision}: ${cause}`,
          );
        if (cause !== "command") this.#run.hit(cause === "expired" ? "a key expires" : "a key ends with its session");
        if (cause !== "command") this.#ends.push({ revision, key, cause, check });
      }
    }
  }

  put = (caller, ...rest) => this.#write(caller, "put", rest, ({ previous }) => ({ kind: "put", previous }));
  touch = (caller, ...rest) => this.#write(caller, "touch", rest, () => ({ kind: "put", previous: null }));
  deleteRange = (caller, ...rest) => this.#write(caller, "deleteRange", rest, (real) => ({ kind: "delete", ...real }));
  compareAndSet = (caller, ...rest) => this.#write(caller, "compareAndSet", rest);
  increment = (caller, ...rest) => this.#write(caller, "increment", rest);
  append = (caller, ...rest) => this.#write(caller, "append", rest);
  transaction = (caller, ...rest) => this.#write(caller, "transaction", rest);
  readTransaction = this.transaction;
  delete = (caller, ...rest) =>
    this.#write(caller, "delete", rest, ({ deleted, previous }) => ({
      kind: "delete",
      count: Number(deleted),
      previous: previous === null ? [] : [previous],
      more: false,
    }));

  /** @param asOperation - converts the result to that of the same operation in a transaction. */
  async #write(caller: Caller, name: string, drawn, asOperation = (real) => ({ kind: name, ...real })) {
    const parameters = await this.#withRevisions(caller, drawn);
    const { id: session } = await caller.client.client.session();
    this.#sessions.set(caller, session);
    const [floor, writer] = [this.#acknowledged, { session, beganMs: this.#run.world.nowMs }];
    const { startCount } = this.#run;
    const what = `${name} ${JSON.stringify(parameters)}`;
    const answer = await caller.shield(async () => {
      try {
        const { revision, sessionEnded, ...real } = await this.#send(caller, name, parameters);
        assert.equal(sessionEnded?.aborted, parameters.at(-1).ephemeral ? false : undefined);
        const result = asOperation(real);
        const judge = (step: PlainStep) => assertSame(result, step[name](...parameters, result), what);
        const isQuery = name === "transaction" && parameters.slice(1).flat().every(isRead);
        assert.ok(revision >= floor + (isQuery ? 0 : 1), `${what} has a revision from before its start`);
        if (isQuery) this.#judges.push((timeline) => judge(new PlainStep(timeline.keysAt(revision), null!)));
        else this.#writes.push({ ...writer, revision, judge });
        if (this.#run.startCount > startCount) this.#run.hit("a write is answered across a restart");
        this.#note(caller, revision);
        return real.value ?? real.bytes ?? real.swapped ?? real.succeeded ?? real.count ?? real.previous?.text;
      } catch (error) {
        if (error.refusal === undefined) throw error;
        if (name === "transaction") this.#run.hit("a transaction is refused");
        this.#judgeRefusal(error.refusal, floor, (keys) =>
          new PlainStep(keys, { ...writer, revision: Infinity })[name](...parameters),
        );
        return error.refusal;
      }
    });
    if (this.#run.isSerial && what.includes("ttlMs")) await this.#awaitKeys(caller, (each) => each.expiresAtMs === 0);
    return answer;
  }

  #send(caller: Caller, name: string, parameters) {
    if (name !== "transaction") return this.#kvOf(caller)[name](...parameters);
    const { cover } = this.#run;
    // The model of locks has the conditions on locks and sessions.
    const conditions = cover("compare", compare, ["lockHeld", "sessionLives"]);
    const operations = cover("operation", operation);
    const build = ([when, ...branches]) => [
      when.map(([kind, ...rest]) => conditions[kind](...rest)),
      ...branches.map((branch) =>
        branch.map(([kind, ...rest]) => operations[kind](...(kind === "transaction" ? build(rest) : rest))),
      ),
    ];
    const [when, then, otherwise] = build(parameters);
    const builder = cover("TransactionBuilder", this.#kvOf(caller).transaction());
    return builder
      .when(...when)
      .do(...then)
      .otherwise(...otherwise)
      .commit();
  }

  /** A refusal has no revision, so any state during the call may explain it. */
  #judgeRefusal(refusal: string, floor: number, apply: (keys) => void): void {
    const endedMs = this.#run.world.nowMs;
    const isRefused = (keys): boolean => {
      try {
        apply(keys);
        return false;
      } catch (error) {
        if (error instanceof Refusal) return error.message === refusal;
        throw error;
      }
    };
    this.#judges.push((timeline) => {
      const later = this.#writes.filter(({ beganMs }) => beganMs > endedMs).map(({ revision }) => revision - 1);
      assert.ok(timeline.keysBetween(floor, Math.min(...later)).some(isRefused), `no state explains ${refusal}`);
    });
  }

  async get(caller: Caller, key: string) {
    const floor = this.#acknowledged;
    const entry = await this.#kvOf(caller).get(key);
    this.#judges.push((timeline) => {
      const states = timeline.keysBetween(floor, Infinity).map((keys) => keys.get(key) ?? null);
      const index = states.findIndex((each) => each?.modRevision === entry?.modRevision);
      assertSame(entry, states.at(index), `get ${key}`);
    });
    return entry?.text;
  }

  read(caller: Caller, key: string, options) {
    return this.#read(caller, options, async (kv, real) => {
      const { entry, revision } = await kv.read(key, real);
      return { revision, found: entry, expect: (keys) => keys.get(key) ?? null };
    });
  }

  range(caller: Caller, range, options) {
    return this.#read(caller, options, async (kv, real) => {
      const { revision, ...page } = await kv.range(range, real);
      return { revision, found: page, expect: (keys) => pageOf(keys, range, options, page.entries.length) };
    });
  }

  count(caller: Caller, range, options) {
    const count = async (kv, real) => {
      const { revision, count: found } = await kv.count(range, real);
      return { revision, found, expect: (keys) => select(keys, range).length };
    };
    return this.#read(caller, options, count, true);
  }

  /** A scan does not tell its revision. Without `back`, any since its start may explain it. */
  async scan(caller: Caller, range, options, readerMs: number, meanwhile = () => caller.sleep(readerMs)) {
    const floor = this.#floorOf(caller, options);
    const expect = (keys) => select(keys, range, options).slice(0, options.limit || Infinity);
    const summary = (entries) => entries.map(({ key, modRevision }) => `${key} ${modRevision}`).join();
    await this.#unlessCompacted(options, !options.allowMixedRevisions, async (real) => {
      const [found, compactedBefore] = [[], this.#compactedTo];
      for await (const entry of this.#kvOf(caller).scan(range, real)) if (found.push(entry) === 1) await meanwhile();
      const isOutlasting = found.length > 1 && this.#compactedTo > Math.max(floor, compactedBefore);
      if (isOutlasting && !real.allowMixedRevisions) this.#run.hit("a scan keeps its snapshot through a compaction");
      const mayHaveGoneOn =
        real.allowMixedRevisions && real.atRevision === undefined && this.#mayHaveDropped(floor + 1);
      this.#judges.push((timeline) => {
        const states = timeline.keysBetween(real.atRevision ?? floor, real.atRevision ?? Infinity);
        const snapshot = states.map(expect).find((each) => summary(each) === summary(found));
        if (snapshot !== undefined || !mayHaveGoneOn) return assertSame(found, snapshot ?? expect(states[0]), "scan");
        this.#run.hit("a scan goes on at a later revision");
        assertReadsOfKeys(found, states, range, options);
      });
    });
  }

  /** A rival changes keys on both sides of the first page of a scan, and the history drops its revision. */
  async scanThroughCompaction(caller: Caller, descending: boolean, allowMixedRevisions: boolean): Promise<void> {
    const putAll = (writer: Caller) =>
      this.transaction(
        writer,
        [],
        KEYS.map((key) => ["put", key, "1", {}]),
        [],
      );
    await putAll(caller);
    await this.scan(caller, { prefix: "" }, { descending, allowMixedRevisions }, 0, () =>
      this.#changeAndCompact(putAll),
    );
  }

  /** The history drops the revision of a count between its pages. */
  countThroughCompaction(caller: Caller, key: string): Promise<void> {
    let isCounted = false;
    const act = async () => {
      await this.#changeAndCompact((rival) => this.put(rival, key, "1", {}));
      // The first act comes before the first page.
      if (++acts === 2 && !isCounted) this.#run.hit("the history drops the revision of a count");
    };
    let acts = 0;
    const count = () => this.count(caller, { prefix: "" }, {}).then(() => (isCounted = true));
    return interleave(this.#run, caller, count, [act, act]);
  }

  async #changeAndCompact(change: (rival: Caller) => Promise<unknown>): Promise<void> {
    const { rival, world } = this.#run;
    await change(rival);
    const { lastRevision } = await rival.client.kv.status();
    await world.until(() => (this.#changed.at(-1) ?? 0) >= lastRevision);
    await this.compact(rival, 0);
  }

  async #read(caller: Caller, options, read, isWatching = false): Promise<void> {
    const floor = this.#floorOf(caller, options);
    await this.#unlessCompacted(options, isWatching, async (real) => {
      const { revision, found, expect } = await read(this.#kvOf(caller), real);
      if (real.atRevision !== undefined) assert.equal(revision, real.atRevision);
      else assert.ok(revision >= floor, `a read with ${JSON.stringify(options)} sees ${revision}, before ${floor}`);
      if (real.atRevision === undefined && !["stale", "session"].includes(options.level)) this.#note(caller, revision);
      this.#judges.push((timeline) => assertSame(found, expect(timeline.keysAt(revision)), `read at ${revision}`));
    });
  }

  /**
   * The history may end at any time under low limits, and otherwise only by `compact`.
   *
   * @param isWatching - whether the read keeps its snapshot by a watch, which may fall behind the history.
   */
  async #unlessCompacted({ back, ...options }, isWatching: boolean, read: (options) => Promise<void>): Promise<void> {
    const atRevision = back === undefined ? undefined : this.#changed.at(-1 - back);
    try {
      await read({ ...options, ...(atRevision && { atRevision }) });
    } catch (error) {
      if (error.code === "TOO_STALE" && ["stale", "session"].includes(options.level)) return;
      if (error.code !== "COMPACTED" || (atRevision === undefined && !isWatching)) throw error;
      if (atRevision !== undefined) this.#run.hit("a read of the past finds its revision dropped");
      this.#assertDropped(error.detail.size + 1);
    }
  }

  #assertDropped(revision: number): void {
    assert.ok(this.#mayHaveDropped(revision), `the history has lost ${revision} without a reason`);
  }

  #mayHaveDropped(revision: number): boolean {
    const isShort = Object.keys(this.#run.world.lowLimits).some((name) => name.startsWith("kv.history"));
    return isShort || revision <= this.#compactedTo;
  }

  async status(caller: Caller) {
    const { revision, keys, lastRevision } = await this.#kvOf(caller).status();
    this.#judges.push((timeline) => {
      const last = timeline.eventsOf({ prefix: "" }, {}, 0, revision).at(-1)?.revision ?? 0;
      assert.deepEqual({ keys, lastRevision }, { keys: timeline.keysAt(revision).size, lastRevision: last });
    });
    return keys;
  }

  async compact(caller: Caller, back: number): Promise<void> {
    const revision = this.#changed.at(-1 - back) ?? 0;
    this.#compactedTo = Math.max(this.#compactedTo, revision);
    const { compactedTo } = await this.#kvOf(caller).compact(revision);
    assert.ok(compactedTo >= revision);
    this.#assertDropped(compactedTo);
  }

  /** While the history drops the earlier lives of a deleted key, its oldest revision must stay readable. */
  async lookBack(caller: Caller, churn): Promise<void> {
    const key = churn[0][0][1];
    for (const [name, ...parameters] of churn.flat()) await this[name](caller, ...parameters);
    await this.delete(caller, key, {});
    for (const back of [3, 1]) {
      await this.compact(caller, back);
      await Promise.all([this.read(caller, key, { back }), this.range(caller, { prefix: "" }, { back })]);
    }
  }

  async watch(caller: Caller, range, drawn, back: number | null, readerMs: number): Promise<void> {
    const [floor, fromRevision] = [this.#acknowledged, back === null ? undefined : this.#changed.at(-1 - back)];
    const options = { ...drawn, ...(fromRevision && { fromRevision }) };
    const onDropped = (revision) => {
      this.#run.hit("a watch falls behind the history");
      this.#assertDropped(revision);
    };
    const from = await this.#watchers.watch(caller, this.#kvOf(caller), range, options, readerMs, onDropped);
    assert.ok(fromRevision ? from === fromRevision - 1 : from >= floor, `a watch starts after ${from}`);
  }

  follow(caller: Caller, range): Promise<void> {
    return this.#watchers.follow(caller, this.#kvOf(caller), range);
  }

  /** The watchers of a caller miss some writes, and the history may have lost them when it is back. */
  async outage(caller: Caller, [before, ...during], options, back: number): Promise<void> {
    const { rival } = this.#run;
    const range = { prefix: before[0][1] };
    for (const [name, ...parameters] of before) await this[name](caller, ...parameters);
    await Promise.all([this.follow(caller, range), this.watch(caller, range, options, null, 0)]);
    await whileCutOff(this.#run, caller, async () => {
      for (const [name, ...parameters] of during.flat()) await this[name](rival, ...parameters);
      await this.compact(rival, back);
    });
  }

  stopWatching(caller: Caller, isGentle: boolean): Promise<void> {
    return this.#watchers.stop(caller, isGentle);
  }

  /** A caller seldom has an ephemeral key when it vanishes by chance. */
  async vanishWithKey(caller: Caller, key: string): Promise<void> {
    await this.put(caller, key, "1", { ephemeral: true });
    const lane = this.#run.callers.indexOf(caller);
    if (lane >= 0) await this.#run.vanish(lane);
  }

  vanished(caller: Caller): void {
    this.#endedSessions.add(this.#sessions.get(caller) ?? -1);
  }

  async end(): Promise<void> {
    const caller = this.#run.callers[0]!;
    await this.#awaitKeys(caller, ({ expiresAtMs, session }) => expiresAtMs === 0 && !this.#endedSessions.has(session));
    await this.scan(caller, { prefix: "" }, {}, 0);
    const { lastRevision } = await caller.client.kv.status();
    await this.#run.world.until(() => (this.#changed.at(-1) ?? 0) === lastRevision);
    const timeline = new Timeline(this.#writes, this.#ends);
    for (const judge of this.#judges) judge(timeline);
    await this.#watchers.end(timeline);
  }

  /** Waits until the keys have gone that must not stay. */
  async #awaitKeys({ client }: Caller, mayStay): Promise<void> {
    for (let waitedMs = 0, pauseMs = 20; ; waitedMs += pauseMs, pauseMs *= 2) {
      const entries = [];
      for await (const entry of client.kv.scan({ prefix: "" })) entries.push(entry);
      if (entries.every(mayStay)) return;
      assert.ok(waitedMs < 2 * SESSION_TTL_MS, "a key outlives its TTL or its session");
      await this.#run.world.sleep(pauseMs);
    }
  }

  async #withRevisions(caller: Caller, drawn) {
    const revisions = new Map<string, number>();
    const text = JSON.stringify(drawn);
    for (const [, key] of text.matchAll(/"revisionOf":"(.*?)"/gu))
      revisions.set(key!, (await caller.client.kv.get(key!))?.modRevision ?? 0);
    return JSON.parse(text, (_, value) => revisions.get(value?.revisionOf) ?? value);
  }

  #floorOf(caller: Caller, { level }): number {
    if (level === "stale") return 0;
    return level === "session" ? (this.#seen.get(caller) ?? 0) : this.#acknowledged;
  }

  #note(caller: Caller, revision: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, revision);
    this.#seen.set(caller, Math.max(this.#seen.get(caller) ?? 0, revision));
  }

  #kvOf({ client }: Caller) {
    return this.#run.cover("Kv", client.kv);
  }
}

/** A scan that has gone on is a read of each key up to its end, each in any of the states. */
function assertReadsOfKeys(found, states, range, options): void {
  const all = select(new Map(KEYS.map((key) => [key, { key }])), range, options).map(({ key }) => key);
  const keys = found.map(({ key }) => key);
  assert.deepEqual(keys, all.filter((key) => keys.includes(key)).slice(0, options.limit || Infinity));
  const end = keys.length === options.limit ? all.indexOf(keys.at(-1)) + 1 : all.length;
  for (const key of all.slice(0, end)) {
    const entry = found.find((each) => each.key === key) ?? null;
    const possible = states.map((state) => select(state, range, options).find((each) => each.key === key) ?? null);
    assertSame(
      entry,
      possible.at(possible.findIndex((each) => each?.modRevision === entry?.modRevision)),
      `scan of ${key}`,
    );
  }
}

const isRead = ([name]): boolean => name === "get" || name === "range";

testModel("the key-value store and its watches agree with a map", {
  runs: 1,
  small: { runs: 30, quickRuns: 4 },
  stepsMax: 140,
  commands: COMMANDS,
  conditions: [
    "a scan goes on at a later revision",
    "a scan keeps its snapshot through a compaction",
    "the history drops the revision of a count",
    "a read of the past finds its revision dropped",
    "a watch falls behind the history",
    "a key expires",
    "a key ends with its session",
    "a write is answered across a restart",
    "a transaction is refused",
  ],
  // The drawn TTLs are so short that the delay of an expiry hides an early one.
  examples: { "a key has a TTL": { commands: [["put", "a", "1", { ttlMs: 3_000 }]] } },
  start: (run) => new KvModel(run),
  client: { sessionTtlMs: SESSION_TTL_MS },
  // The witness must keep up with the history.
  limits: { "kv.historyRevisionsMax": [6, 16], "kv.historyBytesMax": [8_192] },
});
