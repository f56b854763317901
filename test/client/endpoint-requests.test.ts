import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c, QuorateError } from "@quorate/base";
import { type Client, type ClientFrame, createClient, groupMapAnswer } from "@quorate/client";
import { initialGroupMap } from "@quorate/ranges";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { endpointOf, NO_BYTES, scriptedClient, track } from "./scripted-nodes.ts";

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
}

function world(): World {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 3);
  return { clock, cluster, client: createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 5 }) };
}

/** Returns the code and the outcome with which a promise fails, once time has passed. */
async function failureOf({ clock }: World, promise: Promise<unknown>, ms: number): Promise<readonly string[]> {
  const failure = promise.then(
    () => ["no error"],
    (error: unknown) => (error instanceof QuorateError ? [error.code, error.outcome] : [String(error)]),
  );
  await clock.pass(ms);
  return failure;
}

test("a request to any node is answered by one that runs", async () => {
  const w = world();
  w.cluster.leaders = [];
  for (const node of [1, 2]) w.cluster.stop(node);
  w.cluster.intercept = (frame, connection) => {
    if (frame.kind !== "node-request") return false;
    const bytes = Uint8Array.of(connection.node, ...frame.content);
    w.cluster.answer(connection, { kind: "reply", id: frame.id, revision: 0, logTimeMs: 0, bytes });
    return true;
  };
  const answer = w.client.askNode(null, "load", Uint8Array.of(7));
  await w.clock.pass(3000);
  assert.deepEqual(await answer, Uint8Array.of(3, 7));
});

test("if a node has no map of the groups, the client asks another one", async () => {
  const w = world();
  w.cluster.leaders = [];
  const asked: number[] = [];
  w.cluster.intercept = (frame, connection) => {
    if (frame.kind === "read") w.cluster.refuse(connection, frame.id, { code: "UNKNOWN_MACHINE" });
    if (frame.kind !== "node-request") return frame.kind === "read";
    asked.push(connection.node);
    const bytes = groupMapAnswer.encode(asked.length < 3 ? null : initialGroupMap(1, 2, []));
    w.cluster.answer(connection, { kind: "reply", id: frame.id, revision: 0, logTimeMs: 0, bytes });
    return true;
  };
  const callers = w.client.groups.callersOf("rooms");
  await w.clock.pass(1000);
  assert.equal((await callers).length, 2);
  assert.ok(new Set(asked).size > 1);
});

test("a node that falls silent after its hello gets no node request, and another one is asked", async () => {
  const { nodes, clock, client } = scriptedClient();
  const result = track(client.askNode(null, "load", NO_BYTES));
  await clock.settle();
  nodes.at(1).open([1, 2]);
  await clock.pass(600);
  assert.equal(result.state, "pending");
  const other = nodes.at(2).open([1, 2]).report({ 1: 2 });
  await clock.settle();
  other.reply(other.last("node-request"));
  await clock.settle();
  assert.equal(result.state, "done");
});

test("if a connection breaks, only requests that may have changed something have an unknown outcome", async () => {
  const change = { action: "add", node: 4, force: false } as const;
  const place = { slot: 0, position: 0, minRevision: 0 };
  const requests: readonly (readonly [(client: Client) => Promise<unknown>, ClientFrame["kind"], string])[] = [
    [(client) => client.changeMembers("fake://1", change), "members", "unknown"],
    [(client) => client.activateVersions("fake://1", false), "activate", "unknown"],
    [(client) => client.askNode("fake://1", "order", new Uint8Array(0)), "node-request", "unknown"],
    [(client) => client.snapshotPart("fake://1", place), "snapshot", "not-applied"],
  ];
  for (const [request, kind, outcome] of requests) {
    const w = world();
    w.cluster.leaders = [];
    w.cluster.intercept = (frame) => {
      if (frame.kind === kind) w.cluster.cut(1);
      return true;
    };
    assert.deepEqual(await failureOf(w, request(w.client), 1000), ["NO_REPLICA", outcome], kind);
  }
});

const AT = endpointOf(1);
const PLACE = { slot: 0, position: 3, minRevision: 0 };

