import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, failReplica, freePorts, fromReducer, type NodeEvent, type QuorateError } from "quorate";
import { quorate } from "../../quorate/command.ts";
import { limitMs } from "../../real-time.ts";

const BUG = new Error("the index cannot be built");

/** If it is flawed, its replica needs a peer's snapshot after the first command. Its restore then blocks, and throws. */
function counter(isFlawed: boolean) {
  let hasFailed = false;
  const plain = fromReducer({
    name: "counter",
    version: 1,
    initial: 0,
    apply(count: number) {
      hasFailed = isFlawed;
      return isFlawed ? failReplica("no space") : [count + 1, count + 1];
    },
  });
  const blockAndThrow = (): never => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_300);
    throw BUG;
  };
  const restore = (context, version: number) =>
    hasFailed ? { push() {}, end: blockAndThrow } : plain.restore(context, version);
  return { ...plain, restore };
}

test("a node whose machine cannot load a snapshot fails, status says why, and mended code recovers", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "quorate-failed-"));
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const peers = Object.fromEntries(addresses.map((address, index) => [index + 1, address]));
  const events: NodeEvent[] = [];
  let onFailed: (error: QuorateError) => void = assert.fail;
  const failed = new Promise<QuorateError>((resolve) => (onFailed = resolve));
  const hooks = { onEvent: (event: NodeEvent) => events.push(event), onError() {}, onWaiting() {}, onFailed };
  const start = (id: number, isFlawed: boolean) =>
    createNode({ ...hooks, cluster: "shop", id, peers, data: join(root, `${id}`), machines: [counter(isFlawed)] });
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id, id === 3)));
  t.after(async () => {
    for (const node of nodes) await node.close();
    rmSync(root, { recursive: true });
  });
  const patient = { timeoutMs: limitMs(30_000) };
  assert.equal(await nodes[0]!.machine(counter(false)).call(null, patient), 1);

  const error = await failed;
  assert.deepEqual([error.code, error.cause], ["MACHINE_FAULT", BUG]);
  assert.equal(events.filter(({ kind }) => kind === "failed").length, 1);
  const { stdout, stderr } = await quorate(["status", "--endpoints", addresses.join(), "--timeout", "30s"]);
  assert.match(stdout, /\s3\s+\d+\s+failed\s/u);
  assert.match(stderr, /node 3 has failed.*Machine "counter" threw while it restored its state: .*cannot be built/u);
  assert.match(stderr, /node 3: machine "counter" held the event loop for \d+ ms with a restore/u);
  assert.equal((await nodes[2]!.ready()).isReady, false);

  await nodes[2]!.close();
  nodes[2] = await start(3, false);
  assert.equal(await nodes[2].machine(counter(false)).read(null, patient), 1);
  assert.equal(nodes[2].status().damagedPlaces, 0);
});
