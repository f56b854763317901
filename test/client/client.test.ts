import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Client, type ClientOptions, createClient } from "@quorate/client";
import { localLeaseMs, type Reply, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

const words = (text: string): Uint8Array => new TextEncoder().encode(text);
const said = (reply: Reply | undefined): string => new TextDecoder().decode(reply?.bytes);

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
}

function world(nodes = 3, options: Partial<ClientOptions> = {}): World {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, nodes);
  const client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 7, ...options });
  return { clock, cluster, client };
}

/** Returns an object that receives the promise's value or error once it settles. */
function outcomeOf<T>(promise: Promise<T>): { value?: T; error?: QuorateError } {
  const seen: { value?: T; error?: QuorateError } = {};
  promise.then(
    (value) => (seen.value = value),
    (error: unknown) => {
      assert.ok(error instanceof QuorateError, String(error));
      seen.error = error;
    },
  );
  return seen;
}

test("a client connects to nobody before it is asked for something", async () => {
  const { clock, cluster } = world();
  await clock.pass(60_000);
  assert.equal(cluster.dials, 0);
  assert.equal(clock.timers, 0);
});

test("a read at a node that no replica knows is refused as soon as one has said which there are", async () => {
  const { clock, client } = world();
  const read = outcomeOf(client.read("kv", words("q"), { level: "stale", at: 9 }));
  await clock.pass(1_000);
  assert.equal(read.error?.code, "NO_REPLICA");
  assert.match(read.error?.message ?? "", /node 9, but the cluster only has nodes 1, 2, 3\.$/);
});

test("a call opens a session and is applied once", async () => {
  const { clock, cluster, client } = world();
  const reply = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  assert.equal(said(reply.value), "done a");
  assert.deepEqual(cluster.applied, ["a"]);
  assert.equal(cluster.liveSessions.size, 1);
});

test("a thousand calls of one turn are all sent at once, each under its own number", async () => {
  const { clock, cluster, client } = world();
  await Promise.all([client.session(), clock.settle()]);
  const replies = Array.from({ length: 1000 }, (_none, index) => client.call("kv", words(String(index))));
  await clock.settle();
  await Promise.all(replies);
  assert.equal(new Set(cluster.calls().map(({ number }) => number)).size, 1000);
  assert.equal(cluster.applied.length, 1000);
});

test("a command or query that no frame can carry is TOO_LARGE at once, and nothing is sent", async () => {
  const { clock, cluster, client } = world(1, { limits: { requestBytesMax: 3 } });
  const call = outcomeOf(client.call("kv", words("four")));
  const read = outcomeOf(client.read("kv", words("four")));
  await clock.settle();
  for (const { error } of [call, read]) {
    assert.equal(error?.code, "TOO_LARGE");
    assert.equal(error.outcome, "not-applied");
  }
  assert.equal(cluster.dials, 0);
});

test("more calls than the log keeps results for wait in the client until numbers are released", async () => {
  const { clock, cluster, client } = world(1, { limits: { windowMax: 10 } });
  await Promise.all([client.session(), clock.settle()]);
  cluster.deaf.add(1);
  const replies = Array.from({ length: 25 }, (_none, index) => client.call("kv", words(String(index))));
  await clock.settle();
  assert.equal(cluster.calls().length, 10);
  cluster.deaf.clear();
  cluster.cut(1);
  await clock.pass(1000);
  await Promise.all(replies);
  assert.deepEqual(cluster.applied.length, 25);
  const numbers = cluster.calls();
  for (const { number, releasedTo } of numbers) assert.ok(number - releasedTo <= 10, `${number} with ${releasedTo}`);
});

test("the hint of a replica that does not lead is followed at once", async () => {
  const { clock, cluster, client } = world();
  cluster.leader = 3;
  const reply = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  assert.equal(said(reply.value), "done a");
  assert.equal(clock.nowMs(), 0);
});

test("replicas that name each other as leader are left for the others, and the one that leads is found", async () => {
  const { clock, cluster, client } = world(5);
  cluster.leader = 4;
  cluster.intercept = ({ kind, id }, connection) => {
    const { node } = connection;
    if (kind !== "read" || node === cluster.leader) return false;
    // Nodes 1 and 2 were removed one after the other, and each names the other as leader. Nodes 3
    // and 5 know no leader.
    cluster.refuse(connection, id, { code: "NO_LEADER", leader: node <= 2 ? 3 - node : 0 });
    return true;
  };
  const reply = outcomeOf(client.read("kv", words("a")));
  await clock.pass(1000);
  assert.equal(said(reply.value), "a");
});

