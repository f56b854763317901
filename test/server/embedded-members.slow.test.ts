import assert from "node:assert/strict";
import { test } from "node:test";
import { onLeader, type QuorateError } from "quorate";
import { quorate } from "../quorate/command.ts";
import { limitText } from "../real-time.ts";
import { embeddedCluster, until } from "./embedded-cluster.ts";

test("a node that is not a member says so, before it adds itself and after it has removed itself", async (t) => {
  await using cluster = await embeddedCluster();
  const { 1: first, 2: second } = cluster.peers;
  const write = t.mock.method(process.stderr, "write");
  const countWarnings = () =>
    write.mock.calls.filter((call) => /node 2 is not a member.*members\.add\(2\)/u.test(String(call.arguments[0])))
      .length;
  await cluster.start(1, { peers: { 1: first } });
  const node = await cluster.start(2, { peers: { 1: first, 2: second }, join: true });
  assert.equal(countWarnings(), 1);
  assert.deepEqual(await node.ready(), { isReady: false, reason: "not a member of the cluster" });
  assert.equal((await node.members.list())[1]!.state, "waits to be added");
  const { code, stderr } = await quorate(["status", "--endpoints", first, "--timeout", limitText(10)]);
  assert.equal(code, 0);
  assert.match(stderr, /node 2 runs, but is not a member.*quorate member add 2/u);

  await node.members.add(2);
  await until("node 2 is ready", async () => (await node.ready()).isReady);
  await node.members.handOver(2);
  await node.members.remove(2);
  await until("node 2 knows of its removal", () => node.status().role === "removed");
  await until("the second warning", () => countWarnings() >= 2);

  await cluster.stop(2);
  assert.deepEqual(await node.ready(), { isReady: false, reason: "stops" });
  await assert.rejects(node.members.list(), { code: "CLOSED" });
});

test("the work of `onLeader` ends with its node, and its errors do not stop the node", async () => {
  await using cluster = await embeddedCluster();
  const errors: QuorateError[] = [];
  const node = await cluster.start(1, { peers: { 1: cluster.peers[1] }, onError: (error) => errors.push(error) });
  const signals: AbortSignal[] = [];
  const work = (signal: AbortSignal) => signals.push(signal);
  onLeader(node, () => Promise.reject(new Error("careless")));
  onLeader(node, (signal) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))));
  const stop = onLeader(node, work);
  onLeader(node, work);
  await node.kv.put("key", "value");
  stop();
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true, false],
  );
  await assert.rejects(node.members.handOver(), /no other voter answers/u);

  await cluster.stop(1);
  onLeader(node, work);
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true, true],
  );
  assert.deepEqual(
    errors.map(({ cause }) => (cause as Error).message),
    ["careless"],
  );
  assert.throws(() => onLeader({} as never, work), /the result of createNode/u);
});
