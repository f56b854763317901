import assert from "node:assert/strict";
import { test } from "node:test";
import type { CallFrame, ServerFrame } from "@quorate/client";
import { compare, operation } from "@quorate/kv";
import { COMMIT_ADDRESS, commitRequests, type Part, rangesCommands } from "@quorate/keyed";
import { routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import { startCluster } from "../virtual-cluster.ts";
import { accounts, blobs, keysIn, startBank, stepOf } from "./accounts.ts";

type Bank = Awaited<ReturnType<typeof startBank>>;

const recordSteps = ({ world }: Bank, ...steps: string[]) =>
  world.record((packet) => packet.kind === "request" && steps.includes(stepOf(packet.frame)));

/** Returns a transaction that checks an absent room in each group. */
function checks(groups: readonly number[], patienceMs: number): Uint8Array {
  const read = (group: number, index: number): Part => {
    const span = spanOfKey(routingKeyOfRoom(keysIn(Math.min(group, 4))[0]!));
    return { kind: "read", index, machine: "blobs", span, keys: 0, revision: 0 };
  };
  const parts = groups.map((group, index) => ({ group, parts: [read(group, index)] }));
  return commitRequests.encode({ kind: "commit", groups: parts, claimant: null, patienceMs });
}

/** Returns a function that sends a transaction to group 2, by default under the id of a plain call. */
async function createRawClient({ world, cluster, q, a }: Bank) {
  const calls = world.record(({ kind, from }) => kind === "request" && from.address === q.address);
  await a.call(1);
  const plain = calls.packets.map((packet) => packet.frame).find((frame) => frame.machine === "accounts");
  const { endpoint } = await cluster.leader(2);
  return (command: Uint8Array, changes: (call: CallFrame) => Partial<CallFrame> = () => ({})) =>
    new Promise<ServerFrame>((resolve) => {
      const connection = world.createDial(q, q.process)(endpoint, {
        opened: () => connection.send({ ...plain, machine: COMMIT_ADDRESS, command, ...changes(plain) }),
        received: (frame) => (frame.kind === "reply" || frame.kind === "error") && resolve(frame),
        closed: () => undefined,
      });
    });
}

test("a transaction under the id of another call gets that call's result, and stops no node", async (t) => {
  const bank = await startBank(t);
  const send = await createRawClient(bank);
  assert.equal((await send(checks([2, 3], 2_000))).kind, "reply");
  await bank.world.sleep(100);
  assert.equal(await bank.countLeft(), 0);
});

test("a transaction of an ended session, or with a released number, frees its keys at once", async (t) => {
  const bank = await startBank(t);
  const send = await createRawClient(bank);
  const codes = [];
  for (const change of [() => ({ session: 1e9 }), ({ number }: CallFrame) => ({ releasedTo: number })]) {
    codes.push((await send(checks([2, 3], 60_000), change)).code);
    await bank.world.sleep(100);
    assert.equal(await bank.countLeft(), 0);
  }
  assert.deepEqual(codes, ["SESSION_ENDED", "RELEASED"]);
});

test("a client can neither hold keys by naming a missing group, nor hurry inquiries that abort others", async (t) => {
  const bank = await startBank(t);
  const send = await createRawClient(bank);
  const reserves = recordSteps(bank, "reserve");
  await send(checks([2, 3, 99], 60_000), ({ number }) => ({ number: number + 1 }));
  assert.equal(reserves.packets.length, 0);
  await send(checks([2, 3], 1), ({ number }) => ({ number: number + 2 }));
  assert.equal(rangesCommands.decode(reserves.packets[0]!.frame.command).attempt.patienceMs, 2_000);
});

test("if the function of transact throws and the check of its reads gets no answer, nothing was applied", async (t) => {
  const { world, q, a, b } = await startBank(t);
  const failing = q.transact(
    async (tx) => {
      tx.in(b).call((await tx.in(a).read()) + (await tx.in(b).read()));
      world.drop(({ kind, to }) => kind === "reply" && to.address === q.address);
      throw new Error("changed its mind");
    },
    { timeoutMs: 500 },
  );
  await assert.rejects(failing, { code: "DEADLINE", outcome: "not-applied", request: null });
});

test("1,000 parts commit, and a transaction beyond a limit is not sent", async (t) => {
  const bank = await startBank(t, { limits: { commandBytesMax: 100_000 } });
  const { q, a, b } = bank;
  const orders = q.keyspace("orders");
  const puts = (count: number) => Array.from({ length: count }, (_, index) => operation.put(`${index}`, ""));
  const withPuts = (count: number) =>
    q
      .atomic()
      .call(a, -1)
      .call(b, 1)
      .do(orders, ...puts(count));
  assert.equal((await withPuts(998).commit()).results.length, 1_000);
  const sent = recordSteps(bank, "commit", "reserve");
  const half = "x".repeat(1.5 * 2 ** 20);
  const [one, other] = [2, 3].map((group) => q.keyed(blobs).at(keysIn(group)[0]!));
  for (const commit of [
    () => withPuts(999).commit(),
    () => q.atomic().call(one!, half).call(other!, half).commit(),
    () => q.transact((tx) => puts(1_001).forEach(() => tx.in(b).call(1))),
    () => q.transact((tx) => [one!, other!].forEach((room) => tx.in(room).call(half))),
  ])
    await assert.rejects(commit(), { code: "TOO_LARGE", outcome: "not-applied" });
  assert.deepEqual([sent.packets.length, await bank.balances()], [0, [99, 1, 0]]);
});

test("with full memory, a transaction that grows in any group is refused, and one that has begun ends", async (t) => {
  let isFull = false;
  const bank = await startBank(t, { isMemoryFull: () => isFull });
  const { world, q, a, b, c } = bank;
  const resolves = world.hold((packet) => packet.kind === "request" && stepOf(packet.frame) === "resolve");
  await q.atomic().call(a, -10).call(b, 10).commit();
  isFull = true;
  await world.sleep(300);
  resolves.end();
  assert.equal(await b.read(), 10);
  const inCoordinator = q.keyed(blobs).at(a.key);
  for (const growing of [q.atomic().call(b, -1).call(c, 1), q.atomic().call(inCoordinator, "x").call(b, -1)])
    await assert.rejects(growing.commit(), { code: "MEMORY_FULL", outcome: "not-applied" });
  assert.deepEqual((await q.atomic().call(a, 1).call(b, -1).commit()).results, [91, 9]);
  await world.sleep(1_000);
  assert.equal(await bank.countLeft(), 0);
});

test("a target of another cluster, or an option that would be ignored, is refused", async (t) => {
  const { world, q, a, balances } = await startBank(t);
  const other = (await startCluster(t, { world, cluster: "other", nodes: 1, machines: [accounts] })).connect();
  const foreign = { code: "BAD_OPTION", outcome: "not-applied", message: /another connection/u };
  assert.throws(() => q.atomic().call(other.keyed(accounts).at(a.key), 1), foreign);
  assert.throws(() => q.atomic().when(other.keyspace("orders"), compare.absent("k")), foreign);
  await assert.rejects(
    other.transact((tx) => tx.in(a).read()),
    foreign,
  );
  assert.throws(() => q.atomic().call(a, 1, { expected: 5 }), { code: "BAD_OPTION", message: /"expected"/u });
  await assert.rejects(
    q.transact((tx) => tx.in(a).call(1, { expect: 5 })),
    { code: "BAD_OPTION" },
  );
  assert.deepEqual(await balances(), [100, 0, 0]);
});

test("a function of transact that outlasts the time limit commits nothing", async (t) => {
  const { world, q, a, balances } = await startBank(t);
  const slow = q.transact(
    async (tx) => {
      tx.in(a).call(1);
      await world.sleep(600);
    },
    { timeoutMs: 500 },
  );
  await assert.rejects(slow, { code: "DEADLINE", outcome: "not-applied" });
  await world.sleep(100);
  assert.deepEqual(await balances(), [100, 0, 0]);
});