test("a replica that knows no leader and another that never answers do not keep a client from the third", async () => {
  for (const silent of [1, 2, 3]) {
    for (const leader of [1, 2, 3]) {
      const clock = new TestClock();
      const cluster = new FakeCluster(clock, 3);
      const dial: typeof cluster.dial = (endpoint, events) =>
        endpoint === `fake://${silent}`
          ? { send: () => undefined, queuedBytes: 0, close: () => undefined }
          : cluster.dial(endpoint, events);
      const client = createClient({ endpoints: cluster.endpoints, dial, clock, seed: 10 * silent + leader });
      cluster.leader = leader;
      cluster.intercept = ({ kind, id }, connection) => {
        if (kind !== "read" || connection.node === leader) return false;
        cluster.refuse(connection, id, { code: "NO_LEADER", leader: 0 });
        return true;
      };
      const reply = outcomeOf(client.read("kv", words("a")));
      await clock.pass(3000);
      assert.equal(said(reply.value), silent === leader ? "" : "a", `${silent} is silent, ${leader} leads`);
    }
  }
});

test("a client that is given one address reaches the leader when that node and the next leader have died", async () => {
  const { clock, cluster, client } = world(5, { endpoints: ["fake://1"] });
  for (const [count, leader] of [2, 4, 5].entries()) {
    cluster.leader = leader;
    const reply = outcomeOf(client.call("kv", words(String(count))));
    await clock.pass(2000);
    assert.equal(said(reply.value), `done ${count}`);
    cluster.stop(count === 0 ? 1 : leader);
  }
});

test("a lost quorum is named: who answers, who does not, and that no leader is known", async () => {
  for (const isFresh of [true, false]) {
    const { clock, cluster, client } = world();
    if (!isFresh) await Promise.all([client.session(), clock.settle()]);
    cluster.leader = 0;
    cluster.stop(1);
    cluster.stop(3);
    const call = outcomeOf(client.call("kv", words("a")));
    await clock.pass(10_000);
    // With an existing session, a copy of the call went to a node that had just died, so its
    // outcome is unknown.
    assert.equal(call.error?.code, isFresh ? "NO_LEADER" : "DEADLINE");
    assert.equal(call.error.outcome, isFresh ? "not-applied" : "unknown");
    assert.match(call.error.message, /No leader is known/);
    assert.match(
      call.error.message,
      /node 1 at fake:\/\/1: connection refused; node 2 at fake:\/\/2: knows no leader;/,
    );
    assert.deepEqual(call.error.detail, { answering: "2", silent: "1,3" });
  }
});

test("a call that a new leader holds until its deadline does not blame the election before", async () => {
  for (const [electionMs, code] of [
    [500, "DEADLINE"],
    [Infinity, "NO_LEADER"],
  ]) {
    const { clock, cluster, client } = world(1);
    cluster.leaders = [{ group: 1, node: 1 }];
    cluster.intercept = ({ kind, id }, connection) => {
      if (kind === "call" && clock.nowMs() < electionMs)
        cluster.refuse(connection, id, { code: "NO_LEADER", leader: 0 });
      return kind === "call";
    };
    const call = outcomeOf(client.call("kv", words("a")));
    await clock.pass(10_000);
    assert.deepEqual([call.error?.code, call.error.outcome], [code, "not-applied"]);
    assert.equal(/no leader/iu.test(call.error.message), code === "NO_LEADER", call.error.message);
  }
});

test("many that never answer, and are dialled for as long as it takes to try them all, do not keep a client from the one that leads", async () => {
  const DIAL_MS = 1000;
  for (let seed = 0; seed < 12; seed++) {
    const clock = new TestClock();
    const cluster = new FakeCluster(clock, 7);
    const isDark = (endpoint: string): boolean => ["1", "2", "6", "7"].some((node) => endpoint === `fake://${node}`);
    const dial: typeof cluster.dial = (endpoint, events) => {
      if (!isDark(endpoint)) return cluster.dial(endpoint, events);
      clock.after(DIAL_MS, () => events.closed({ code: "", why: "no answer" }));
      return { send: () => undefined, queuedBytes: 0, close: () => undefined };
    };
    const client = createClient({ endpoints: cluster.endpoints, dial, clock, seed });
    cluster.leader = 3;
    cluster.intercept = ({ kind, id }, connection) => {
      if (kind !== "read" || connection.node === 3) return false;
      cluster.refuse(connection, id, { code: "NO_LEADER", leader: 0 });
      return true;
    };
    const reply = outcomeOf(client.read("kv", words("a")));
    await clock.pass(3000);
    assert.equal(said(reply.value), "a", `seed ${seed}`);
  }
});

test("a lost reply is asked for again under the same number, elsewhere, and nothing is applied twice", async () => {
  const { clock, cluster, client } = world();
  await Promise.all([client.session(), clock.settle()]);
  cluster.losesReplies = true;
  const reply = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  assert.equal(reply.value, undefined);
  cluster.losesReplies = false;
  cluster.leader = 2;
  cluster.stop(1);
  await clock.pass(1000);
  assert.equal(said(reply.value), "done a");
  assert.deepEqual(cluster.applied, ["a"]);
  assert.equal(new Set(cluster.calls().map(({ session, number }) => `${session}/${number}`)).size, 1);
});

