import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { lockMachine } from "@quorate/lock";
import type { Done } from "@quorate/log";
import type { Reply } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { patientLockRequests } from "../../packages/cluster/src/patient-lock-requests.ts";
import { want } from "../lock/log-of-one.ts";
import { TestClock } from "../test-clock.ts";
import { type Packet, startCluster, type VirtualClient } from "./virtual-cluster.ts";

const isLockFrame = (kind: string) => (packet: Packet) =>
  packet.kind === "request" && packet.frame.kind === kind && packet.frame.machine === "lock";

/** `holder` has the lock "a". */
async function start(t: TestContext, count: number) {
  const cluster = await startCluster(t);
  const leader = await cluster.leader();
  const [holder, ...clients] = Array.from({ length: 1 + count }, () => cluster.connect());
  await Promise.all(clients.map((q) => q.lock.withLock("warm", () => undefined, { shared: true })));
  const held = await holder!.lock.acquire("a");
  const countWaiters = (): number => {
    const { query, answer } = lockMachine.codecs;
    const state = leader.replica()!.inspect(() => undefined).composite!;
    return answer.decode(state.query("lock", query.encode({ kind: "describe", lock: "a" }))).lock.waiterCount;
  };
  return { cluster, world: cluster.world, leader, held, clients, countWaiters };
}

async function passOn(clients: readonly VirtualClient[], count: number): Promise<void> {
  let grants = 0;
  const repeat = async (q: VirtualClient) => {
    while (grants < count) await q.lock.withLock("hot", () => (grants += 1));
  };
  await Promise.all(clients.map(repeat));
}

test("a contended lock passes on with one slot and no watch", async (t) => {
  const { world, leader, clients } = await start(t, 4);
  const watches = world.record(isLockFrame("watch"));
  const { appliedTo: before, watchers } = leader.replica()!.state();
  await passOn(clients, 60);
  assert.ok(leader.replica()!.state().appliedTo - before <= 70);
  assert.deepEqual([watches.packets.length, leader.replica()!.state().watchers], [0, watchers]);
});

test("the reply to a lock request reports a grant that follows soon", async (t) => {
  const { world, held, clients } = await start(t, 1);
  const watches = world.record(isLockFrame("watch"));
  const waiting = clients[0]!.lock.acquire("a");
  await world.sleep(10);
  await held.release();
  const granted = await waiting;
  assert.deepEqual([granted.token > held.token, watches.packets.length], [true, 0]);
});

test("a waiter behind a long hold gets the stored reply, and then watches", async (t) => {
  const { world, held, clients } = await start(t, 1);
  const watches = world.record(isLockFrame("watch"));
  const waiting = clients[0]!.lock.acquire("a");
  await world.until(() => watches.packets.length === 1, 40);
  await held.release();
  assert.ok((await waiting).token > held.token);
});

test("a deferred lock request is queued although no command follows it", async (t) => {
  const { cluster, world, clients, countWaiters } = await start(t, 2);
  void clients[0]!.lock.acquire("a").catch(() => undefined);
  await world.until(() => countWaiters() === 1);
  await world.sleep(1);
  let isDeferred = false;
  cluster.whenReached("lock-request-deferred", () => (isDeferred = true));
  void clients[1]!.lock.acquire("a").catch(() => undefined);
  await world.until(() => countWaiters() === 2, 15);
  assert.ok(isDeferred);
});

test("a lock request that is aborted while its reply is held leaves the queue", async (t) => {
  const { world, clients, countWaiters } = await start(t, 1);
  const abort = new AbortController();
  const waiting = clients[0]!.lock.acquire("a", { signal: abort.signal });
  await world.until(() => countWaiters() === 1);
  abort.abort();
  await assert.rejects(waiting, { code: "ABORTED", outcome: "not-applied" });
  await world.until(() => countWaiters() === 0, 20);
});

test("only a lock request with a second to wait is patient, and only 16 of a client at a time", async (t) => {
  const { world, held, clients } = await start(t, 1);
  const calls = world.record(isLockFrame("call"));
  const { lock } = clients[0]!;
  const countPatient = () => calls.packets.filter(({ frame }) => frame.isPatient === true).length;
  assert.equal(await lock.tryAcquire("a"), null);
  await assert.rejects(lock.acquire("a", { timeoutMs: 900 }), { code: "DEADLINE" });
  assert.equal(countPatient(), 0);
  const works = Array.from({ length: 20 }, () => lock.withLock("a", () => undefined));
  await Promise.all([held.release(), ...works]);
  assert.equal(countPatient(), 16);
});

test("a node that relays a patient lock request passes its patience on", async (t) => {
  const { cluster, world, leader } = await start(t, 0);
  const [follower] = cluster.others(leader);
  const q = cluster.connect({ endpoints: [cluster.endpointOf(follower!.id)] });
  world.cut(q, cluster.others(follower!));
  await passOn([q], 1);
  const watches = world.record(isLockFrame("watch"));
  await passOn([q, q, q], 20);
  assert.equal(watches.packets.length, 0);
});

test("a change of leader submits the deferred lock requests, before a relayed call can overtake them", () => {
  const { command, result } = lockMachine.codecs;
  const submitted: Done<Reply>[] = [];
  let changeLeader!: (leader: number) => void;
  const replica = {
    submit: (...[, , , , done]: Parameters<ServedReplica["submit"]>) => submitted.push(done),
    watch: () => undefined,
    followLeader: (changed) => (changeLeader = changed),
  };
  const served = patientLockRequests(new TestClock()).serve!({ group: 1 } as never, replica as never);
  const acquire = (claim: number): void => {
    const fields = { claim, wants: [want("a")], wait: true, delayMs: 0, sessionTtlMs: 1_000, value: new Uint8Array() };
    const request = { session: 1, number: claim, isPatient: true };
    served.submit(request, 0, "lock", command.encode({ kind: "acquire", ...fields }), () => undefined);
  };
  acquire(1);
  const status = { claim: 1, state: "queued", token: 0, untilMs: 0 } as const;
  submitted[0]!(null, { bytes: result.encode({ kind: "claim", session: 1, status }), revision: 1, logTimeMs: 0 });
  acquire(2);
  assert.equal(submitted.length, 1);
  changeLeader(2);
  assert.equal(submitted.length, 2);
});

test("a patient lock request that repeats the number of another machine's call gets that call's reply", () => {
  const stored = { bytes: Uint8Array.of(0xf6), revision: 1, logTimeMs: 0 };
  const replica = {
    submit: (...[, , , , done]: Parameters<ServedReplica["submit"]>) => done(null, stored),
    followLeader: () => undefined,
  };
  const served = patientLockRequests(new TestClock()).serve!({ group: 1 } as never, replica as never);
  const fields = { claim: 1, wants: [want("a")], wait: true, delayMs: 0, sessionTtlMs: 1_000, value: new Uint8Array() };
  const request = { session: 1, number: 1, isPatient: true };
  const replies: Reply[] = [];
  const command = lockMachine.codecs.command.encode({ kind: "acquire", ...fields });
  served.submit(request, 0, "lock", command, (_, reply) => replies.push(reply));
  assert.deepEqual(replies, [stored]);
});