test("a request to a node ends with its answer or its refusal, and fails on any other frame", async () => {
  const requests = {
    activate: (client) => client.activateVersions(AT, true),
    members: (client) => client.changeMembers(AT, { action: "remove", node: 2, force: false }),
    "node-request": (client) => client.askNode(AT, "load", NO_BYTES),
  };
  for (const [kind, request] of Object.entries(requests)) {
    for (const [answer, state] of [
      [(node, frame) => node.reply(frame), "done"],
      [(node, frame) => node.refuse(frame, "NO_LEADER"), "NO_LEADER not-applied"],
      [(node, frame) => node.refuse(frame, "FROM_THE_FUTURE", { outcome: "unknown" }), "NO_REPLICA unknown"],
      [(node, { id }) => node.tell({ kind: "status", id, status: {} }), "NO_REPLICA unknown"],
    ]) {
      const { clock, client, connect } = scriptedClient();
      const node = await connect(1);
      const result = track(request(client));
      await clock.pass(200);
      answer(node, node.last(kind));
      await clock.settle();
      assert.deepEqual([result.state, node.sent(kind).length], [state, 1], kind);
      if (state !== "done") assert.deepEqual(result.error.detail, { endpoint: AT });
    }
  }
});

test("a part of a snapshot counts only at the requested position, and with the right checksum", async () => {
  const bytes = Uint8Array.of(1, 2);
  const part = { slot: 4, position: 3, bytesTotal: 5, bytes };
  for (const change of [null, { position: 2 }, { checksum: 1 }, { kind: "reply" }]) {
    const { clock, client, connect } = scriptedClient();
    const node = await connect(1);
    const result = track(client.snapshotPart(AT, PLACE));
    await clock.settle();
    node.tell({ kind: "snapshot", id: node.last("snapshot").id, ...part, checksum: crc32c(bytes), ...change });
    await clock.settle();
    assert.deepEqual(result.value ?? result.state, change === null ? part : "NO_REPLICA not-applied");
  }
});

test("a request that was never sent is not applied, and its endpoint is dialled only once", async () => {
  const { clock, client, nodes } = scriptedClient();
  const result = track(client.activateVersions(AT, false));
  await clock.pass(1000);
  assert.equal(result.state, "pending");
  nodes.at(1).end();
  await clock.settle();
  assert.deepEqual([result.state, nodes.dialled], ["NO_REPLICA not-applied", [1]]);
});

test("a request for the map waits until the node has introduced itself", async () => {
  const { clock, client, nodes } = scriptedClient();
  track(client.groups.callersOf("rooms"));
  await clock.settle();
  const node = nodes.at(1).open();
  await clock.settle();
  assert.deepEqual(node.sent("node-request"), []);
  node.report({ 1: 1 });
  await clock.settle();
  assert.equal(node.last("node-request").topic, "map");
});

test("after a request to any node has failed, the next one goes to another; a named node's failure changes nothing", async () => {
  for (const [endpoint, counts] of [
    [null, [1, 1]],
    [AT, [2, 0]],
  ]) {
    const { clock, client, connect } = scriptedClient();
    const both = [await connect(1), await connect(2)];
    track(client.askNode(endpoint, "load", NO_BYTES, { timeoutMs: 5 }));
    await clock.pass(5);
    track(client.askNode(null, "load", NO_BYTES));
    await clock.settle();
    assert.deepEqual(
      both.map((node) => node.sent("node-request").length),
      counts,
    );
  }
});

test("a request to the only node waits just for the short pause that follows an aborted one", async () => {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  cluster.leaders = [];
  cluster.intercept = (frame) => frame.kind === "node-request";
  const client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 5 });
  const stop = new AbortController();
  const aborted = assert.rejects(client.askNode(null, "load", NO_BYTES, { signal: stop.signal }), { code: "ABORTED" });
  await clock.pass(500);
  stop.abort();
  await aborted;
  track(client.askNode(null, "load", NO_BYTES));
  await clock.pass(50);
  assert.equal(cluster.frames.filter(({ frame }) => frame.kind === "node-request").length, 2);
});

test("of the requests at a silent node, only those that any node may answer and that change nothing move on", async () => {
  const { clock, client, connect } = scriptedClient();
  const silent = await connect(1, {});
  await connect(2, {});
  silent.answersPings = false;
  const staying = [track(client.askNode(null, "order", NO_BYTES)), track(client.status(AT))];
  track(client.groups.callersOf("rooms"));
  await clock.pass(250);
  assert.deepEqual([staying[0].state, staying[1].state], ["pending", "pending"]);
  assert.deepEqual(silent.sent("cancel"), [{ kind: "cancel", id: silent.last("node-request").id }]);
});

test("a request to any node fails at once if all refuse the client, and at its deadline if none answers", async () => {
  for (const [code, state, refused] of [
    ["DENIED", "DENIED not-applied", "client"],
    ["", "DEADLINE not-applied"],
  ]) {
    const { clock, client, nodes } = scriptedClient();
    const result = track(client.askNode(null, "load", NO_BYTES, { timeoutMs: 100 }));
    await clock.settle();
    nodes.at(1).end(code);
    await clock.pass(100);
    assert.deepEqual(
      [result.state, result.error.detail.refused, nodes.dialled.length],
      [state, refused, code === "" ? 2 : 1],
    );
  }
});