test("a replica that falls silent is noticed by pings, and its calls go elsewhere", async () => {
  const { clock, cluster, client } = world();
  await Promise.all([client.session(), clock.settle()]);
  cluster.deaf.add(1);
  cluster.leader = 2;
  const reply = outcomeOf(client.call("kv", words("a")));
  await clock.pass(3000);
  assert.equal(reply.value, undefined);
  await clock.pass(3000);
  assert.equal(said(reply.value), "done a");
  assert.ok(client.endpoints().some(({ endpoint, why }) => endpoint === "fake://1" && why.includes("silent")));
});

test("while a connection has too many bytes to send, further calls wait in the client, and fail as not applied", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.queuedBytes = 4 << 20;
  const late = outcomeOf(client.call("kv", words("late"), { timeoutMs: 1_000 }));
  const patient = outcomeOf(client.call("kv", words("patient")));
  await clock.pass(2_000);
  assert.deepEqual([cluster.applied, late.error?.outcome], [[], "not-applied"]);
  cluster.queuedBytes = 0;
  await clock.pass(100);
  assert.equal(said(patient.value), "done patient");
  assert.deepEqual(cluster.applied, ["patient"]);
});

test("a replica that is still receiving a large request is not silent", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.deaf.add(1);
  void outcomeOf(client.call("kv", words("a"), { timeoutMs: 0 }));
  for (cluster.queuedBytes = 20_000; cluster.queuedBytes > 0; cluster.queuedBytes -= 1_000) await clock.pass(1_000);
  assert.equal(cluster.dials, 1);
  await clock.pass(10_000);
  assert.ok(cluster.dials > 1, "once all is sent, the replica must answer");
});

test("calls that give up early do not keep a client on a connection to a dead machine", async () => {
  const { clock, cluster, client } = world();
  cluster.leader = 1;
  // A client without a session sends nothing else over the connection.
  await Promise.all([client.read("kv", words("q")), clock.pass(1_000)]);
  cluster.deaf.add(1);
  cluster.leader = 2;
  let answered = 0;
  for (let call = 0; call < 5; call++) {
    const read = outcomeOf(client.read("kv", words("q"), { timeoutMs: 2_000 }));
    await clock.pass(2_500);
    if (read.value !== undefined) answered += 1;
  }
  assert.ok(answered >= 2, `${answered} of 5 reads were answered`);
});

test("a process that is too busy to take an answer does not dial one node after the other", async () => {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 3);
  const dial: typeof cluster.dial = (endpoint, events) =>
    cluster.dial(endpoint, { ...events, opened: (hello) => void clock.after(100, () => events.opened(hello)) });
  const client = createClient({ endpoints: cluster.endpoints, dial, clock, seed: 1 });
  const call = outcomeOf(client.read("kv", words("a")));
  for (let pause = 0; pause < 3; pause++) {
    clock.freeze(2000);
    await clock.pass(50);
  }
  await clock.pass(100);
  assert.equal(said(call.value), "a");
  assert.equal(cluster.dials, 1);
});

test("connections that are not used any more are closed, but for the one to the leader", async () => {
  const { clock, cluster, client } = world();
  for (const leader of [1, 2, 3]) {
    cluster.leader = leader;
    await Promise.all([client.call("kv", words("a")), clock.settle()]);
  }
  const open = (): number[] => client.endpoints().flatMap(({ state, node }) => (state === "open" ? [node] : []));
  assert.deepEqual(open(), [1, 2, 3]);
  await clock.pass(40_000);
  assert.deepEqual(open(), [3]);
});

test("an unused connection outlasts the pause between two attempts, however low its limit is", async () => {
  const { clock, cluster, client } = world(2, { limits: { unusedMs: 1, retryMsMax: 10_000 } });
  for (const leader of [1, 2]) {
    cluster.leader = leader;
    await Promise.all([client.call("kv", words("a")), clock.settle()]);
  }
  const countOpen = (): number => client.endpoints().filter(({ state }) => state === "open").length;
  await clock.pass(10_000);
  assert.equal(countOpen(), 2);
  await clock.pass(30_000);
  assert.equal(countOpen(), 1);
});

test("a healthy connection survives a pause of its client", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  await clock.pass(2500);
  for (let pause = 0; pause < 5; pause++) {
    clock.freeze(20_000);
    await clock.pass(1500);
  }
  assert.equal(cluster.dials, 1);
});

