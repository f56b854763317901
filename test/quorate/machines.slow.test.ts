import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, fromReducer, freePorts, type NodeEvent, startTestCluster } from "quorate";

import { releaseTest } from "../abridged.ts";
import { loadMachines } from "../../packages/cli/src/shared/load-machines.ts";
import { quorate as command } from "./command.ts";
import { killLeader } from "./kill-leader.ts";
import { counter } from "./counter-machine.ts";

releaseTest(
  "a cluster runs the machines of a file, and a watch yields their latest state after the leader was killed",
  async () => {
    await using cluster = await startTestCluster({ machines: [new URL("./counter-machine.ts", import.meta.url)] });
    await using quorate = connect(cluster.endpoints);
    const client = quorate.machine(counter);
    assert.equal(await client.call(2), "count is 2");
    assert.equal(await client.read(), 2);
    const seen: number[] = [];
    for await (const count of client.watch()) {
      // After a lost connection, the present state is yielded again.
      if (count === seen.at(-1)) continue;
      seen.push(count);
      if (count === 7) break;
      await killLeader(cluster, quorate);
      assert.equal(await client.call(5), "count is 7");
    }
    assert.deepEqual(seen, [2, 7]);
  },
);

test("a slow watcher gets the newest state, and a command that cannot be encoded gets a QuorateError", async () => {
  const machines = [new URL("./counter-machine.ts", import.meta.url)];
  await using cluster = await startTestCluster({ nodes: 1, groups: 1, machines });
  await using quorate = connect(cluster.endpoints);
  const client = quorate.machine(counter);
  const seen: number[] = [];
  for await (const count of client.watch()) {
    if (seen.push(count) === 2) break;
    for (let calls = 0; calls < 20; calls++) await client.call(1);
    // The last event is sent before the reply to a later request.
    await client.read();
  }
  assert.deepEqual(seen, [0, 20]);
  const halfEmoji = "😀".slice(0, 1) as never;
  const refusal = { name: "QuorateError", code: "BAD_COMMAND", outcome: "not-applied", message: /half a surrogate/ };
  await assert.rejects(client.call(halfEmoji), refusal);
  await assert.rejects(client.read(halfEmoji), refusal);
});

test("a careless CommonJS machine gets errors that say why, and its node keeps running", async () => {
  const file = new URL("./careless-machine.cjs", import.meta.url);
  await using cluster = await startTestCluster({ nodes: 1, groups: 1, machines: [file] });
  await using quorate = connect(cluster.endpoints);
  const client = quorate.machine(
    fromReducer<null, string, number>({ name: "careless", version: 1, initial: null, apply: () => [null, 0] }),
  );
  await assert.rejects(client.call("change"), {
    code: "MACHINE_FAULT",
    message: /changed the property "count" of its state in place/,
  });
  await assert.rejects(client.call("refuse"), { code: "MACHINE_FAULT", message: /: sold out\.$/ });
  assert.deepEqual([await client.call("notify"), await client.call("count")], [0, 0]);
});

test("a watch asks for the events after the last one that was delivered", async () => {
  await using cluster = await startTestCluster({
    nodes: 1,
    groups: 1,
    machines: [new URL("./counter-machine.ts", import.meta.url)],
  });
  await using quorate = connect(cluster.endpoints);
  const client = quorate.machine(counter);
  await client.call(1);
  const asked: number[] = [];
  const request = (afterRevision: number): null => {
    asked.push(afterRevision);
    return null;
  };
  for await (const count of client.watch(request)) {
    if (count >= 2) break;
    if (asked.length === 1) {
      await cluster.kill(1);
      await cluster.start(1);
    }
    await client.call(1);
  }
  assert.equal(asked[0], 0);
  assert.ok(asked.length > 1 && asked.at(-1)! > 0, String(asked));
});

test("a file without a state machine, or that cannot be imported, is refused by its name", async () => {
  await assert.rejects(loadMachines([join(import.meta.dirname, "../../bin/is-built.mjs")]), {
    code: "BAD_OPTION",
    message: /is-built\.mjs exports no state machine\. Export what fromReducer\(\) returns/,
  });
  await assert.rejects(loadMachines(["absent.mjs"]), {
    code: "BAD_OPTION",
    message: /^absent\.mjs cannot be imported/,
  });
});

test("a node in this process offers the same clients as connect(), and its folder can be saved when it is closed", async () => {
  const data = mkdtempSync(join(tmpdir(), "quorate-machines-"));
  try {
    const [port] = await freePorts(1);
    const options = { cluster: "one", id: 1, data, peers: { 1: `127.0.0.1:${port}` }, machines: [counter] };
    const first = await createNode(options);
    assert.equal(await first.machine(counter).call(3), "count is 3");
    await first.kv.put("a", "1");
    await first.lock.acquire("demo");
    await first.close();
    const save = ["snapshot", "save", join(data, "saved.snap"), "--data", data];
    const refused = await command(save);
    assert.match(refused.stderr, /"counter".*\(UNKNOWN_MACHINE\)/);
    const loaders = { NODE_OPTIONS: process.execArgv.join(" ") };
    const saved = await command([...save, "--machine", "test/quorate/counter-machine.ts"], loaders);
    assert.equal(saved.code, 0, saved.stderr);
    await using second = await createNode(options);
    assert.equal(await second.machine(counter).read(), 3);
    assert.equal((await second.kv.get("a"))?.text, "1");
    (await second.lock.acquire("demo")).assertHeld();
  } finally {
    rmSync(data, { recursive: true });
  }
});

test("a node serves, and starts again, although its machine, onError and onEvent throw", async (t) => {
  const printed: string[] = [];
  t.mock.method(process.stderr, "write", (text: string, done?: () => void) => {
    printed.push(text);
    done?.();
    return true;
  });
  const fragile = fromReducer({
    name: "fragile",
    version: 1,
    initial: 0,
    apply: (count: number, add: number) => {
      // `String()` throws for this error.
      if (add === 0) throw Object.assign(new Error("nothing to add"), { toString: null });
      return [count + add, count + add] as const;
    },
  });
  const data = mkdtempSync(join(tmpdir(), "quorate-callbacks-"));
  const [port] = await freePorts(1);
  const onEvent = ({ kind }: NodeEvent): void => {
    if (kind === "error") throw new Error("onEvent has a bug");
  };
  const callbacks: (() => unknown)[] = [
    () => {
      throw new Error("onError has a bug");
    },
    () => Promise.reject(new Error("the promise of onError has a bug")),
  ];
  try {
    for (const [index, onError] of callbacks.entries()) {
      const options = { cluster: "one", id: 1, data, peers: { 1: `127.0.0.1:${port}` }, machines: [fragile] };
      await using node = await createNode({ ...options, onError, onEvent });
      await assert.rejects(node.machine(fragile).call(0), { code: "MACHINE_FAULT" });
      assert.equal(await node.machine(fragile).call(1), index + 1);
    }
  } finally {
    rmSync(data, { recursive: true });
  }
  const text = printed.join("");
  assert.match(text, /onError threw an error: Error: onError has a bug.*machine "fragile" threw in apply/);
  assert.match(text, /onError threw an error: Error: the promise of onError has a bug/);
  assert.match(text, /onEvent threw an error: Error: onEvent has a bug/);
});
