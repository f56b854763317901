import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { NO_BYTES, scriptedClient, track } from "./scripted-nodes.ts";

const { retryMsMin, retryMsMax } = CLIENT_LIMITS;

async function setUp(limits = {}) {
  const world = scriptedClient({ limits });
  const { clock, client, nodes } = world;
  const node = await world.connect(1);
  const start = (options = {}) => client.watch("kv", (after) => Uint8Array.of(after), options)[Symbol.asyncIterator]();
  /** Sends an event of 9 bytes to the newest watch. */
  const emit = (...revisions) => {
    const { id } = nodes.at(1).last("watch");
    for (const revision of revisions) nodes.at(1).tell({ kind: "event", id, revision, bytes: new Uint8Array(9) });
  };
  /** Returns what the reader's next steps bring: a revision, `end`, an error code, or `pending`. */
  const take = async (watch, count = 1) => {
    const steps = [];
    while (steps.length < count) {
      const step = track(watch.next());
      await clock.settle();
      steps.push(step.error?.code ?? (step.value?.done ? "end" : (step.value?.value.revision ?? "pending")));
    }
    return steps;
  };
  const endAtNode = async () => {
    node.tell({ kind: "watch-ended", id: node.last("watch").id, why: "replaced" });
    await clock.pass(retryMsMax);
  };
  const levelOfSessionRead = () => (track(client.read("kv", NO_BYTES, { level: "session" })), node.last("read").level);
  return { ...world, node, start, emit, take, endAtNode, levelOfSessionRead };
}

test("a reader gets each event once, also if the queue has run empty in between", async () => {
  const { start, emit, take } = await setUp();
  const watch = start();
  emit(1, 2);
  assert.deepEqual(await take(watch, 2), [1, 2]);
  emit(3, 0, 5);
  assert.deepEqual(await take(watch, 4), [3, 3, 5, "pending"]);
  emit(6, 7);
  assert.deepEqual(await take(watch), [7]);
});

test("the window is extended once half of it is consumed, and a restarted watch counts afresh", async () => {
  const { node, start, emit, take, endAtNode } = await setUp({ watchWindowBytes: 40 });
  const extensions = () => node.sent("more").map(({ bytes }) => bytes);
  const watch = start();
  emit(1, 2, 3, 4);
  await take(watch, 3);
  assert.deepEqual(extensions(), [20]);
  await endAtNode();
  assert.deepEqual([node.last("watch").request, node.last("watch").minRevision], [Uint8Array.of(3), 4]);
  emit(4, 5);
  assert.deepEqual([await take(watch), extensions()], [[4], [20]]);
  node.end();
  assert.deepEqual(await take(watch), [5]);
});

test("after an error, the reader first gets the received events; after leaving, it gets none", async () => {
  const { node, start, emit, take } = await setUp();
  const failed = start();
  emit(1);
  node.refuse(node.last("watch"), "COMPACTED");
  await failed.return();
  assert.deepEqual(await take(failed, 3), [1, "COMPACTED", "end"]);
  const left = start();
  emit(2);
  await left.return();
  assert.deepEqual(await take(left), ["end"]);
});

test("a reader that has got its event still gets the error that follows in the same turn", async () => {
  const { node, start, emit, take } = await setUp();
  for (const newestOnly of [false, true]) {
    const watch = start({ newestOnly });
    const first = watch.next();
    emit(1);
    node.refuse(node.last("watch"), "COMPACTED");
    assert.deepEqual([(await first).value.revision, await take(watch, 2)], [1, ["COMPACTED", "end"]]);
  }
});

test("with newestOnly, a waiting reader gets the last event of the turn, and each event extends the window once", async () => {
  const { node, start, emit, take } = await setUp({ watchWindowBytes: 20 });
  const watch = start({ newestOnly: true });
  const first = take(watch);
  emit(1, 2, 3);
  assert.deepEqual([await first, await take(watch), node.sent("more").length], [[3], ["pending"], 3]);
});

test("a watch that has ended leaves no listener and is not started again", async () => {
  const { clock, node, start, take } = await setUp();
  const { signal } = new AbortController();
  await start({ signal }).return();
  const aborted = start({ signal: AbortSignal.abort() });
  await clock.pass(retryMsMax);
  assert.deepEqual([getEventListeners(signal, "abort"), node.sent("watch").length], [[], 1]);
  assert.deepEqual(await take(aborted), ["ABORTED"]);
});

test("a watch fails only after an unbroken series of OVERLOADED that has lasted for the default timeout", async () => {
  for (const [between, expected] of [
    [() => undefined, "OVERLOADED"],
    [({ emit }) => emit(0), 0],
    [({ node }) => node.refuse(node.last("watch"), "TOO_STALE"), "pending"],
    [({ node }) => node.refuse(node.last("watch"), "FROM_THE_FUTURE"), "pending"],
  ]) {
    const world = await setUp({ timeoutMs: 200 });
    const { clock, node, start, take } = world;
    const watch = start();
    node.refuse(node.last("watch"), "OVERLOADED");
    await clock.pass(100);
    between(world);
    await clock.pass(100);
    node.refuse(node.last("watch"), "OVERLOADED");
    const steps = await take(watch, expected === 0 ? 2 : 1);
    assert.deepEqual(steps, expected === 0 ? [0, "pending"] : [expected]);
  }
});

test("a node that answers a watch with a reply loses its connection; one that ends or refuses it does not", async () => {
  const { clock, node, start, endAtNode } = await setUp();
  start();
  await endAtNode();
  node.refuse(node.last("watch"), "TOO_STALE");
  await clock.pass(4 * retryMsMin);
  assert.deepEqual([node.isClosed, node.sent("watch").length], [false, 3]);
  node.reply(node.last("watch"));
  assert.ok(node.isClosed);
});

test("after an event without a revision, session reads are linearizable until one of them or a revision covers it", async () => {
  const { clock, client, node, start, emit, levelOfSessionRead } = await setUp();
  start();
  assert.equal(levelOfSessionRead(), "session");
  emit(0);
  track(client.read("kv", NO_BYTES, { level: "stale" }));
  assert.deepEqual([node.last("read").level, levelOfSessionRead()], ["stale", "linearizable"]);
  emit(0);
  node.reply(node.last("read"));
  await clock.settle();
  assert.equal(levelOfSessionRead(), "linearizable", "the second event came after the read had begun");
  node.reply(node.last("read"));
  await clock.settle();
  assert.equal(levelOfSessionRead(), "session");
  emit(0, 8);
  assert.deepEqual([levelOfSessionRead(), node.last("read").minRevision], ["session", 8]);
});

test("an event without a revision still counts after its watch has ended, or has moved to another replica", async () => {
  for (const moves of [false, true]) {
    const { start, emit, endAtNode, levelOfSessionRead } = await setUp();
    const watch = start();
    emit(0);
    await (moves ? endAtNode() : watch.return());
    if (moves) emit(1);
    assert.equal(levelOfSessionRead(), "linearizable");
  }
});

test("the watches of a served client outlast a denial of all nodes, but not their move to another cluster", async () => {
  for (const [code, expected] of [
    ["DENIED", "pending"],
    ["WRONG_CLUSTER", "WRONG_CLUSTER"],
  ]) {
    const { clock, nodes, node, start, take } = await setUp();
    const running = start();
    node.end();
    const fresh = start();
    await clock.pass(50);
    nodes.at(1).end(code);
    assert.deepEqual([await take(running), await take(fresh)], [[expected], [expected]]);
  }
});