test("a session read that a lagging replica refuses is answered by another one", async () => {
  const { clock, cluster, client } = world();
  const asked: number[] = [];
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "read") return false;
    asked.push(connection.node);
    if (asked.length === 1) cluster.refuse(connection, frame.id, { code: "TOO_STALE" });
    return asked.length === 1;
  };
  const read = outcomeOf(client.read("kv", words("q"), { level: "session" }));
  await clock.pass(100);
  assert.equal(said(read.value), "q");
  assert.equal(new Set(asked).size, 2);
});

test("a session read finds a replica that has caught up, though two that lag for good are connected", async () => {
  const { clock, cluster, client } = world(5);
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "read" || connection.node < 4) return false;
    cluster.refuse(connection, frame.id, { code: "TOO_STALE" });
    return true;
  };
  for (const node of [1, 2, 3]) cluster.stop(node);
  const read = outcomeOf(client.read("kv", words("q"), { level: "session", timeoutMs: 60_000 }));
  const lagging = (): boolean => client.endpoints().filter(({ state }) => state === "open").length === 2;
  while (!lagging()) await clock.pass(10);
  cluster.down.clear();
  await clock.pass(5_000);
  assert.equal(said(read.value), "q");
});

test("a session read returns to a replica that has refused before, though two others lag for good", async () => {
  for (const recovering of [1, 2, 3]) {
    const { clock, cluster, client } = world();
    const refusing = new Set<number>();
    let hasRecovered = false;
    cluster.intercept = (frame, connection) => {
      if (frame.kind !== "read" || (hasRecovered && connection.node === recovering)) return false;
      refusing.add(connection.node);
      // A replica waits for the missing entries before it refuses. This takes longer than the client
      // avoids the replica that refused before.
      clock.after(1000, () => cluster.refuse(connection, frame.id, { code: "TOO_STALE" }));
      return true;
    };
    const read = outcomeOf(client.read("kv", words("q"), { level: "session", timeoutMs: 60_000 }));
    await clock.pass(10_000);
    assert.equal(refusing.size, 3);
    hasRecovered = true;
    await clock.pass(5_000);
    assert.equal(said(read.value), "q", `node ${recovering} was not asked again`);
  }
});

test("reads that are given up before a lagging replica refuses them go to another replica next", async () => {
  for (const giveUp of ["timeout", "signal"]) {
    const { clock, cluster, client } = world();
    let lagging = 0;
    cluster.intercept = (frame, connection) => {
      if (frame.kind !== "read") return false;
      if (lagging === 0) lagging = connection.node;
      if (connection.node !== lagging) return false;
      clock.after(1000, () => cluster.refuse(connection, frame.id, { code: "TOO_STALE" }));
      return true;
    };
    let answered = 0;
    for (let count = 0; count < 10; count++) {
      const abort = new AbortController();
      const limit = giveUp === "timeout" ? { timeoutMs: 300 } : { signal: abort.signal };
      const read = outcomeOf(client.read("kv", words("q"), { level: "session", ...limit }));
      await clock.pass(300);
      abort.abort();
      await clock.pass(10);
      if (read.value !== undefined) answered += 1;
    }
    assert.ok(answered >= 8, `${answered} of 10 reads were answered (${giveUp})`);
  }
});

test("the message of an error has one full stop at the end of each sentence", async () => {
  const { clock, cluster, client } = world();
  await Promise.all([client.session(), clock.settle()]);
  for (const settled of [true, false]) {
    cluster.intercept = (frame, connection) => {
      if (frame.kind !== "call" && frame.kind !== "read") return false;
      const message = "The machine does not know this. To do: update it.";
      cluster.refuse(connection, frame.id, { code: "BAD_COMMAND", settled, message });
      return true;
    };
    const outcomes = [client.call("kv", words("a")), client.read("kv", words("q"))].map(outcomeOf);
    await clock.settle();
    for (const { error } of outcomes) assert.match(error?.message ?? "", /[^.]\.$/);
  }
});

test("a call that was sent and not answered in time is unknown, and the log is asked in the background until its number is free", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.losesReplies = true;
  const lost = outcomeOf(client.call("kv", words("a"), { timeoutMs: 500 }));
  await clock.pass(499);
  assert.deepEqual(lost, {});
  await clock.pass(1);
  assert.equal(lost.error?.code, "DEADLINE");
  assert.equal(lost.error.outcome, "unknown");
  const request = lost.error.request;
  assert.ok(request !== null);
  cluster.losesReplies = false;
  cluster.cut(1);
  await clock.pass(1000);
  const settled = await client.settle(request);
  assert.equal(settled.outcome, "applied");
  assert.equal(settled.outcome === "applied" && said(settled.reply), "done a");
  // Once the unknown number is settled, it no longer prevents the release of later numbers.
  const next = outcomeOf(client.call("kv", words("b")));
  await clock.settle();
  assert.equal(said(next.value), "done b");
  assert.ok(Math.max(...cluster.releases) >= request.number);
});

