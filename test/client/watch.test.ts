import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Client, type ClientFrame, createClient, type WatchFrame } from "@quorate/client";
import type { Reply } from "@quorate/machine";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

const words = (text: string): Uint8Array => new TextEncoder().encode(text);
const said = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

type Connection = Parameters<NonNullable<FakeCluster["intercept"]>>[1];

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
  /** Every watch request that reached a replica, with its connection. */
  readonly watches: { readonly frame: WatchFrame; readonly connection: Connection }[];
  readonly others: ClientFrame[];
}

function world(nodes: number, watchWindowBytes = 1000): World {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, nodes);
  const watches: World["watches"] = [];
  const others: ClientFrame[] = [];
  cluster.intercept = (frame, connection) => {
    if (frame.kind === "watch") watches.push({ frame, connection });
    else if (frame.kind === "more" || frame.kind === "cancel") others.push(frame);
    else return false;
    return true;
  };
  const { endpoints, dial } = cluster;
  const client = createClient({ endpoints, dial, clock, seed: 3, limits: { watchWindowBytes } });
  return { clock, cluster, client, watches, others };
}

function event({ cluster, watches }: World, text: string, revision: number, at = watches.length - 1): void {
  const { frame, connection } = watches[at]!;
  cluster.answer(connection, { kind: "event", id: frame.id, revision, bytes: words(text) });
}

/** Consumes the events, and collects them as they arrive. */
function reader(events: AsyncIterable<Reply>): {
  texts: string[];
  revisions: number[];
  error: QuorateError | null;
  over: boolean;
} {
  const seen = { texts: [] as string[], revisions: [] as number[], error: null as QuorateError | null, over: false };
  void (async () => {
    try {
      for await (const { bytes, revision } of events) {
        seen.texts.push(said(bytes));
        seen.revisions.push(revision);
      }
      seen.over = true;
    } catch (error) {
      assert.ok(error instanceof QuorateError, String(error));
      seen.error = error;
    }
  })();
  return seen;
}

const asked = ({ watches }: World): string[] => watches.map(({ frame }) => said(frame.request));
const request = (afterRevision: number): Uint8Array => words(`after ${afterRevision}`);

test("events come in order, and no event opens a session", async () => {
  const w = world(1);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 0);
  event(w, "b", 5);
  await w.clock.settle();
  assert.deepEqual(seen.texts, ["a", "b"]);
  assert.deepEqual(seen.revisions, [0, 5]);
  assert.equal(w.cluster.liveSessions.size, 0);
});

test("a read of level session does not go back behind what a watch has shown", async () => {
  const w = world(1);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 7);
  await w.clock.settle();
  assert.deepEqual(seen.texts, ["a"]);
  const reads: ClientFrame[] = [];
  w.cluster.intercept = (frame) => frame.kind === "read" && reads.push(frame) > 0;
  void w.client.read("kv", words("q"), { level: "session" }).catch(() => undefined);
  await w.clock.settle();
  assert.deepEqual(
    reads.map((frame) => frame.kind === "read" && frame.minRevision),
    [7],
  );
  await w.client.close();
});

test("after a broken connection the watch is asked for again behind the last whole revision that was taken", async () => {
  const w = world(2);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 5);
  event(w, "b", 0);
  await w.clock.settle();
  const node = w.watches[0]!.connection.node;
  w.cluster.stop(node);
  await w.clock.pass(500);
  assert.deepEqual(asked(w), ["after 0", "after 5"]);
  assert.notEqual(w.watches[1]!.connection.node, node);
  event(w, "b", 6);
  await w.clock.settle();
  assert.deepEqual(seen.texts, ["a", "b", "b"]);
});

