import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Client, createClient, groupMapAnswer } from "@quorate/client";
import { type Caller, sessionResults } from "@quorate/machine";
import { createClientPort } from "@quorate/net";
import { dialWebSocket, type Rights } from "@quorate/net/node";
import { initialGroupMap } from "@quorate/ranges";
import { createProvingDial } from "../../packages/sdk/src/proving-dial.ts";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "../client/fake-cluster.ts";
import { clock as nodeClock, closing, FakeReplica, listening, until } from "../net/sockets.ts";

interface OneNode {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
  /** Returns the requests to open a session that the node has received, as `group/number`. */
  openings(): readonly string[];
}

/** Connects a client that proves its sessions to one node, which has all keyed machines in group 2. */
function connectToOneNode(): OneNode {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  cluster.leaders = [];
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "node-request") return false;
    const bytes = groupMapAnswer.encode(initialGroupMap(1, 1, []));
    cluster.answer(connection, { kind: "reply", id: frame.id, revision: 0, logTimeMs: 0, bytes });
    return true;
  };
  const client = createClient({ endpoints: cluster.endpoints, dial: createProvingDial(cluster.dial), clock, seed: 5 });
  const openings = (): readonly string[] =>
    cluster.frames.flatMap(({ frame }) =>
      frame.kind === "call" && frame.session === 0 ? [`${frame.group}/${frame.number}`] : [],
    );
  return { clock, cluster, client, openings };
}

test("on a new connection, the client proves in each group that its session is its own", async () => {
  const { clock, cluster, client, openings } = connectToOneNode();
  const callers = [client, client.groups.callerOf("rooms", "key")];
  const callAll = (): Promise<unknown> =>
    Promise.all([...callers.map((caller) => caller.call("rooms", new Uint8Array(0))), clock.pass(100)]);
  await callAll();
  const first = openings();
  assert.deepEqual(new Set(first.map((name) => name.split("/")[0])), new Set(["1", "2"]));
  cluster.cut(1);
  cluster.frames.length = 0;
  await callAll();
  await callAll();
  assert.equal(openings().length, 2);
  assert.deepEqual(new Set(openings()), new Set(first));
});

test("the client can still prove a session in use after it has opened many others in the same group", async () => {
  const { clock, cluster, client, openings } = connectToOneNode();
  const call = (caller: Caller): Promise<unknown> =>
    Promise.all([caller.call("rooms", new Uint8Array(0)), clock.pass(100)]);
  const lasting = client.groups.callerOf("rooms", "key", { endsWithClient: true });
  await call(lasting);
  const [opening] = openings();
  const expiring = client.groups.callerOf("carts", "key");
  for (let count = 0; count < 10; count++) {
    await call(expiring);
    // Only calls renew this session, so the next call opens another one.
    await clock.pass(2 * cluster.ttlMs);
  }
  assert.equal(new Set(openings()).size, 11);
  cluster.cut(1);
  cluster.frames.length = 0;
  await call(lasting);
  assert.deepEqual(openings(), [opening]);
});

interface GuardedNode {
  /** The test answers the requests that reach this replica. */
  readonly replica: FakeReplica;
  /** A client with a token that does not allow everything. */
  readonly client: Client;
  /** Makes the node close the connection at its next message. The client may connect again. */
  revokeRights(): void;
}

async function startGuardedNode(context: TestContext, countSession: Rights["countSession"]): Promise<GuardedNode> {
  const replica = new FakeReplica();
  replica.leader = 1;
  let isCurrent = true;
  const admit = (): Rights => {
    isCurrent = true;
    return { isAdmin: false, isCurrent: () => isCurrent, findRefusal: () => null, countSession };
  };
  const clients = createClientPort({
    cluster: "c",
    node: 1,
    endpoints: new Map(),
    clock: nodeClock,
    replica: () => replica,
  });
  const listener = await listening({ clients, access: { admit } });
  const dial = createProvingDial(dialWebSocket({ clock: nodeClock }));
  const client = createClient({ endpoints: [listener.endpoint], dial, clock: nodeClock, seed: 5 });
  context.after(async () => {
    replica.echoes = true;
    await client.close();
    await closing(listener);
  });
  return { replica, client, revokeRights: () => (isCurrent = false) };
}

/** Waits for request `index`, answers it, and returns its id. */
async function answer({ replica }: GuardedNode, index: number, bytes: Uint8Array): Promise<unknown> {
  await until(() => replica.asked.length > index);
  const { request, done } = replica.asked[index]!;
  done(null, { bytes, revision: 9, logTimeMs: 0 });
  return request;
}

const opened = (session: number): Uint8Array => sessionResults.encodeOpened({ session, ttlMs: 60_000 });

test("the outcome of a call is unknown if its reply was lost and its session ended before the client came back", async (context) => {
  const node = await startGuardedNode(context, () => true);
  const call = node.client.call("rooms", new Uint8Array(0)).catch((error: unknown) => error);
  const opening = await answer(node, 0, opened(9));
  await until(() => node.replica.asked.length === 2);
  node.revokeRights();
  assert.deepEqual(await answer(node, 1, new Uint8Array(0)), { session: 9, number: 1 });
  // The log has ended session 9, so the repeated request opens another session.
  assert.deepEqual(await answer(node, 2, opened(10)), opening);
  const error = await call;
  assert.ok(error instanceof QuorateError);
  assert.deepEqual([error.code, error.outcome], ["SESSION_ENDED", "unknown"]);
  assert.equal(node.replica.asked.length, 3);
});

test("a client keeps its session if it connects to a node where its token has no room for sessions", async (context) => {
  let refusals = 0;
  let hasRoom = true;
  const node = await startGuardedNode(context, () => {
    if (!hasRoom) refusals += 1;
    return hasRoom || refusals > 1;
  });
  const first = node.client.call("rooms", new Uint8Array(0));
  const opening = await answer(node, 0, opened(9));
  await answer(node, 1, new Uint8Array(0));
  await first;
  node.revokeRights();
  hasRoom = false;
  const second = node.client.call("rooms", new Uint8Array(0));
  assert.deepEqual(await answer(node, 2, opened(9)), opening);
  assert.deepEqual(await answer(node, 3, new Uint8Array(0)), { session: 9, number: 2 });
  await second;
});
