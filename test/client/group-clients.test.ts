import assert from "node:assert/strict";
import { test } from "node:test";
import { groupMapAnswer, routerOf } from "@quorate/client";
import { initialGroupMap, KEYSPACE_MACHINE } from "@quorate/ranges";
import { endpointOf, NO_BYTES, scriptedClient, track } from "./scripted-nodes.ts";

/** A client whose only node leads the groups 1 to 3. `part(group, endsWithClient)` is the caller of a group. */
async function setUp() {
  const world = scriptedClient();
  const node = await world.connect(1, { 1: 1, 2: 1, 3: 1 });
  const router = routerOf(world.client);
  return { ...world, node, router, part: (group, endsWithClient = false) => router.callerOf(group, endsWithClient) };
}

test("each keyed group has two sessions, whose requests differ, and the main group has one", async () => {
  const { node, part } = await setUp();
  for (const group of [1, 2, 3]) for (const ends of [false, true, true]) track(part(group, ends).session());
  const openings = node.sent("open");
  assert.deepEqual(
    openings.map(({ group }) => group),
    [1, 2, 2, 3, 3],
  );
  assert.equal(new Set(openings.map(({ number }) => number)).size, 5);
});

test("the highest revision that is known of a group reaches both of its sessions, even one that is created later", async () => {
  const { node, router, part } = await setUp();
  const minRevision = (...which) => {
    track(part(...which).read("rooms", NO_BYTES, { level: "session" }));
    return node.last("read").minRevision;
  };
  part(2);
  for (const revision of [9, 4]) router.noteRevision(2, revision);
  assert.deepEqual([minRevision(2), minRevision(2, true), minRevision(3)], [9, 9, 0]);
});

test("an unknown outcome in a keyed group names its group, and is settled there", async () => {
  const { clock, client, node, part } = await setUp();
  const call = track(part(2).call("rooms", NO_BYTES, { timeoutMs: 5 }));
  node.grantSession();
  await clock.pass(5);
  assert.deepEqual(call.error.request, { session: 7, number: 1, group: 2 });
  track(client.settle({ ...call.error.request, number: 5 }));
  assert.deepEqual(
    node.sent("settle").map(({ group }) => group),
    [2, 2],
  );
});

test("close waits for the sessions of all groups", async () => {
  const { clock, client, node, part } = await setUp();
  for (const group of [1, 2]) {
    track(part(group, true).session());
    node.grantSession();
  }
  const closing = track(client.close());
  const states = [];
  for (const frame of node.sent("close")) {
    node.reply(frame);
    await clock.settle();
    states.push(closing.state);
  }
  assert.deepEqual([states, clock.timers], [["pending", "done"], 0]);
});

test("close ends the requests to nodes and the waits for a map", async () => {
  const { clock, client } = await setUp();
  const results = [track(client.status(endpointOf(1))), track(client.groups.callersOf("rooms"))];
  await Promise.all([client.close(), clock.settle()]);
  for (const { state } of results) assert.equal(state, "CLOSED not-applied");
  assert.equal(clock.timers, 0);
});

test("a closed client refuses every request at once, also for keys whose group it knows", async () => {
  const { clock, client, nodes, node, router, part } = await setUp();
  const located = track(client.groups.locate("rooms", "lobby"));
  await clock.settle();
  node.reply(node.last("node-request"), groupMapAnswer.encode(initialGroupMap(1, 1, [])));
  await clock.settle();
  assert.deepEqual(located.value, { group: 2, leader: 1 });
  await client.close();
  const at = endpointOf(1);
  const results = [
    client.call("kv", NO_BYTES),
    client.read("kv", NO_BYTES),
    client.session(),
    client
      .watch("kv", () => NO_BYTES)
      [Symbol.asyncIterator]()
      .next(),
    client.status(at),
    client.changeMembers(at, { action: "add", node: 4, force: false }),
    client.activateVersions(at, false),
    client.snapshotPart(at, { slot: 0, position: 0, minRevision: 0 }),
    client.askNode(at, "load", NO_BYTES),
    client.groups.callersOf("rooms"),
    client.groups.locate("rooms", "lobby"),
    router.locate(KEYSPACE_MACHINE, "a"),
    part(3).call("rooms", NO_BYTES),
  ].map(track);
  await clock.settle();
  for (const [index, { state }] of results.entries()) assert.equal(state, "CLOSED not-applied", `request ${index}`);
  assert.deepEqual([nodes.dialled, clock.timers], [[1], 0]);
});