test("events that were not taken when the connection broke are dropped and asked for again", async () => {
  const w = world(1);
  const events = w.client.watch("kv", request)[Symbol.asyncIterator]();
  const first = events.next();
  await w.clock.settle();
  event(w, "a", 5);
  event(w, "b", 6);
  await w.clock.settle();
  assert.equal(said((await first).value!.bytes), "a");
  w.cluster.cut(1);
  await w.clock.pass(500);
  assert.deepEqual(asked(w), ["after 0", "after 5"]);
  event(w, "b again", 6);
  await w.clock.settle();
  assert.equal(said((await events.next()).value!.bytes), "b again");
});

test("a watch that its replica ended is asked for again, after a pause", async () => {
  const w = world(1);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 5);
  const { frame, connection } = w.watches[0]!;
  w.cluster.answer(connection, { kind: "watch-ended", id: frame.id, why: "a snapshot was installed" });
  await w.clock.settle();
  assert.equal(w.watches.length, 1);
  await w.clock.pass(500);
  assert.deepEqual(asked(w), ["after 0", "after 5"]);
  assert.equal(seen.error, null);
});

test("what was compacted surfaces with its code", async () => {
  const w = world(1);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 5);
  const { frame, connection } = w.watches[0]!;
  w.cluster.refuse(connection, frame.id, { code: "COMPACTED" });
  await w.clock.settle();
  assert.deepEqual(seen.texts, ["a"]);
  assert.equal(seen.error?.code, "COMPACTED");
});

test("a failed watch throws once and is then done, as a generator is, whether or not its reader was waiting", async () => {
  for (const isWaiting of [true, false]) {
    const w = world(1);
    const events = w.client.watch("kv", request)[Symbol.asyncIterator]();
    const first = events.next();
    await w.clock.settle();
    event(w, "a", 5);
    await w.clock.settle();
    await first;
    const { frame, connection } = w.watches[0]!;
    w.cluster.refuse(connection, frame.id, { code: "COMPACTED" });
    if (!isWaiting) await w.clock.settle();
    await Promise.all([assert.rejects(events.next(), { code: "COMPACTED" }), w.clock.settle()]);
    assert.deepEqual(await events.next(), { done: true, value: undefined });
  }
});

test("a replica that cannot serve a watch now is not asked in a loop", async () => {
  const w = world(1);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  for (let refusals = 0; refusals < 5; refusals++) {
    const { frame, connection } = w.watches.at(-1)!;
    w.cluster.refuse(connection, frame.id, { code: "NOT_FORMED" });
    await w.clock.settle();
    assert.equal(w.watches.length, refusals + 1);
    await w.clock.pass(600);
    assert.equal(w.watches.length, refusals + 2);
  }
  assert.equal(seen.error, null);
});

test("the replica is given more room only as the reader takes what came", async () => {
  const w = world(1, 10);
  const events = w.client.watch("kv", request)[Symbol.asyncIterator]();
  const first = events.next();
  await w.clock.settle();
  for (const text of ["aa", "bb", "cc"]) event(w, text, 0);
  await w.clock.settle();
  await first;
  assert.deepEqual(w.others, []);
  await events.next();
  await w.clock.settle();
  assert.deepEqual(w.others, [{ kind: "more", id: w.watches[0]!.frame.id, bytes: 6 }]);
});

test("leaving the loop, a signal, a deadline and close each end a watch and tell the replica", async () => {
  const w = world(1);
  const left = w.client.watch("kv", request)[Symbol.asyncIterator]();
  void left.next();
  const controller = new AbortController();
  const aborted = reader(w.client.watch("kv", request, { signal: controller.signal }));
  const timed = reader(w.client.watch("kv", request, { timeoutMs: 300 }));
  const open = reader(w.client.watch("kv", request));
  await w.clock.settle();
  assert.equal(w.watches.length, 4);
  await left.return!();
  controller.abort();
  await w.clock.pass(300);
  assert.equal(aborted.error?.code, "ABORTED");
  assert.equal(timed.error?.code, "DEADLINE");
  assert.equal(w.others.filter(({ kind }) => kind === "cancel").length, 3);
  assert.equal(open.over, false);
  await Promise.all([w.client.close(), w.clock.settle()]);
  assert.equal(open.over, true);
  assert.equal(w.clock.timers, 0);
});

