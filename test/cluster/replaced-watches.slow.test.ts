import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { table, typed } from "@quorate/app";
import { kvCodecs } from "@quorate/kv";
import { election } from "@quorate/lock";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { liveConfig } from "../../packages/sdk/src/recipes/live-config.ts";
import { rateLimiter } from "../../packages/sdk/src/recipes/rate-limiter.ts";
import type { RoomEvent } from "../../packages/sdk/src/rooms-watch.ts";
import { sampleRows } from "../abridged.ts";
import { backUp, raiseTokens, startEmpty } from "./replace-cluster.ts";
import { startCluster, type VirtualClient, type VirtualCluster } from "./virtual-cluster.ts";

const LIMIT = { timeoutMs: 20_000 };
const ALL = { prefix: "k/" };
const ROOMS = ["a", "b", "c", "d", "e", "f"];
const text = (name: string) => fromReducer({ name, version: 1, initial: "", apply: (_, next: string) => [next, null] });
const [note, rooms] = [text("note"), keyed(text("rooms"))];
const records = table({ name: "records", record: typed<{ id: string; value: string }>(), key: "id" });

async function fill(q: VirtualClient, value: string): Promise<void> {
  await q.kv.put("k/same", JSON.stringify(value), LIMIT);
  await q.kv.put(`k/${value}`, "1");
  await q.machine(note).call(value);
  for (const key of ["k/same", `k/${value}`]) await q.keyspace("space").put(key, value, LIMIT);
  for (const key of [...ROOMS, value]) await q.keyed(rooms).at(key).call(value, LIMIT);
  await q.table(records).at("main").put({ id: "same", value });
}

/** Reads `events` in the background. Returns a function that shows the last one, or the code of the error. */
function lastOf<T>(events: AsyncIterable<T>, show: (event: T) => unknown = (event) => event): () => unknown {
  let last: unknown = "nothing";
  (async () => {
    for await (const event of events) last = show(event);
  })().catch((error) => (last = error.code ?? error));
  return () => last;
}

async function firstOf<T>(events: AsyncIterable<T>): Promise<T | undefined> {
  for await (const event of events) return event;
  return undefined;
}

const kindOf = (event?: { readonly kind: string }) => event?.kind;
const textsOf = (map: ReadonlyMap<string, { readonly text: string }>) =>
  Object.fromEntries([...map].map(([key, entry]) => [key, entry.text]));

function copyOf(events: AsyncIterable<RoomEvent<string>>): () => unknown {
  const copy = new Map<string, string>();
  return lastOf(events, (event) => {
    if (event.kind === "changed") copy.set(event.key, event.state);
    if (event.kind === "reset") for (const key of copy.keys()) if (event.includes(key)) copy.delete(key);
    return event.kind === "synced" ? Object.fromEntries(copy) : event.kind;
  });
}

async function syncedCursor(q: VirtualClient): Promise<string> {
  const watch = q.keyed(rooms).watchAll();
  for await (const { kind } of watch) if (kind === "synced") break;
  return watch.cursor;
}

