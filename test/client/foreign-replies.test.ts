import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@quorate/client";
import { SESSION_MACHINE, type SessionCommand, sessionCommands } from "@quorate/machine";
import { createProvingDial } from "../../packages/sdk/src/proving-dial.ts";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

/** The first command of this kind gets the result of another request, as a node of a replaced cluster may send. */
function start(kind: SessionCommand["kind"]) {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  const client = createClient({ endpoints: cluster.endpoints, dial: createProvingDial(cluster.dial), clock, seed: 7 });
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || frame.machine !== SESSION_MACHINE) return false;
    if (sessionCommands.decode(frame.command).kind !== kind) return false;
    cluster.intercept = null;
    const bytes = Uint8Array.of(0x83, 9, 9, 9);
    cluster.answer(connection, { kind: "reply", id: frame.id, revision: 1, logTimeMs: 0, bytes });
    return true;
  };
  return { clock, cluster, client };
}

test("after a reply that names no session, the client opens another one", async () => {
  const { clock, cluster, client } = start("open");
  const [session] = await Promise.all([client.session(), clock.pass(1_000)]);
  assert.deepEqual([cluster.intercept, [...cluster.liveSessions]], [null, [session.id]]);
});

test("a renewal with the result of another request ends the session", async () => {
  const { clock, client } = start("renew");
  const [session] = await Promise.all([client.session(), clock.pass(4_000)]);
  assert.ok(session.ended.aborted);
  const [next] = await Promise.all([client.session(), clock.pass(100)]);
  assert.notEqual(next.id, session.id);
});

test("a settlement with the result of another request ends the session, and the outcome stays unknown", async () => {
  const { clock, client } = start("settle");
  const [session] = await Promise.all([client.session(), clock.pass(100)]);
  const [settled] = await Promise.all([client.settle({ session: session.id, number: 5 }), clock.pass(100)]);
  assert.deepEqual([settled, session.ended.aborted], [{ outcome: "forgotten" }, true]);
});