test("a watch that a full replica refuses is served by another one", async () => {
  const w = world(3);
  const seen = reader(w.client.watch("kv", request));
  await w.clock.settle();
  const { frame, connection } = w.watches[0]!;
  w.cluster.refuse(connection, frame.id, { code: "OVERLOADED" });
  await w.clock.pass(100);
  assert.equal(w.watches.length, 2);
  assert.notEqual(w.watches[1]!.connection.node, connection.node);
  event(w, "a", 5);
  await w.clock.settle();
  assert.deepEqual(seen.texts, ["a"]);
});

test("a watch that is refused by every replica for ten seconds, because they are full, ends with their reason", async () => {
  const w = world(2);
  w.cluster.intercept = (frame, connection) => {
    if (frame.kind === "watch")
      w.cluster.refuse(connection, frame.id, { code: "OVERLOADED", message: "too many watches" });
    return frame.kind === "watch";
  };
  const seen = reader(w.client.watch("kv", request));
  await w.clock.pass(9000);
  assert.deepEqual([seen.error], [null]);
  await w.clock.pass(2000);
  assert.equal(seen.error?.code, "OVERLOADED");
  assert.match(seen.error.message, /too many watches/);
});

test("a client whose watch has no events for a while keeps its one connection", async () => {
  const w = world(3);
  reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 1);
  await w.clock.pass(60_000);
  assert.equal(w.cluster.dials, 1);
});

test("beside a watch without events, a reply that takes 200 ms does not count as silence", async () => {
  const w = world(3);
  reader(w.client.watch("kv", request));
  await w.clock.settle();
  event(w, "a", 1);
  w.cluster.intercept = (frame, connection) => {
    if (frame.kind !== "read") return false;
    const reply = { kind: "reply", id: frame.id, revision: 1, logTimeMs: 0, bytes: frame.query } as const;
    w.clock.after(200, () => w.cluster.answer(connection, reply));
    return true;
  };
  // The pings of the idle connection follow each other at other intervals than these reads.
  for (let count = 0; count < 50; count++) await Promise.all([w.client.read("kv", words("q")), w.clock.pass(1_730)]);
  assert.equal(w.cluster.dials, 1);
});

test("if a replica answers one of two requests and then falls silent, the client soon connects to another one", async () => {
  const w = world(3);
  let requests = 0;
  w.cluster.intercept = (frame, connection) => {
    if (frame.kind === "ping") return true;
    if (frame.kind !== "read") return false;
    requests += 1;
    const reply = { kind: "reply", id: frame.id, revision: 1, logTimeMs: 0, bytes: frame.query } as const;
    if (requests === 1) w.clock.after(10, () => w.cluster.answer(connection, reply));
    return true;
  };
  const reads = Promise.allSettled([w.client.read("kv", words("a")), w.client.read("kv", words("b"))]);
  await w.clock.pass(300);
  assert.equal(requests, 2);
  assert.equal(w.cluster.dials, 2);
  await Promise.all([w.client.close(), reads]);
});

test("with newestOnly, a reader skips replaced events, and the replica may go on sending meanwhile", async () => {
  const w = world(1, 8);
  const events = w.client.watch("room", request, { newestOnly: true })[Symbol.asyncIterator]();
  const first = events.next();
  await w.clock.settle();
  event(w, "one", 1);
  await w.clock.settle();
  assert.equal(said((await first).value!.bytes), "one");
  for (const [index, text] of ["two", "six", "ten"].entries()) event(w, text, index + 2);
  await w.clock.settle();
  assert.equal(w.others.filter(({ kind }) => kind === "more").length, 4);
  const { bytes, revision } = (await events.next()).value!;
  assert.deepEqual([said(bytes), revision], ["ten", 4]);
});
