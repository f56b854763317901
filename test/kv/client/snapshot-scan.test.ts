import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { QuorateError } from "@quorate/base";
import { kv, type KvEntry, type KvLimits, operation } from "@quorate/kv";
import type { Caller } from "@quorate/machine";
import * as fc from "fast-check";
import { SnapshotScan } from "../../../packages/kv/src/client/snapshot-scan.ts";
import { LogOfOne } from "../log-of-one.ts";

const KEYS = "abcdefghij".split("").map((name) => `in/${name}`);
const RANGE = { prefix: "in/" };

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const fieldsOf = (entry: KvEntry): object => Object.entries(entry).filter(([name]) => name !== "value");
const textOf = (entries: Iterable<KvEntry>): string =>
  [...entries].map(({ key, text }) => `${key.slice(3)}=${text}`).join(" ");

/** A store with pages of two keys and a history of two revisions. `client` passes through `network`, and `rival` does not. */
function createWorld(names: string, limits: Partial<KvLimits> = {}) {
  const log = new LogOfOne({ pageKeysMax: 2, countKeysMax: 2, historyRevisionsMax: 2, ...limits });
  for (const name of names) log.put(`in/${name}`, "old");
  // Small windows split the changes of a revision into fragments.
  const caller = log.caller(300);
  const network = {
    reads: 0,
    watches: 0,
    openWatches: 0,
    afterRead: async (): Promise<unknown> => undefined,
    /** Whether the watch gets this event. */
    passes: async (_event: { kind: string }) => true,
    /** Whether the time limits of watches are over at once. */
    isImpatient: false,
  };
  const client: Caller = {
    ...caller,
    async read(machine, query, options) {
      options?.signal?.throwIfAborted();
      network.reads += 1;
      await turn();
      const reply = await caller.read(machine, query);
      await network.afterRead();
      return reply;
    },
    async *watch(machine, request, options) {
      if (network.isImpatient && options?.timeoutMs)
        throw new QuorateError("DEADLINE", "time is over", { outcome: "not-applied" });
      network.watches += 1;
      network.openWatches += 1;
      try {
        for await (const reply of caller.watch(machine, request, options))
          if (await network.passes(log.definition.codecs.event.decode(reply.bytes))) yield reply;
      } finally {
        network.openWatches -= 1;
      }
    },
  };
  /** Writes outside of the range until the history has dropped all earlier revisions. */
  async function outlastHistory(): Promise<void> {
    await turn();
    for (let count = 0; count < 5; count++) log.put("out", "");
  }
  return { log, network, outlastHistory, client: kv(client), rival: kv(caller) };
}

/** Runs `meanwhile` after the first entry. */
async function collect(entries: AsyncIterable<KvEntry>, meanwhile: () => Promise<unknown>): Promise<string> {
  const found: KvEntry[] = [];
  for await (const entry of entries) if (found.push(entry) === 1) await meanwhile();
  return textOf(found);
}

const key = fc.constantFrom(...KEYS, "a", "out");
const step = fc.oneof(
  fc.record({ kind: fc.constant("put"), key, ttlMs: fc.constantFrom(0, 5), ephemeral: fc.boolean() }),
  fc.record({ kind: fc.constant("putAll"), keys: fc.array(key, { minLength: 1, maxLength: 8 }) }),
  fc.record({ kind: fc.constantFrom("delete", "recreate", "deleteFrom", "touch"), key }),
  fc.record({ kind: fc.constantFrom("expire", "endSession", "compact", "reconnect", "outlast") }),
);

async function runStep({ log, rival, outlastHistory }: ReturnType<typeof createWorld>, step): Promise<void> {
  const { kind, key, keys, ...lifetime } = step;
  const value = `v${log.revision}`;
  const commit = (...operations) =>
    rival
      .transaction()
      .do(...operations)
      .commit();
  const steps = {
    put: () => rival.put(key, value, { ...lifetime, ephemeral: lifetime.ephemeral && log.liveSessions.has(1) }),
    putAll: () => commit(...keys.map((each) => operation.put(each, value))),
    delete: () => rival.delete(key),
    recreate: () => commit(operation.delete(key), operation.put(key, value)),
    deleteFrom: () => rival.deleteRange({ from: key }),
    touch: async () => (await rival.get(key)) && rival.touch(key, { ttlMs: 5 }),
    expire: () => log.advanceTo(log.logTimeMs + 10),
    endSession: () => log.endSession(1),
    compact: () => rival.compact(log.revision),
    reconnect: () => log.cuts.splice(0).forEach((cut) => cut()),
    outlast: outlastHistory,
  };
  await steps[kind]();
  // The watch keeps up with the history.
  await turn();
}