test("a call that never reached the log is settled as not applied, and can never be applied afterwards", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.intercept = (frame) => frame.kind === "call" && frame.machine === "kv";
  const lost = outcomeOf(client.call("kv", words("a"), { timeoutMs: 500 }));
  await clock.pass(500);
  assert.equal(lost.error?.outcome, "unknown");
  const [frame] = cluster.calls();
  assert.ok(frame !== undefined && lost.error.request !== null);
  assert.deepEqual(await client.settle(lost.error.request), { outcome: "not-applied" });
  assert.deepEqual(cluster.applied, []);
});

test("an aborted call is unknown if it was sent, and not applied if it was not", async () => {
  const { clock, cluster, client } = world(1);
  const early = new AbortController();
  const unsent = outcomeOf(client.call("kv", words("a"), { signal: early.signal }));
  early.abort();
  await clock.settle();
  assert.equal(unsent.error?.code, "ABORTED");
  assert.equal(unsent.error.outcome, "not-applied");
  assert.deepEqual(cluster.applied, []);
  await Promise.all([client.session(), clock.settle()]);
  cluster.losesReplies = true;
  const late = new AbortController();
  const sent = outcomeOf(client.call("kv", words("b"), { signal: late.signal }));
  await clock.pass(100);
  late.abort();
  await clock.settle();
  assert.equal(sent.error?.code, "ABORTED");
  assert.equal(sent.error.outcome, "unknown");
  const aborted = outcomeOf(client.call("kv", words("c"), { signal: AbortSignal.abort() }));
  await clock.settle();
  assert.equal(aborted.error?.outcome, "not-applied");
});

test("one signal for hundreds of calls, reads and watches has one listener, and ends them all", async () => {
  const { clock, cluster, client } = world(1);
  cluster.down.add(1);
  const controller = new AbortController();
  const { signal } = controller;
  const calls = Array.from({ length: 100 }, () => [
    outcomeOf(client.call("kv", words("a"), { signal })),
    outcomeOf(client.read("kv", words("a"), { signal })),
    outcomeOf(client.session({ signal })),
    outcomeOf(
      client
        .watch("kv", () => words("all"), { signal })
        [Symbol.asyncIterator]()
        .next(),
    ),
  ]).flat();
  await clock.settle();
  assert.equal(getEventListeners(signal, "abort").length, 1);
  controller.abort();
  await clock.settle();
  for (const { error } of calls) assert.equal(error?.code, "ABORTED");
});

test("a call refused as the only copy ever sent is not applied, under the code of the refusal", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.leader = 9;
  const refused = outcomeOf(client.call("kv", words("a"), { timeoutMs: 2000 }));
  await clock.pass(2000);
  assert.equal(refused.error?.code, "NO_LEADER");
  assert.equal(refused.error.outcome, "not-applied");
  assert.deepEqual(cluster.applied, []);
});

test("a refusal after a copy whose fate is not known is never called not applied without the log's word", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.losesReplies = true;
  const reply = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  cluster.losesReplies = false;
  let refusals = 0;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || frame.machine !== "kv") return false;
    refusals += 1;
    cluster.refuse(connection, frame.id, { code: "TOO_LARGE" });
    return true;
  };
  cluster.cut(1);
  await clock.pass(100);
  assert.equal(refusals, 1);
  assert.equal(said(reply.value), "done a");
});

test("an outcome that a replica cannot tell is asked for again with the same number", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  let first = true;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || !first || frame.machine !== "kv") return false;
    first = false;
    cluster.refuse(connection, frame.id, { code: "NO_LEADER", outcome: "unknown" });
    return true;
  };
  const reply = outcomeOf(client.call("kv", words("a")));
  await clock.pass(100);
  assert.equal(said(reply.value), "done a");
  assert.equal(new Set(cluster.calls().map(({ number }) => number)).size, 1);
  assert.equal(cluster.calls().length, 2);
});

test("once a replica could not tell, refusals by others do not make a call not applied", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  let first = true;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || frame.machine !== "kv") return false;
    cluster.refuse(connection, frame.id, { code: "NO_LEADER", outcome: first ? "unknown" : "not-applied" });
    first = false;
    return true;
  };
  const call = outcomeOf(client.call("kv", words("a"), { timeoutMs: 1000 }));
  await clock.pass(1000);
  assert.ok(cluster.calls().length > 1);
  assert.equal(call.error?.code, "DEADLINE");
  assert.equal(call.error.outcome, "unknown");
});

