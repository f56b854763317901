import assert from "node:assert/strict";
import { test } from "node:test";
import { keyspaceCodecs, operation } from "@quorate/kv";
import { remove } from "../group.ts";
import { fourGroups, Groups, PREFIX, toArray, turn } from "./groups.ts";

const ALL = { prefix: "" };

const inWords = ({ kind, changes }) => changes?.map(({ key, entry }) => `${key}=${entry.text}`).join() ?? kind;

/** Reads a watch in the background. The result returns the events since its last call. */
async function read(watch) {
  const seen = [];
  void (async () => {
    for await (const event of watch) seen.push(inWords(event));
    seen.push("end");
  })().catch((error) => seen.push(error.code ?? error));
  await turn();
  return async () => {
    await turn();
    return seen.splice(0);
  };
}

const watchedGroups = (groups) => Array.from(groups.watches, ({ group }) => group).sort((a, b) => a - b);

/** Returns a watch of group 2 from revision 1 on, whose stream sends these events and then ends. */
async function scripted(events, options = {}) {
  const groups = new Groups();
  const watch = groups.keyspace.watch(ALL, options);
  await watch.started();
  const askedAfter = [];
  groups.callerOf = () => ({
    async *watch(_, request) {
      for (const event of events) {
        yield { bytes: keyspaceCodecs.event.encode(event) };
        askedAfter.push(keyspaceCodecs.watch.decode(request()).afterRevision);
      }
    },
  });
  return { seen: (await toArray(watch)).map(inWords), askedAfter };
}

const moved = (revision, importRevision) => ({
  kind: "moved",
  revision,
  from: "!a",
  end: "!b",
  group: 3,
  importRevision,
});

test("the fragments of a large revision are yielded as one event", async () => {
  const groups = new Groups();
  groups.eventBytesMax = 1;
  const next = await read(groups.keyspace.watch(ALL));
  await groups.keyspace.transaction().do(operation.put("a", "1"), operation.put("b", "2")).commit();
  assert.deepEqual(await next(), ["a=1,b=2"]);
});

test("a watch follows its keys to another group, and stops watching the group that has none left", async () => {
  const groups = fourGroups();
  const next = await read(groups.keyspace.watch({ prefix: "d" }));
  groups.put("d", "1");
  groups.move("c", "f", 2);
  groups.put("d", "2");
  assert.deepEqual(await next(), ["d=1", "d=2"]);
  assert.deepEqual(watchedGroups(groups), [2]);
});

test("changes in the new group of a key wait for those in its old group, and none is repeated", async () => {
  const groups = fourGroups();
  const next = await read(groups.keyspace.watch(ALL));
  const untouched = [...groups.watches].find(({ group }) => group === 5);
  groups.paused.add(3);
  groups.put("d", "1");
  groups.move("d", "e", 2);
  groups.put("d", "2");
  groups.put("a", "3");
  assert.deepEqual(await next(), ["a=3"]);
  groups.resume();
  assert.deepEqual(await next(), ["d=1", "d=2"]);
  assert.ok(groups.watches.has(untouched));
});

test("progress and moves are yielded only on request, and once each", async () => {
  const events = [
    { kind: "progress", revision: 5 },
    { kind: "progress", revision: 5 },
    moved(7, 1),
    moved(7, 1),
    { kind: "progress", revision: 6 },
  ];
  assert.deepEqual(await scripted(events), { seen: [], askedAfter: [5, 5, 7, 7, 7] });
  assert.deepEqual((await scripted(events, { progress: true })).seen, ["progress", "progress"]);
});

test("a watch ends with compacted if a group has dropped changes, or does not know where its keys went on", async () => {
  const later = { kind: "progress", revision: 9 };
  for (const event of [
    { kind: "compacted", revision: 5 },
    { ...moved(5, 0), from: PREFIX, end: `${PREFIX}b` },
  ])
    assert.deepEqual((await scripted([event, later], { progress: true })).seen, ["compacted"]);
});

test("the time limit covers the whole watch, so a stream that is opened later gets the rest", async () => {
  for (const [options, expected] of [
    [{}, [0, 0]],
    [{ timeoutMs: 1_000 }, [1_000, 700]],
  ]) {
    const groups = fourGroups();
    const next = await read(groups.keyspace.watch({ from: "c", end: "f" }, options));
    groups.timeMs += 300;
    groups.move("d", "e", 2);
    await next();
    assert.deepEqual(
      Array.from(groups.watches, (watch) => watch.options.timeoutMs),
      expected,
    );
  }
});

test("the start of a watch uses its time limit and signal, and the signal also ends it", async () => {
  const groups = new Groups();
  const controller = new AbortController();
  const options = { timeoutMs: 50, signal: controller.signal };
  const given = [];
  groups.onRequest = (_, each) => given.push(each);
  const next = await read(groups.keyspace.watch(ALL, options));
  assert.deepEqual(given, [options]);
  controller.abort();
  assert.deepEqual(await next(), ["ABORTED"]);
});

for (const [what, act] of [
  ["changes all keys", (groups) => Array.from("abcdegh", (key) => groups.put(key, "new"))],
  ["adds keys", (groups) => Array.from("abcdefgh", (key) => groups.put(`${key}1`, "new"))],
  [
    "deletes keys",
    (groups) => [groups.group(2).apply(remove(`${PREFIX}a`)), groups.group(3).apply(remove(`${PREFIX}c`))],
  ],
  ["moves a key between changes", (groups) => [groups.put("c", "1"), groups.move("c", "d", 5), groups.put("c", "2")]],
] as const)
  test(`a followed map catches up with a rival that ${what}, between any two of its pages`, async () => {
    const textsOf = (entries) => Object.fromEntries(entries.map(({ key, text }) => [key, text]));
    // Each of the seven keys has a page of its own.
    for (let pagesBefore = 1; pagesBefore < 7; pagesBefore++) {
      const groups = fourGroups({ pageKeysMax: 1 });
      const ask = groups.ask.bind(groups);
      groups.ask = (...parameters) => {
        if (groups.requests.length === pagesBefore) act(groups);
        return ask(...parameters);
      };
      const map = await groups.keyspace.follow(ALL);
      assert.ok(groups.requests.length > pagesBefore, "the rival has acted");
      await turn();
      const stored = await toArray(groups.keyspace.scan(ALL));
      assert.deepEqual(textsOf([...map.values()]), textsOf(stored), `after ${pagesBefore} pages`);
      await map.close();
    }
  });
