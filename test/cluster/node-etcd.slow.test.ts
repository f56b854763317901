/** etcd's API in virtual time. `test/etcd` has the tests with real clients. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { type MethodName, type RequestName, type Sent, textToKey } from "@quorate/etcd";
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { EtcdCall } from "../../sim/src/world/etcd-calls.ts";
import { startCluster, type VirtualNode } from "./virtual-cluster.ts";

const etcdUrl = () => "http://test";
const key = textToKey("a");
const call = <M extends MethodName>(node: VirtualNode, method: M, request: Sent<RequestName<M>>) =>
  new EtcdCall(node, method).send(request).finish().result();

test("a write whose leader dies before it answers is applied once", async (t) => {
  const cluster = await startCluster(t, { etcdUrl });
  const leader = await cluster.leader();
  const follower = cluster.others(leader)[0]!;
  await call(follower, "Put", { key });
  cluster.whenAccepts(1, () => cluster.world.cut(cluster.others(leader), leader, { isOneWay: true }));
  await call(follower, "Put", { key });
  assert.notEqual(await cluster.leader(), leader);
  assert.equal((await call(follower, "Range", { key })).kvs[0]!.version, 2);
});

test("after an outage, the status names the leader as soon as a write has succeeded", async (t) => {
  const cluster = await startCluster(t, { etcdUrl });
  const [node, ...others] = cluster.nodes;
  await call(node, "Put", { key });
  for (const outageMs of [3_000, 3_170, 3_340]) {
    for (const other of others) other.kill();
    await cluster.world.sleep(outageMs);
    await Promise.all(others.map((other) => other.start()));
    await call(node, "Put", { key });
    assert.notEqual((await call(node, "Status", {})).leader, 0);
  }
});

test("a range has the keys of one revision, whatever is written or compacted between its pages", async (t) => {
  const services = [kvMachine({ pageBytesMax: 1 }), lockMachine] as never;
  const node = await (await startCluster(t, { nodes: 1, etcdUrl, services })).leader();
  const range = { key, range_end: textToKey("z") };
  const put = (name: string) => ({ request_put: { key: textToKey(name), value: key } });
  const replaceKeys = async (names: string) => {
    await call(node, "DeleteRange", range);
    return (await call(node, "Txn", { success: Array.from(names, put) })).header!.revision;
  };
  let rival: (() => Promise<unknown>) | undefined;
  const replica = node.replica()!;
  const read = replica.read.bind(replica);
  // Only the first page is a linearizable read.
  replica.read = (level, ...rest) => {
    if (level !== "session" || rival === undefined) return read(level, ...rest);
    void rival().then(() => read(level, ...rest));
    rival = undefined;
  };
  const write = () => replaceKeys("abde");
  const compact = async () => call(node, "Compact", { revision: await write() });
  const inTxn = async () =>
    (await call(node, "Txn", { success: [{ request_range: range }] })).responses[0]!.response_range!;
  for (const ask of [
    () => call(node, "Range", range),
    () => call(node, "Range", { ...range, sort_order: 2 }),
    () => call(node, "Range", { ...range, limit: 2 }),
    inTxn,
  ])
    for (const act of [write, compact]) {
      await replaceKeys("abc");
      const before = await ask();
      rival = act;
      const during = await ask();
      assert.equal(rival, undefined, "the range has several pages");
      assert.deepEqual(during, act === write ? before : await ask());
    }
});

test("watches and session reads at a quiet follower do not wait for the next heartbeat", async (t) => {
  const cluster = await startCluster(t, { electionTimeoutMs: 3_000 });
  const { world } = cluster;
  const [watched, read] = cluster.others(await cluster.leader()) as [VirtualNode, VirtualNode];
  const { kv } = cluster.connect();
  const assertPrompt = async (wait: (revision: number) => Promise<unknown>) => {
    for (let round = 0; round < 5; round++) {
      const { revision } = await kv.put("a", "");
      const sinceMs = world.nowMs;
      await wait(revision);
      assert.ok(world.nowMs - sinceMs < 50, `it took ${world.nowMs - sinceMs} ms, and heartbeats come every 500`);
    }
  };
  await assertPrompt(() => kv.get("a", { level: "session", at: read.id }));
  const request = kvMachine().codecs.watch.encode({
    range: { kind: "key", from: "a", end: "" },
    afterRevision: 0,
    flags: 0,
  });
  assert.ifError(await new Promise((done) => watched.replica()!.watch(0, "kv", request, () => undefined, done)));
  await assertPrompt((revision) => world.until(() => watched.replica()!.state().revision >= revision));
});

test("a node that is cut off ends the streams that need a leader, and is not healthy", async (t) => {
  const cluster = await startCluster(t, { etcdUrl });
  const node = await cluster.leader();
  await call(node, "Put", { key });
  const [strict, patient] = [true, false].map((needsLeader) =>
    new EtcdCall(node, "Watch", { token: "", needsLeader }).send({ create_request: { key } }),
  );
  await cluster.world.until(() => patient!.responses.length === 1);
  const heal = cluster.world.isolate(node);
  assert.equal((await strict!.ended)?.message, "etcdserver: no leader");
  for (const service of ["", "linearizable_read"]) assert.equal((await call(node, "Check", { service })).status, 2);
  assert.deepEqual((await call(node, "Status", {})).errors, ["etcdserver: no leader"]);
  assert.equal((await call(node, "Range", { key, serializable: true })).count, 1);
  await call(cluster.others(node)[0]!, "Put", { key });
  heal();
  assert.equal((await cluster.world.until(() => patient!.responses[1])).events[0]!.kv!.version, 2);
});

test("a read at a node that is cut off fails while its client has time left to ask another", async (t) => {
  const cluster = await startCluster(t, { etcdUrl });
  const leader = await cluster.leader();
  for (const node of [cluster.others(leader)[0]!, leader]) {
    await call(node, "Put", { key });
    const [heal, cutMs] = [cluster.world.isolate(node), cluster.world.nowMs];
    await assert.rejects(call(node, "Range", { key }), { message: "etcdserver: no leader" });
    assert.ok(cluster.world.nowMs - cutMs < 5_000, `it took ${cluster.world.nowMs - cutMs} ms`);
    heal();
  }
});

for (const index of [0, 1])
  test(`follower ${index + 1} still reads its last write after the others have stopped in good order`, async (t) => {
    const cluster = await startCluster(t, { etcdUrl, electionTimeoutMs: 3_000 });
    const leader = await cluster.leader();
    const last = cluster.others(leader)[index]!;
    await cluster.world.sleep(2_000);
    await call(last, "Put", { key });
    await Promise.all(cluster.others(last).map((node) => node.stop()));
    assert.equal((await call(last, "Range", { key, serializable: true })).count, 1);
  });

test("a slow watch gets each event once, although a snapshot replaces the state between two responses", async (t) => {
  t.after(lowerKnobs({ "etcd.pullBytes": 500 }));
  const smallLog = { segmentBytes: 8_192, batchBytesMax: 2_048, commandBytesMax: 2_048, batchCommandsMax: 16 };
  const cluster = await startCluster(t, { etcdUrl, limits: { ...smallLog, checkpointEntries: 8, heldEntriesMax: 0 } });
  const { world } = cluster;
  const leader = await cluster.leader();
  const follower = cluster.others(leader)[0]!;
  const stream = new EtcdCall(follower, "Watch").send({ create_request: { key, range_end: textToKey("b") } });
  await world.until(() => stream.responses.length === 1);
  stream.setRoom(false);
  const names = ["a", "a1", "a2", "a3", "a4", "a5"];
  const put = (name: string) => ({ key: textToKey(name), value: new Uint8Array(100) });
  await call(follower, "Put", put("a"));
  await call(follower, "Txn", { success: names.slice(1).map((name) => ({ request_put: put(name) })) });
  await call(follower, "Range", { key });
  // One pull has the first revision, and a part of the second.
  stream.setRoom(true, 1);
  await world.until(() => stream.responses.length === 2);

  const heal = world.isolate(follower);
  await world.sleep(3_000);
  for (let count = 0; count < 80; count++) await call(leader, "Put", put("b"));
  const received = world.record(({ to, message }) => to === follower && message?.kind === "snapshot-chunk");
  heal();
  await call(follower, "Range", { key });
  assert.ok(received.packets.length > 0, "the follower needs a snapshot");
  stream.setRoom(true);
  await world.until(() => stream.responses.length > 2);
  assert.deepEqual(
    stream.responses.flatMap(({ events }) => events.map(({ kv }) => kv!.key)),
    names.map(textToKey),
  );
});

test("calls name the upgrade until all nodes have version 3 of kv, and then see the old keys", async (t) => {
  const cluster = await startCluster(t, { services: [{ ...kvMachine(), version: 2 }, lockMachine] as never });
  await cluster.connect().kv.put("a", "old");
  const upgraded = { etcdUrl, services: [kvMachine(), lockMachine] as never };
  await cluster.node(1).restart(upgraded);
  await cluster.world.until(() => String(cluster.node(1).assembled.status().etcdProblem).includes("version 3"));
  await assert.rejects(call(cluster.node(1), "Put", { key }), { status: 14, message: /quorate upgrade status/u });
  for (const id of [2, 3]) await cluster.node(id).restart(upgraded);
  await cluster.world.until(() => cluster.node(1).assembled.status().etcdProblem === "");
  assert.deepEqual((await call(cluster.node(1), "Range", { key })).kvs[0]!.value, textToKey("old"));
});

test("full memory on two nodes refuses puts and raises an alarm, but leases and deletes go on", async (t) => {
  let isFull = false;
  const cluster = await startCluster(t, { etcdUrl, perNode: ({ id }) => ({ isMemoryFull: () => isFull && id > 1 }) });
  const node = cluster.node(1);
  const { ID } = await call(node, "LeaseGrant", { TTL: 60 });
  await call(node, "Put", { key });
  isFull = true;
  await cluster.world.sleep(1_000);
  await assert.rejects(call(node, "Put", { key, value: key }), {
    message: "etcdserver: mvcc: database space exceeded",
  });
  assert.deepEqual(
    (await call(node, "Alarm", {})).alarms,
    [2, 3].map((memberID) => ({ memberID, alarm: 1 })),
  );
  assert.equal((await call(node, "Check", { service: "linearizable_read" })).status, 1, "it is still ready");
  assert.equal((await call(node, "LeaseKeepAlive", { ID })).TTL, 60);
  assert.equal((await call(node, "DeleteRange", { key })).deleted, 1);
});

test("a call for a lock that is cancelled late leaves the key with which its repetition has won", async (t) => {
  const cluster = await startCluster(t, { etcdUrl });
  const leader = await cluster.leader();
  const slow = cluster.others(leader)[0]!;
  const count = async () => (await call(leader, "Range", { key, range_end: textToKey("b") })).count;
  const held = await call(leader, "Lock", { name: key });
  const request = { name: key, lease: (await call(leader, "LeaseGrant", { TTL: 60 })).ID };
  const first = new EtcdCall(slow, "Lock").send(request);
  await cluster.world.until(async () => (await count()) === 2);
  await cluster.world.sleep(100);
  const heal = cluster.world.isolate(slow);
  first.cancel();
  await call(leader, "Unlock", held);
  await call(leader, "Lock", request);
  heal();
  await cluster.world.sleep(10_000);
  assert.equal(await count(), 1);
});

for (const { what, nodes = 3, secondsLeft, trouble } of [
  {
    what: "a restart of all nodes gives a lease its full TTL again",
    secondsLeft: [17, 20],
    trouble: (cluster) =>
      Promise.all(cluster.nodes.map((node) => node.kill())).then(() =>
        Promise.all(cluster.nodes.map((node) => node.start())),
      ),
  },
  {
    what: "so does a time without a quorum",
    secondsLeft: [17, 20],
    async trouble({ world, nodes }) {
      const heals = nodes.map((node) => world.isolate(node));
      await world.sleep(3_000);
      for (const heal of heals) heal();
    },
  },
  {
    what: "a quick change of leader does not",
    secondsLeft: [5, 10],
    trouble: async (cluster) => (await cluster.leader()).kill(),
  },
  {
    what: "nor does a stall of the only node",
    nodes: 1,
    secondsLeft: [5, 10],
    async trouble({ world, nodes: [{ process }] }) {
      process.stop();
      await world.sleep(1_600);
      process.resume();
    },
  },
])
  test(what, async (t) => {
    const cluster = await startCluster(t, { nodes, etcdUrl });
    const { world } = cluster;
    const { ID } = await call(await cluster.leader(), "LeaseGrant", { TTL: 20 });
    await call(await cluster.leader(), "Put", { key, lease: ID });
    await world.sleep(10_000);
    await call(await cluster.leader(), "Put", { key: textToKey("other") });
    await trouble(cluster);
    await world.sleep(2_000);
    const leader = await cluster.leader();
    const { TTL } = await call(leader, "LeaseTimeToLive", { ID });
    assert.ok(secondsLeft[0]! <= TTL && TTL <= secondsLeft[1]!, `${TTL} s are left`);
    await world.sleep(1_000 * TTL - 500);
    assert.equal((await call(leader, "Range", { key })).count, 1);
    await world.sleep(2_000);
    assert.equal((await call(leader, "Range", { key })).count, 0);
  });

test("a lease and a delete take ten times as many keys as a command of kv, and refusals use etcd's words", async (t) => {
  const services = [kvMachine({ changesMax: 2, ephemeralKeysMax: 2 }), lockMachine] as never;
  const node = await (await startCluster(t, { nodes: 1, etcdUrl, services })).leader();
  const { ID } = await call(node, "LeaseGrant", { TTL: 60 });
  const put = (index: number, lease: string) => call(node, "Put", { key: textToKey(`a${index}`), lease });
  const deleteAll = () => call(node, "DeleteRange", { key, range_end: textToKey("b") });
  for (let index = 0; index < 20; index++) await put(index, ID);
  await assert.rejects(put(20, ID), { message: "quorate: a lease may have 20 keys. Use several leases" });
  await put(20, "0");
  await assert.rejects(deleteAll(), /a request may change 20 keys/u);
  await call(node, "DeleteRange", { key: textToKey("a20") });
  assert.equal((await deleteAll()).deleted, 20);
});

test("a stream that needs a leader does not wait for a command that the node has sent itself", async (t) => {
  const cluster = await startCluster(t, { etcdUrl });
  const { world, nodes } = cluster;
  const isolateAll = () => nodes.map((node) => world.isolate(node));
  await call(await cluster.leader(), "LeaseGrant", { TTL: 60 });
  const heals = isolateAll();
  await world.sleep(3_000);
  for (const heal of heals) heal();
  // The next command resumes the leases.
  const leader = await new Promise<VirtualNode>((resolve) =>
    cluster.whenAccepts(1, (node) => (isolateAll(), resolve(node)), "batch"),
  );
  const cutMs = world.nowMs;
  const stream = new EtcdCall(leader, "LeaseKeepAlive", { token: "", needsLeader: true });
  assert.equal((await stream.ended)?.message, "etcdserver: no leader");
  assert.ok(world.nowMs - cutMs < 4_000, `it took ${world.nowMs - cutMs} ms`);
});

const urlsAt = async (node: VirtualNode) =>
  (await call(node, "MemberList", {})).members.map(({ clientURLs }) => clientURLs.join()).sort();

test("the list of members has the URL of one that is down, even on a node that has restarted since", async (t) => {
  const cluster = await startCluster(t, { perNode: ({ id }) => ({ etcdUrl: () => `http://${id}` }) });
  const all = ["http://1", "http://2", "http://3"];
  await cluster.world.sleep(1_000);
  cluster.node(3).kill();
  assert.deepEqual(await urlsAt(cluster.node(1)), all);
  await cluster.node(1).restart();
  assert.deepEqual(await urlsAt(cluster.node(1)), all);
});

test("a restarted member keeps its URL until it listens, and then makes a new one known", async (t) => {
  const urls = ["", "http://1", "http://2", "http://3"];
  const cluster = await startCluster(t, { perNode: ({ id }) => ({ etcdUrl: () => urls[id]! }) });
  await cluster.world.sleep(1_000);
  urls[3] = "";
  await cluster.node(3).restart();
  await cluster.world.sleep(3_000);
  assert.deepEqual(await urlsAt(cluster.node(1)), ["http://1", "http://2", "http://3"]);
  urls[3] = "http://moved";
  await cluster.node(3).restart();
  await cluster.world.sleep(3_000);
  cluster.node(3).kill();
  assert.deepEqual(await urlsAt(cluster.node(1)), ["http://1", "http://2", "http://moved"]);
});