test("a number whose outcome is unknown is not released before the log has settled it", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.intercept = (frame) => frame.kind === "call" && frame.number <= 2;
  const lost = outcomeOf(client.call("kv", words("a"), { timeoutMs: 100 }));
  await clock.pass(100);
  assert.equal(lost.error?.request?.number, 1);
  await Promise.all([client.call("kv", words("b")), clock.settle()]);
  await Promise.all([client.call("kv", words("c")), clock.settle()]);
  // Number 2 is the client's request to settle number 1. It gets no reply either, so nothing may be
  // released.
  for (const { releasedTo } of cluster.calls()) assert.equal(releasedTo, 0);
});

test("a call whose only copy comes after the end of its session is applied once, in a new session, and holders are told first", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const first = await lease;
  let appliedWhenTold = -1;
  first.ended.addEventListener("abort", () => (appliedWhenTold = cluster.applied.length));
  cluster.liveSessions.clear();
  const call = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  assert.equal(said(call.value), "done a");
  assert.deepEqual(cluster.applied, ["a"]);
  assert.equal(appliedWhenTold, 0);
  assert.ok(first.remainingMs() <= 0);
  assert.notEqual((await client.session()).id, first.id);
});

test("a call stays unknown if a copy of it was lost before its session ended", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.losesReplies = true;
  const lost = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  assert.deepEqual(cluster.applied, ["a"]);
  cluster.losesReplies = false;
  cluster.liveSessions.clear();
  cluster.cut(1);
  await clock.pass(1000);
  assert.equal(lost.error?.code, "SESSION_ENDED");
  assert.equal(lost.error.outcome, "unknown");
  assert.deepEqual(cluster.applied, ["a"]);
  assert.ok(lost.error.request !== null);
  assert.deepEqual(await client.settle(lost.error.request), { outcome: "forgotten" });
});

for (const connection of ["works", "is broken", "is dead, and nobody says so"]) {
  test(`the first call after a pause longer than the session succeeds: the connection ${connection}`, async () => {
    const { clock, cluster, client } = world(1);
    await Promise.all([client.session(), clock.settle()]);
    // The process is frozen: none of its timers run, and meanwhile the log expires its session.
    clock.freeze(60_000);
    cluster.liveSessions.clear();
    if (connection === "is broken") cluster.cut(1);
    if (connection === "is dead, and nobody says so") cluster.forget(1);
    const call = outcomeOf(client.call("kv", words("a")));
    await clock.pass(5000);
    assert.equal(said(call.value), "done a");
    assert.deepEqual(cluster.applied, ["a"]);
  });
}

test("while the log may have ended the session, new calls wait until it has said whether it lives", async () => {
  const { clock, cluster, client } = world(1);
  const [{ id }] = await Promise.all([client.session(), clock.settle()]);
  clock.freeze(60_000);
  cluster.frames.length = 0;
  const call = outcomeOf(client.call("kv", words("a")));
  await clock.pass(100);
  assert.equal(said(call.value), "done a");
  const sent = cluster.frames.flatMap(({ frame }) =>
    frame.kind === "call" ? [`${frame.machine} ${frame.session}`] : [],
  );
  assert.deepEqual(sent, [`${SESSION_MACHINE} ${id}`, `kv ${id}`]);
});

test("the local lease of a session counts from the first copy of the renewal that was confirmed", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const session = await lease;
  assert.equal(session.remainingMs(), localLeaseMs(10_000));
  let renewedAtMs = -1;
  session.onRenewed(() => (renewedAtMs = clock.nowMs()));
  const renewals: number[] = [];
  let lose = true;
  cluster.intercept = (frame) => {
    if (frame.kind !== "call" || frame.machine !== SESSION_MACHINE) return false;
    if (sessionCommands.decode(frame.command).kind !== "renew") return false;
    renewals.push(clock.nowMs());
    return lose;
  };
  await clock.pass(3500);
  const [firstSentMs] = renewals;
  assert.ok(firstSentMs !== undefined && Math.abs(firstSentMs - 10_000 / 3) <= 2, String(firstSentMs));
  assert.equal(renewedAtMs, -1);
  lose = false;
  cluster.cut(1);
  await clock.pass(200);
  assert.ok(renewedAtMs >= 3500);
  assert.equal(renewals.length, 2);
  assert.equal(session.remainingMs(), localLeaseMs(10_000) - (clock.nowMs() - firstSentMs));
});

test("sleep of the machine shortens the local lease by as much, and a renewal is sent at once", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const session = await lease;
  await clock.pass(2000);
  cluster.frames.length = 0;
  clock.sleep(5000);
  assert.equal(session.remainingMs(), localLeaseMs(10_000) - 7000);
  await clock.settle();
  assert.equal(cluster.frames.length, 1);
  assert.equal(session.remainingMs(), localLeaseMs(10_000));
});

