import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Client, createClient, groupMapAnswer } from "@quorate/client";
import { type Caller, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { initialGroupMap } from "@quorate/ranges";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
  /** A caller for a key that is not in group 1. */
  readonly caller: Caller;
}

function world(endsWithClient = false): World {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  cluster.leaders = [];
  cluster.ttlMs = endsWithClient ? 10_000 : 300_000;
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "node-request") return false;
    const bytes = groupMapAnswer.encode(initialGroupMap(1, 1, []));
    cluster.answer(connection, { kind: "reply", id: frame.id, revision: 0, logTimeMs: 0, bytes });
    return true;
  };
  const client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 5 });
  return { clock, cluster, client, caller: client.groups.callerOf("rooms", "key", { endsWithClient }) };
}

async function call({ clock, cluster, caller }: World, word: string): Promise<readonly string[]> {
  cluster.frames.length = 0;
  await Promise.all([caller.call("rooms", new TextEncoder().encode(word)), clock.pass(10)]);
  return commandsIn(cluster);
}

/** Returns the calls that have reached the log, by their machine or their session command. */
function commandsIn(cluster: FakeCluster): readonly string[] {
  return cluster.frames.flatMap(({ frame }) => {
    if (frame.kind !== "call") return [];
    assert.equal(frame.group, 2);
    return frame.machine === SESSION_MACHINE ? [sessionCommands.decode(frame.command).kind] : [frame.machine];
  });
}

test("a quiet client sends nothing, and opens a new session for its next call", async () => {
  const w = world();
  assert.deepEqual(await call(w, "a"), ["open", "rooms"]);
  w.cluster.frames.length = 0;
  await w.clock.pass(3_600_000);
  assert.deepEqual(commandsIn(w.cluster), []);
  w.cluster.liveSessions.clear();
  assert.deepEqual(await call(w, "b"), ["open", "rooms"]);
  assert.deepEqual(w.cluster.applied, ["a", "b"]);
});

test("calls renew the session, at the earliest after a third of its lifetime", async () => {
  const w = world();
  await call(w, "a");
  await w.clock.pass(99_000);
  assert.deepEqual(await call(w, "b"), ["rooms"]);
  await w.clock.pass(2_000);
  assert.deepEqual(await call(w, "c"), ["renew", "rooms"]);
  await w.clock.pass(200_000);
  assert.deepEqual(await call(w, "d"), ["renew", "rooms"]);
});

test("if only the wall clock says that the session has expired, the log is asked before the next call", async () => {
  const w = world();
  await call(w, "a");
  w.clock.step(400_000);
  assert.deepEqual(await call(w, "b"), ["renew", "rooms"]);
  w.clock.step(400_000);
  w.cluster.liveSessions.clear();
  assert.deepEqual(await call(w, "c"), ["renew", "open", "rooms"]);
  assert.deepEqual(w.cluster.applied, ["a", "b", "c"]);
});

test("an unknown outcome can be settled after the client has opened another session", async () => {
  const w = world();
  await call(w, "a");
  // The group has no leader for longer than the session lasts. Meanwhile, log time stands still.
  w.cluster.deaf.add(1);
  const lost = w.caller
    .call("rooms", new TextEncoder().encode("b"), { timeoutMs: 100 })
    .catch((error: unknown) => error);
  await w.clock.pass(400_000);
  const error = await lost;
  assert.ok(error instanceof QuorateError && error.request !== null);
  const next = w.caller.call("rooms", new TextEncoder().encode("c"), { timeoutMs: 0 });
  await w.clock.pass(1_000);
  w.cluster.deaf.clear();
  w.cluster.cut(1);
  const [settled] = await Promise.all([w.client.settle(error.request), w.clock.pass(10_000), next]);
  assert.deepEqual(settled, { outcome: "not-applied" });
  assert.deepEqual(w.cluster.applied, ["a", "c"]);
});

test("a request of another group is never mistaken for one of a session with the same id", async () => {
  const w = world();
  const [{ id }] = await Promise.all([w.client.session(), w.clock.pass(10)]);
  w.cluster.frames.length = 0;
  const settled = w.client.settle({ session: id, number: 9, group: 2 });
  await w.clock.pass(10);
  assert.deepEqual(await settled, { outcome: "forgotten" });
  assert.deepEqual(w.cluster.frames, []);
});

test("a session that ends with the client is renewed without calls, and closed with the client", async () => {
  const w = world(true);
  await call(w, "a");
  w.cluster.frames.length = 0;
  await w.clock.pass(10_000);
  assert.deepEqual(commandsIn(w.cluster), ["renew", "renew", "renew"]);
  w.cluster.frames.length = 0;
  await Promise.all([w.client.close(), w.clock.pass(10)]);
  assert.deepEqual(commandsIn(w.cluster), ["close"]);
  assert.equal(w.clock.timers, 0);
});

test("the client leaves all other sessions to expire when it closes", async () => {
  const w = world();
  await call(w, "a");
  w.cluster.frames.length = 0;
  await Promise.all([w.client.close(), w.clock.pass(10)]);
  assert.deepEqual(commandsIn(w.cluster), []);
  await assert.rejects(w.caller.call("rooms", new Uint8Array(0)), /closed/);
});