/** `begin` runs in the old cluster, and its result in the new one. */
const WATCHERS: { what: string; begin(q: VirtualClient): Promise<() => unknown>; expected: unknown }[] = [
  { what: "kv.watch ends", begin: async (q) => lastOf(q.kv.watch(ALL), kindOf), expected: "compacted" },
  {
    what: "a kv.watch that was only started ends",
    async begin(q) {
      const watch = q.kv.watch(ALL);
      await watch.started();
      return () => firstOf(watch).then(kindOf);
    },
    expected: "compacted",
  },
  {
    what: "a kv.watch that was only created ends, and another one continues after the revision of its event",
    async begin(q) {
      const watch = q.kv.watch(ALL, { fromRevision: (await q.kv.status()).revision + 1 });
      return async () => {
        const { kind, revision } = (await firstOf(watch))!;
        const next = firstOf(q.kv.watch({ key: "later" }, { fromRevision: revision + 1 }));
        await q.kv.put("later", "");
        return [kind, kindOf(await next)];
      };
    },
    expected: ["compacted", "changes"],
  },
  {
    what: "a new kv.watch from an old revision ends",
    async begin(q) {
      const { revision } = await q.kv.status();
      return () => firstOf(q.kv.watch(ALL, { fromRevision: revision + 1 })).then(kindOf);
    },
    expected: "compacted",
  },
  {
    what: "a raw watch that continues at a revision throws",
    async begin(q) {
      const range = { kind: "prefix", from: "k/", end: "" } as const;
      return lastOf(q.client.watch("kv", (afterRevision) => kvCodecs.watch.encode({ range, afterRevision, flags: 0 })));
    },
    expected: "COMPACTED",
  },
  {
    what: "kv.follow loads again",
    begin: (q) => q.kv.follow(ALL).then((map) => () => textsOf(map)),
    expected: { "k/same": '"new"', "k/new": "1" },
  },
  {
    what: "liveConfig loads again",
    begin: (q) => liveConfig(q, "k/same", (value) => value).then((config) => () => config.current),
    expected: "new",
  },
  {
    what: "a keyspace watch ends",
    begin: async (q) => lastOf(q.keyspace("space").watch(ALL), kindOf),
    expected: "compacted",
  },
  {
    what: "a new keyspace watch from an old cursor ends",
    async begin(q) {
      const cursor = await q.keyspace("space").watch(ALL).started();
      return () => firstOf(q.keyspace("space").watch(ALL, { cursor })).then(kindOf);
    },
    expected: "compacted",
  },
  {
    what: "a followed keyspace loads again",
    async begin(q) {
      const map = await q.keyspace("space").follow(ALL);
      return () => textsOf(map);
    },
    expected: { "k/same": "new", "k/new": "new" },
  },
  {
    what: "a table watch shows the new page",
    begin: async (q) => lastOf(q.table(records).at("main").all().watch(), (page) => page.records),
    expected: [{ id: "same", value: "new" }],
  },
  { what: "a machine's watch goes on", begin: async (q) => lastOf(q.machine(note).watch()), expected: "new" },
  {
    what: "the watches of rooms go on",
    async begin(q) {
      const states = ROOMS.map((key) => lastOf(q.keyed(rooms).at(key).watch()));
      return () => states.map((state) => state());
    },
    expected: ROOMS.map(() => "new"),
  },
  {
    what: "watchAll replaces all rooms",
    begin: async (q) => copyOf(q.keyed(rooms).watchAll()),
    expected: Object.fromEntries([...ROOMS, "new"].map((key) => [key, "new"])),
  },
  {
    what: "a new watchAll from an old cursor begins with a reset",
    begin: (q) => syncedCursor(q).then((cursor) => () => firstOf(q.keyed(rooms).watchAll({ cursor })).then(kindOf)),
    expected: "reset",
  },
  {
    what: "a wait for a lock ends with its session",
    async begin(q) {
      await q.lock.acquire("busy");
      const outcome = q.lock.acquire("busy", { timeoutMs: 0 }).catch((error) => error.code);
      return () => outcome;
    },
    expected: "SESSION_ENDED",
  },
  {
    what: "a rate limiter does not wait for a grant that no longer exists",
    async begin(q) {
      const limiter = rateLimiter(q, "rare", { limit: 1, periodMs: 3_600_000 });
      await limiter.acquire();
      const outcome = limiter.acquire().then(() => "granted");
      return () => outcome;
    },
    expected: "granted",
  },
];

async function makeAnew(cluster: VirtualCluster, groups: number): Promise<void> {
  await startEmpty(cluster, { groups });
  await raiseTokens(cluster);
}

/** `prepare` runs before the old cluster is filled, and returns the function that replaces it. */
const REPLACEMENTS: {
  how: string;
  prepare(cluster: VirtualCluster): Promise<() => Promise<unknown>>;
}[] = [
  { how: "made anew", prepare: async (cluster) => () => makeAnew(cluster, 3) },
  {
    how: "made anew with fewer groups",
    prepare: async (cluster) => () => makeAnew(cluster, 1),
  },
  { how: "restored", prepare: backUp },
];