test("a renewal that was sent before the machine slept is believed for less by the sleep", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const session = await lease;
  const renewals: number[] = [];
  // Only the first renewal ever gets a reply.
  cluster.intercept = (frame) => {
    if (frame.kind !== "call" || frame.machine !== SESSION_MACHINE) return false;
    if (renewals.length === 0) renewals.push(frame.number, clock.nowMs());
    return cluster.losesReplies || frame.number !== renewals[0];
  };
  cluster.losesReplies = true;
  await clock.pass(3400);
  const sentMs = renewals[1]!;
  clock.sleep(5000);
  cluster.losesReplies = false;
  cluster.cut(1);
  await clock.pass(200);
  assert.equal(session.remainingMs(), localLeaseMs(10_000) - 5000 - (clock.nowMs() - sentMs));
});

test("a wall clock that is set ahead by more than the lifetime suspends the local lease until the log has renewed the session", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const session = await lease;
  clock.step(20_000);
  assert.ok(session.remainingMs() <= 0);
  assert.equal(session.endsInMs(), localLeaseMs(10_000), "nothing but the wall clock says that time has passed");
  await clock.settle();
  assert.equal(session.remainingMs(), localLeaseMs(10_000));
  assert.ok(!session.ended.aborted);
  assert.equal(cluster.liveSessions.size, 1);
});

test("a wall clock that is set back, or ahead by little, sends nothing", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const session = await lease;
  cluster.frames.length = 0;
  for (const ms of [-20_000, 300, -3_600_000, 25]) {
    clock.step(ms);
    assert.ok(session.remainingMs() > 9000, String(session.remainingMs()));
    await clock.settle();
  }
  assert.deepEqual(cluster.frames, []);
});

test("no replica: the error names every endpoint and why it was of no use", async () => {
  const { clock, cluster, client } = world();
  for (const node of [1, 2, 3]) cluster.down.add(node);
  const call = outcomeOf(client.call("kv", words("a"), { timeoutMs: 3000 }));
  await clock.pass(3000);
  assert.equal(call.error?.code, "NO_REPLICA");
  assert.equal(call.error.outcome, "not-applied");
  for (const node of [1, 2, 3]) assert.match(call.error.message, new RegExp(`fake://${node}: connection refused`));
});

test("attempts to reach replicas that are down become rarer, and end in success when one is up", async () => {
  const { clock, cluster, client } = world();
  for (const node of [1, 2, 3]) cluster.down.add(node);
  const call = outcomeOf(client.call("kv", words("a"), { timeoutMs: 0 }));
  await clock.pass(60_000);
  const attempts = cluster.dials;
  assert.ok(attempts > 30 && attempts < 200, String(attempts));
  cluster.down.clear();
  await clock.pass(2500);
  assert.equal(said(call.value), "done a");
});

test("a wrong cluster or credential is told at once, not after the deadline", async () => {
  const clock = new TestClock();
  const client = createClient({
    endpoints: ["fake://1"],
    clock,
    seed: 1,
    dial: (_endpoint, events) => {
      clock.endOfTurn(() => events.closed({ code: "WRONG_CLUSTER", why: 'it is cluster "b", not "a"' }));
      return { send: () => undefined, queuedBytes: 0, close: () => undefined };
    },
  });
  const call = outcomeOf(client.call("kv", words("a")));
  const session = outcomeOf(client.session());
  await clock.settle();
  assert.equal(call.error?.code, "WRONG_CLUSTER");
  assert.match(call.error.message, /it is cluster "b"/);
  assert.equal(session.error?.code, "WRONG_CLUSTER");
});

test("an overloaded replica is given time, and the call goes through", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  let refusals = 3;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || refusals === 0) return false;
    refusals -= 1;
    cluster.refuse(connection, frame.id, { code: "OVERLOADED" });
    return true;
  };
  const call = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  assert.equal(call.value, undefined);
  await clock.pass(1000);
  assert.equal(said(call.value), "done a");
});

test("a follower that is full does not keep calls from the leader that it names", async () => {
  const { clock, cluster, client } = world(2);
  await Promise.all([client.session(), clock.settle()]);
  const before = cluster.leader;
  cluster.leader = 3 - before;
  // The follower refuses every first call because it is full, and every second one because it does
  // not lead.
  let taken = 0;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || connection.node !== before) return false;
    taken += 1;
    if (taken % 2 === 0) return false;
    cluster.refuse(connection, frame.id, { code: "OVERLOADED" });
    return true;
  };
  const calls = ["a", "b"].map((text) => outcomeOf(client.call("kv", words(text))));
  await clock.settle();
  await clock.pass(3000);
  assert.deepEqual(
    calls.map(({ value }) => said(value)),
    ["done a", "done b"],
  );
});