/** Some keys, and the steps that follow each read after those that start the watch. */
const scene = fc.record({
  names: fc.subarray("abcdefghij".split(""), { minLength: 3 }),
  before: fc.array(step, { maxLength: 3 }),
  bursts: fc.array(fc.array(step, { maxLength: 5 }), { minLength: 2, maxLength: 12 }),
  historyRevisionsMax: fc.integer({ min: 1, max: 3 }),
});

async function startScene({ names, before, bursts, historyRevisionsMax }) {
  const world = createWorld(names.join(""), { historyRevisionsMax });
  for (const each of before) await runStep(world, each);
  world.network.afterRead = async () => {
    for (const each of bursts[world.network.reads - 2] ?? []) await runStep(world, each);
  };
  /** Reads key by key, without the code of scans. */
  const readState = async () => (await Promise.all(KEYS.map((key) => world.rival.get(key)))).filter((each) => !!each);
  return { ...world, readState };
}

test("under any writes and a tiny history, a scan yields the entries of the revision of its first page", async () => {
  const choices = fc.record(
    { descending: fc.boolean(), keysOnly: fc.boolean(), limit: fc.nat(8), after: key },
    { requiredKeys: [] },
  );
  const property = fc.property(scene, choices, async (scene, options) => {
    const { client, network, readState } = await startScene(scene);
    const { descending, keysOnly, limit, after } = options;
    const state = await readState();
    const expected = (descending ? state.toReversed() : state)
      .filter(({ key }) => after === undefined || (descending ? key < after : key > after))
      .slice(0, limit || Infinity)
      .map((entry) => [fieldsOf(entry), keysOnly ? "" : entry.text]);
    const found = [];
    for await (const entry of client.scan(RANGE, options)) found.push([fieldsOf(entry), entry.text]);
    assert.deepEqual(found, expected);
    await turn();
    assert.equal(network.openWatches, 0);
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

test("under any writes and a tiny history, a followed map loads at its first attempt, and has the present entries", async () => {
  const property = fc.property(scene, async (scene) => {
    const { client, network, readState } = await startScene(scene);
    const map = await client.follow(RANGE);
    const readsOfLoad = network.reads;
    await turn();
    const loaded = [...map.values()].sort((one, other) => (one.key < other.key ? -1 : 1));
    assert.equal(textOf(loaded), textOf(await readState()));
    assert.equal(network.reads, readsOfLoad, "it does not load again");
    await map.close();
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test("a scan of one page is one read, and needs no watch", async () => {
  const { client, network } = createWorld("abcde");
  assert.equal(await collect(client.scan({ from: "in/d" }), turn), "d=old e=old");
  assert.equal(await collect(client.scan(RANGE, { limit: 2 }), turn), "a=old b=old");
  assert.deepEqual([network.reads, network.watches], [2, 0]);
});

test("a scan begins again if the history drops its revision before its watch has started", async () => {
  const { client, network, log } = createWorld("abc");
  network.afterRead = async () => {
    if (network.reads === 1) for (const name of "abc") log.put(`in/${name}`, "new");
  };
  assert.equal(await collect(client.scan(RANGE), turn), "a=new b=new c=new");
});

test("a scan ends although the history drops each revision before a read arrives there", async () => {
  const { client, network, log, rival, outlastHistory } = createWorld("abcde");
  const found = await collect(client.scan(RANGE), async () => {
    await rival.delete("in/d");
    await outlastHistory();
    network.afterRead = outlastHistory;
    // The watch is always one burst of writes behind.
    network.passes = async () => turn().then(() => true);
  });
  assert.equal(found, "a=old b=old c=old d=old e=old");
  assert.ok(log.revision < 200);
});

test("a scan waits for a delete that its watch delivers late", async () => {
  const { client, network, rival, outlastHistory } = createWorld("abcde");
  const found = await collect(client.scan(RANGE), async () => {
    network.passes = async () => {
      for (let turns = 0; turns < 20; turns++) await turn();
      return true;
    };
    await rival.delete("in/c");
    await outlastHistory();
  });
  assert.equal(found, "a=old b=old c=old d=old e=old");
});

test("a count that the history never outlasts is that of one revision", async () => {
  const { client, network, log, rival, outlastHistory } = createWorld("abcde");
  const counts = new Map<number, number>();
  let count = 5;
  network.afterRead = async () => {
    counts.set(log.revision, count);
    // The watch of the last attempt may start.
    if (network.reads === 21) return;
    await rival.put(`in/z${count++}`, "new");
    await outlastHistory();
  };
  const result = await client.count(RANGE);
  assert.deepEqual([result.count, counts.get(result.revision)], [25, 25]);
});

test("a scan fails if its watch has missed changes", async () => {
  const { client, log } = createWorld("abcde");
  const scan = collect(client.scan(RANGE), async () => {
    for (const name of "cde") log.put(`in/${name}`, "new");
  });
  await assert.rejects(scan, { code: "COMPACTED", refusal: "COMPACTED", message: /dropped changes before its watch/ });
});

test("a scan fails in time if the node reports no progress", async () => {
  const { client, network, outlastHistory } = createWorld("abcde");
  network.passes = async ({ kind }) => kind !== "progress";
  network.isImpatient = true;
  await assert.rejects(collect(client.scan(RANGE), outlastHistory), { code: "COMPACTED", message: /did not catch up/ });
});

test("a failed watch fails only a scan that outlasts the history", async () => {
  const { client, network, outlastHistory } = createWorld("abc");
  network.passes = () => Promise.reject(new Error("too many watches"));
  assert.equal(await collect(client.scan(RANGE), turn), "a=old b=old c=old");
  await assert.rejects(collect(client.scan(RANGE), outlastHistory), { code: "COMPACTED", message: /too many watches/ });
});

test("only the first change of each unread key counts towards the memory limit", async () => {
  async function scanWhileWriting(names: string): Promise<string> {
    const { client, rival, outlastHistory } = createWorld("abcdef");
    const source = {
      read: (options) => client.range(RANGE, options),
      watch: (options) => client.watch(RANGE, options),
      sleep: () => new Promise<void>(() => undefined),
    };
    async function* entries() {
      for await (const part of new SnapshotScan(source, {}, { bytesMax: 800 }).parts()) yield* part.entries;
    }
    return collect(entries(), async () => {
      for (const name of names) await rival.put(`in/${name}`, "new").then(turn);
      await outlastHistory();
    });
  }
  assert.equal(await scanWhileWriting("abxyzxyzcdcdcd"), "a=old b=old c=old d=old e=old f=old");
  await assert.rejects(scanWhileWriting("cde"), { code: "COMPACTED", message: /more than 800 bytes/ });
});

test("the watch of a scan ends when the consumer leaves the loop, and leaves nothing in the signal", async () => {
  const { client, network } = createWorld("abcde");
  const { signal } = new AbortController();
  for await (const _ of client.scan(RANGE, { signal })) break;
  await turn();
  assert.deepEqual([network.watches, network.openWatches, getEventListeners(signal, "abort").length], [1, 0, 0]);
});

test("the watch of a paused scan ends when its signal aborts", async () => {
  const { client, network } = createWorld("abcde");
  const controller = new AbortController();
  const scan = collect(client.scan(RANGE, { signal: controller.signal }), async () => {
    controller.abort(new Error("enough"));
    await turn();
    assert.equal(network.openWatches, 0);
  });
  await assert.rejects(scan, /enough/);
});

test("the watch of an abandoned scan ends when the iterator is collected, but not that of a paused scan", async () => {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc");
  const { client, network } = createWorld("abcde");
  const paused = client.scan(RANGE)[Symbol.asyncIterator]();
  await paused.next();
  await (() => client.scan(RANGE)[Symbol.asyncIterator]().next())();
  for (let round = 0; round < 10 && network.openWatches > 1; round++) {
    await turn();
    collectGarbage();
    await turn();
  }
  assert.deepEqual([network.watches, network.openWatches], [2, 1]);
  await paused.return!();
});
