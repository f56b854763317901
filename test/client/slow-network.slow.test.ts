import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientOptions, createClient, type Dial, groupMapAnswer } from "@quorate/client";
import { initialGroupMap } from "@quorate/ranges";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

const MEBIBYTE = new Uint8Array(1 << 20);
const QUERY = new Uint8Array(1);

/** Dials over a network on which each connection sends `bytesPerMs`. */
function dialSlowly(cluster: FakeCluster, bytesPerMs: number): Dial {
  const { clock } = cluster;
  return (endpoint, events) => {
    const connection = cluster.dial(endpoint, events);
    let sentMs = 0;
    return {
      send(frame) {
        const bytes = frame.kind === "call" ? frame.command.length : 0;
        sentMs = Math.max(sentMs, clock.nowMs()) + bytes / bytesPerMs;
        clock.after(sentMs - clock.nowMs(), () => connection.send(frame));
      },
      get queuedBytes() {
        return Math.max(0, sentMs - clock.nowMs()) * bytesPerMs;
      },
      close: () => connection.close(),
    };
  };
}

test("while 64 groups send large calls, each gets its turn, and small calls of another group wait for less than a second", async () => {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  const map = initialGroupMap(1, 65, []);
  cluster.leaders = map.ranges.map(({ group }) => ({ group, node: 1 }));
  cluster.applyCommand = () => new Uint8Array(0);
  cluster.intercept = ({ kind, id }, connection) => {
    if (kind !== "node-request") return false;
    const bytes = groupMapAnswer.encode(map);
    cluster.answer(connection, { kind: "reply", id, revision: 0, logTimeMs: 0, bytes });
    return true;
  };
  const client = createClient({ endpoints: cluster.endpoints, dial: dialSlowly(cluster, 10_000), clock, seed: 7 });
  const [callers] = await Promise.all([client.groups.callersOf("rooms"), clock.pass(100)]);
  await Promise.all([...callers.map((caller) => caller.session()), clock.pass(100)]);
  const small = callers.at(-1)!;
  const counts = callers.slice(0, -1).map((caller) => {
    const count = { answered: 0 };
    const upload = async (): Promise<void> => {
      for (;;) {
        await caller.call("rooms", MEBIBYTE, { timeoutMs: 0 });
        count.answered += 1;
      }
    };
    for (let call = 0; call < 3; call++) void upload().catch(() => undefined);
    return count;
  });
  await clock.pass(1000);
  for (let call = 0; call < 10; call++) {
    const startMs = clock.nowMs();
    let waitedMs = Infinity;
    void small.call("rooms", new Uint8Array(1000)).then(() => (waitedMs = clock.nowMs() - startMs));
    await clock.pass(1000);
    assert.ok(waitedMs < 1000, `call ${call}: ${waitedMs} ms`);
  }
  for (const [index, { answered }] of counts.entries()) assert.ok(answered > 0, `group ${index + 2}`);
});

/** Starts a client whose first connection has too many bytes to send. */
async function startWithFullConnection(
  options: Partial<ClientOptions>,
): Promise<{ readonly clock: TestClock; readonly cluster: FakeCluster; readonly read: () => Promise<boolean> }> {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 3);
  let isFull = false;
  const dial: Dial = (endpoint, events) => {
    const connection = cluster.dial(endpoint, events);
    const isFirst = cluster.dials === 1;
    return {
      send: (frame) => connection.send(frame),
      get queuedBytes() {
        return isFirst && isFull ? 4 << 20 : 0;
      },
      close: () => connection.close(),
    };
  };
  const client = createClient({ endpoints: cluster.endpoints, dial, clock, seed: 7, ...options });
  const read = async (): Promise<boolean> => {
    let isAnswered = false;
    void client.read("kv", QUERY, { level: "stale" }).then(
      () => (isAnswered = true),
      () => undefined,
    );
    await clock.pass(100);
    return isAnswered;
  };
  assert.ok(await read());
  isFull = true;
  return { clock, cluster, read };
}

test("a read that any replica may answer does not wait for a connection with too many bytes to send", async () => {
  const { cluster, read } = await startWithFullConnection({});
  assert.ok(await read());
  assert.equal(cluster.dials, 2);
});

test("a client that stays at one node opens no second connection because too many bytes wait to be sent", async () => {
  const { cluster, read } = await startWithFullConnection({ staysAtOneNode: true });
  assert.ok(!(await read()));
  assert.equal(cluster.dials, 1);
});

for (const reportsProgress of [true, false]) {
  const limitMs = reportsProgress ? 4000 : 8000;
  const platform = reportsProgress ? "reports" : "does not report";
  test(`a node that dies during a large call is noticed after ${limitMs} ms if the platform ${platform} which part was sent`, async () => {
    const clock = new TestClock();
    const cluster = new FakeCluster(clock, 1);
    const client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 7 });
    await Promise.all([client.read("kv", QUERY), clock.settle()]);
    cluster.deaf.add(1);
    void client.read("kv", QUERY, { timeoutMs: 0 }).catch(() => undefined);
    cluster.queuedBytes = 10_000;
    for (let second = 0; second < 5; second++) {
      await clock.pass(1000);
      if (reportsProgress) cluster.queuedBytes -= 1000;
    }
    const passedMs = reportsProgress ? 0 : 5000;
    await clock.pass(limitMs - passedMs - 1000);
    assert.equal(cluster.dials, 1);
    await clock.pass(3000);
    assert.ok(cluster.dials > 1);
  });
}