for (const { how, prepare } of sampleRows(REPLACEMENTS, 2))
  test(`a client tells its watchers when its cluster is ${how}`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 3, machines: [note, rooms] });
    const { world } = cluster;
    await world.sleep(1_000);
    const q = cluster.connect({ onWarning: () => undefined });
    const replace = await prepare(cluster);
    await fill(q, "old");
    const results = await Promise.all(WATCHERS.map(({ begin }) => begin(q)));
    await world.sleep(1_000);
    q.process.stop();
    await replace();
    await world.sleep(1_000);
    const other = cluster.connect();
    for (let count = 0; count < 4; count++) await fill(other, "new");
    q.process.resume();
    await world.sleep(10_000);
    const outcomes = [];
    for (const result of results)
      outcomes.push(await Promise.race([result(), world.sleep(1_000).then(() => "silent")]));
    assert.deepEqual(
      Object.fromEntries(WATCHERS.map(({ what }, index) => [what, outcomes[index]])),
      Object.fromEntries(WATCHERS.map(({ what, expected }) => [what, expected])),
    );
  });

describe("in a new cluster that repeats the revisions of the old one", () => {
  /** Runs `write` in a cluster, then `begin`, and then `write` in its successor. */
  async function outlive<T>(
    t,
    write: (q: VirtualClient, value: string) => Promise<unknown>,
    begin: (q: VirtualClient) => Promise<T>,
  ) {
    const cluster = await startCluster(t, { nodes: 1 });
    await cluster.world.sleep(1_000);
    const q = cluster.connect({ onWarning: () => undefined });
    await write(cluster.connect(), "old");
    const begun = await begin(q);
    await cluster.world.sleep(100);
    q.process.stop();
    await startEmpty(cluster);
    await cluster.world.sleep(1_000);
    await write(cluster.connect(), "new");
    await raiseTokens(cluster);
    q.process.resume();
    await cluster.world.sleep(3_000);
    return begun;
  }

  test("a followed map reports another value with the same modRevision", async (t) => {
    const seen: { text: string; modRevision: number }[] = [];
    const onChange = ([{ entry }]) => seen.push(entry);
    await outlive(
      t,
      (q, value) => q.kv.put("k/same", value),
      (q) => q.kv.follow(ALL, { onChange }),
    );
    assert.deepEqual(
      seen.map((entry) => entry.text),
      ["old", "new"],
    );
    assert.equal(seen[0]!.modRevision, seen[1]!.modRevision);
  });

  test("an observer sees another leader with the same token", async (t) => {
    const leader = await outlive(
      t,
      (q, value) => election("boss", q.client, q.lock).campaign(new TextEncoder().encode(value)),
      async (q) => lastOf(election("boss", q.client, q.lock).observe(), ({ value }) => new TextDecoder().decode(value)),
    );
    assert.equal(leader(), "new");
  });

  for (const { after, value, expected } of [
    { after: 0, value: "old", expected: "next" },
    { after: 0, value: "new", expected: "LOG_CHANGED" },
    { after: 1, value: "new", expected: "LOG_CHANGED" },
  ])
    test(`the follower of a log from entry ${after} gets ${expected} if the ${value} value has its position`, async (t) => {
      const positions = new Set<string>();
      const write = async (q: VirtualClient, cluster: string) => {
        await q.log("log").append(cluster === "old" ? "old" : value);
        positions.add((await q.log("log").end()).position);
        if (cluster === "new") await q.log("log").append("next");
      };
      const last = await outlive(t, write, async (q) =>
        lastOf(q.log("log").follow({ after }), (batch) => batch.at(-1).value),
      );
      assert.equal(positions.size, 1);
      assert.equal(last(), expected);
    });

  for (const { options, expected } of [
    { options: {}, expected: "COMPACTED" },
    { options: { allowMixedRevisions: true }, expected: "new" },
  ])
    test(`a scan with ${JSON.stringify(options)} behaves as if it had lost its snapshot`, async (t) => {
      const write = async (q: VirtualClient, value: string) => {
        for (let key = 0; key < 60; key++) await q.kv.put(`k/${key}`, value.padEnd(60_000));
      };
      const scan = await outlive(t, write, async (q) => {
        const entries = q.kv.scan(ALL, options);
        await entries.next();
        return entries;
      });
      let last = "";
      try {
        for await (const entry of scan) last = entry.text.trim();
      } catch (error) {
        last = error.refusal;
      }
      assert.equal(last, expected);
    });
});