test("a node that is full and knows no leader does not keep calls from the leader", async () => {
  const { clock, cluster, client } = world(2);
  await Promise.all([client.session(), clock.settle()]);
  const before = cluster.leader;
  cluster.leader = 3 - before;
  // Of the calls that are sent together, the first is refused because the node is full.
  let refusedMs = -Infinity;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || connection.node !== before) return false;
    const isFirst = refusedMs !== clock.nowMs();
    refusedMs = clock.nowMs();
    cluster.refuse(connection, frame.id, { code: isFirst ? "OVERLOADED" : "NO_LEADER", leader: 0 });
    return true;
  };
  const calls = ["a", "b"].map((text) => outcomeOf(client.call("kv", words(text))));
  await clock.settle();
  await clock.pass(1000);
  assert.deepEqual(
    calls.map(({ value }) => said(value)),
    ["done a", "done b"],
  );
});

test("a number that the log burnt because it was full is replaced by a fresh one", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  let full = true;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || !full) return false;
    full = false;
    cluster.refuse(connection, frame.id, { code: "OVERLOADED", settled: true });
    return true;
  };
  const call = outcomeOf(client.call("kv", words("a")));
  await clock.pass(100);
  assert.equal(said(call.value), "done a");
  assert.equal(new Set(cluster.calls().map(({ number }) => number)).size, 2);
});

test("reads take no number and may go to a node of choice", async () => {
  const { clock, cluster, client } = world();
  const read = outcomeOf(client.read("kv", words("q"), { level: "stale", at: 2 }));
  await clock.pass(100);
  assert.equal(said(read.value), "q");
  assert.equal(cluster.frames.find(({ frame }) => frame.kind === "read")?.node, 2);
  assert.equal(cluster.liveSessions.size, 0);
});

test("a connection that opens for another purpose does not draw calls away from the leader", async () => {
  const { clock, cluster, client } = world();
  await Promise.all([client.call("kv", words("a")), clock.pass(100)]);
  for (const at of [2, 3]) await Promise.all([client.read("kv", words("q"), { level: "stale", at }), clock.pass(100)]);
  cluster.frames.length = 0;
  await Promise.all([client.call("kv", words("b")), clock.pass(100)]);
  assert.deepEqual(
    cluster.frames.filter(({ frame }) => frame.kind === "call").map(({ node }) => node),
    [cluster.leader],
  );
});

test("a session read asks for everything that this client has seen", async () => {
  const { clock, cluster, client } = world(1);
  const call = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  const revision = call.value?.revision;
  const read = outcomeOf(client.read("kv", words("q"), { level: "session" }));
  await clock.settle();
  assert.equal(said(read.value), "q");
  const frame = cluster.frames.find(({ frame: one }) => one.kind === "read")?.frame;
  assert.equal(frame?.kind === "read" && frame.minRevision, revision);
});

test("close ends calls as closed, the local lease first, then the session, and leaves nothing behind", async () => {
  const { clock, cluster, client } = world(1);
  const lease = client.session();
  await clock.settle();
  const session = await lease;
  cluster.losesReplies = true;
  const lost = outcomeOf(client.call("kv", words("a")));
  await clock.settle();
  cluster.losesReplies = false;
  const closed = outcomeOf(client.close());
  assert.ok(session.ended.aborted);
  assert.equal(session.remainingMs(), 0);
  await clock.settle();
  assert.equal(lost.error?.code, "CLOSED");
  assert.equal(lost.error.outcome, "unknown");
  assert.ok("value" in closed);
  assert.equal(cluster.liveSessions.size, 0);
  assert.equal(clock.timers, 0);
  const later = outcomeOf(client.call("kv", words("b")));
  await clock.settle();
  assert.equal(later.error?.code, "CLOSED");
  assert.equal(later.error.outcome, "not-applied");
});

test("close does not wait for ever for a log that does not answer", async () => {
  const { clock, cluster, client } = world(1);
  await Promise.all([client.session(), clock.settle()]);
  cluster.deaf.add(1);
  const closed = outcomeOf(client.close());
  await clock.pass(2000);
  assert.ok("value" in closed);
  assert.equal(clock.timers, 0);
});

test("the status of an endpoint is its own answer, and one that cannot be reached says so at once", async () => {
  const { clock, cluster, client } = world();
  cluster.down.add(2);
  const up = outcomeOf(client.status("fake://3"));
  const down = outcomeOf(client.status("fake://2"));
  await clock.settle();
  assert.deepEqual(up.value, { node: 3 });
  assert.equal(down.error?.code, "NO_REPLICA");
  assert.match(down.error.message, /fake:\/\/2.*connection refused/);
});

test("a client without an endpoint is refused", () => {
  const clock = new TestClock();
  const make = (): Client => createClient({ endpoints: [], dial: new FakeCluster(clock, 1).dial, clock, seed: 1 });
  assert.throws(make, (error) => error instanceof QuorateError && error.code === "BAD_OPTION");
});
