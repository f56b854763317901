import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { COMMIT_ADDRESS, commitRequests, rangesResults, turnRequests, WEAK_MARK } from "@quorate/keyed";
import { routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import { sampleRows } from "../../abridged.ts";
import { allows } from "../../../packages/server/src/security/client-access.ts";
import { framePermissions } from "../../../packages/server/src/security/frame-permissions.ts";
import { connectFrom } from "../../../packages/sdk/src/connect-from.ts";
import type { VirtualClient } from "../virtual-cluster.ts";
import { accounts, startBank, stepOf } from "./accounts.ts";

type Bank = Awaited<ReturnType<typeof startBank>>;

const times = <T>(count: number, run: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length: count }, (_, index) => run(index)));

/** Calls the room `b` without a pause, until the returned function is called. */
function keepWriting({ cluster, world, b }: Bank): () => Promise<void> {
  const room = cluster.connect().keyed(accounts).at(b.key);
  let isOver = false;
  const writing = (async () => {
    for (; !isOver; await world.sleep(20)) await room.call(1);
  })();
  return () => ((isOver = true), writing);
}

/** Returns a client whose requests get the code that `refuse` returns for them, if any, as from a node. */
function connectRefused({ cluster, world }: Bank, refuse: (frame: never) => string | null) {
  const end = cluster.connect();
  const { clock } = end.process;
  const dial = world.createDial(end, end.process);
  const createDial = () => (endpoint, events) => {
    const connection = dial(endpoint, events);
    const send = (frame) => {
      const code = refuse(frame as never);
      if (code === null) return connection.send(frame);
      const error = { kind: "error", id: frame.id, code, outcome: "not-applied", settled: false, leader: 0 };
      clock.after(1, () => events.received({ ...error, message: "refused" }));
    };
    return new Proxy(connection, { get: (target, name) => (name === "send" ? send : target[name]) });
  };
  return connectFrom({ clock, createDial, seed: 7, owner: "refused", staysAtOneNode: false }, cluster.endpoints);
}

for (const { what, callers, clients, thinkMs, groups } of sampleRows(
  [
    { what: "one client", callers: 30, clients: 1, thinkMs: 0, groups: 1 },
    { what: "five clients", callers: 30, clients: 5, thinkMs: 0, groups: 1 },
    { what: "five clients, over two groups", callers: 30, clients: 5, thinkMs: 5, groups: 2 },
    { what: "five clients, with slow functions", callers: 5, clients: 5, thinkMs: 1_500, groups: 1 },
  ],
  2,
))
  test(`callers of one counter take turns: ${what}`, async (t) => {
    const bank = await startBank(t);
    const connections = Array.from({ length: clients }, () => bank.cluster.connect());
    let runs = 0;
    const numbers = await times(callers, (index) => {
      const q = connections[index % clients]!;
      const [a, b] = [bank.a, bank.b].map(({ key }) => q.keyed(accounts).at(key));
      return q.transact(async (tx) => {
        runs += 1;
        const number = await tx.in(b!).read();
        await bank.world.sleep(thinkMs);
        tx.in(b!).call(1);
        if (groups === 2) tx.in(a!).call(1);
        return number;
      });
    });
    assert.deepEqual([new Set(numbers).size, await bank.b.read()], [callers, callers]);
    assert.ok(runs <= 2 * callers + 6, `${runs} runs`);
    await bank.world.sleep(1_500);
    assert.equal(await bank.countLeft(), 0);
  });

test("of a crowd in one connection, only the oldest ask the leader for their turn", async (t) => {
  const { q, world, b } = await startBank(t, { nodes: 1 });
  const asked = world.record(
    (packet) => packet.kind === "request" && packet.frame.kind === "read" && packet.frame.machine === COMMIT_ADDRESS,
  );
  let runs = 0;
  const increment = async (tx) => {
    runs += 1;
    await tx.in(b).read();
    await world.sleep(50);
    tx.in(b).call(1);
  };
  await times(150, () => q.transact(increment, { timeoutMs: 0 }));
  assert.equal(await b.read(), 150);
  assert.ok(runs <= 2 * 150 + 8, `${runs} runs`);
  // If all asked, each would repeat its request about ten times.
  assert.ok(asked.packets.length < 6 * 150, `${asked.packets.length} requests`);
});

test("a blocked transaction waits for the intent without writing to a log, and holds up no other key", async (t) => {
  const { q, world, cluster, a, b, c, balances } = await startBank(t);
  const other = cluster.connect();
  const [free, reserved] = [a, b].map(({ key }) => other.keyed(accounts).at(key));
  const decision = world.hold((packet) => packet.kind === "request" && stepOf(packet.frame) === "resolve");
  const inquiries = world.hold((packet) => packet.kind === "request" && stepOf(packet.frame) === "inquire");
  await q.atomic().call(b, 1).call(c, 1).call(a, -2).commit();
  const blocked = times(10, () => other.atomic().call(free!, -1).call(reserved!, 1).commit({ timeoutMs: 30_000 }));
  await world.sleep(500);
  const sent = world.record(
    (packet) =>
      packet.kind === "request" &&
      packet.frame.kind === "call" &&
      packet.frame.machine === COMMIT_ADDRESS &&
      packet.from.address !== q.address,
  );
  await a.call(1, { timeoutMs: 100 });
  await world.sleep(6_000);
  assert.equal(sent.packets.length, 0);
  for (const held of [decision, inquiries]) held.end();
  await blocked;
  assert.deepEqual(await balances(), [89, 11, 1]);
});

for (const { what, think } of [
  { what: "waits for 2.5 s", think: ({ world }: Bank) => world.sleep(2_500) },
  {
    what: "blocks its event loop for 2.5 s",
    async think({ world }: Bank, { process }: VirtualClient) {
      process.stop();
      await world.sleep(2_500);
      process.resume();
    },
  },
])
  test(`a function that ${what} commits among writers, in its second run`, async (t) => {
    const bank = await startBank(t);
    const { q, a, b } = bank;
    const stopWriting = keepWriting(bank);
    let runs = 0;
    await q.transact(async (tx) => {
      runs += 1;
      tx.in(a).call(await tx.in(b).read());
      await think(bank, q);
    });
    await stopWriting();
    assert.equal(runs, 2);
  });

test("a function that hangs in its turn frees its keys long before its time is over", async (t) => {
  const { q, world, b } = await startBank(t);
  let runs = 0;
  const hanging = q.transact(async (tx) => {
    tx.in(b).call((await tx.in(b).read()) + 1);
    await (++runs === 1 ? b.call(1) : new Promise(() => undefined));
  });
  await world.until(() => runs === 2);
  assert.equal(await b.call(1, { timeoutMs: 1_500 }), 2);
  await assert.rejects(hanging, { code: "DEADLINE", message: /Its function had not returned/u });
});

test("the waiters of a dead client hold a key for at most 2 s in all", async (t) => {
  const { cluster, world, b } = await startBank(t);
  const dying = cluster.connect();
  const room = dying.keyed(accounts).at(b.key);
  let runs = 0;
  const increment = async (tx) => {
    runs += 1;
    tx.in(room).call((await tx.in(room).read()) + 1);
  };
  void times(30, () => dying.transact(increment));
  await world.until(() => runs > 31);
  dying.process.end();
  await b.call(1, { timeoutMs: 2_000 });
});

const READER = { read: [], write: [], lock: [], machines: [], metrics: false, admin: false, readRoom: ["accounts/"] };
test("with a token that may only read, a slow transaction ends among writers", async (t) => {
  const bank = await startBank(t);
  const q = connectRefused(bank, (frame) =>
    framePermissions(frame).every((each) => allows(READER, each)) ? null : "DENIED",
  );
  const stopWriting = keepWriting(bank);
  let runs = 0;
  const balance = await q.transact(async (tx) => {
    runs += 1;
    await tx.in(q.keyed(accounts).at(bank.b.key)).read();
    await bank.world.sleep(1_500);
    return tx.in(q.keyed(accounts).at(bank.a.key)).read();
  });
  await stopWriting();
  assert.deepEqual([balance, runs], [100, 2]);
});

test("a weak claim delays a writer by at most 6 s, whatever its time and however often it is renewed", async (t) => {
  const { q, world, b } = await startBank(t);
  const accesses = [{ machine: "accounts", span: spanOfKey(routingKeyOfRoom(b.key)), writes: false }];
  for (const sinceMs of [0, q.process.clock.wallMs(), 2 ** 50]) {
    const claimant = { id: `${WEAK_MARK}${sinceMs}`, sinceMs };
    const request = turnRequests.encode({ claimant, accesses, onlyWaits: false, holdMs: 8_000 });
    const { bytes } = await routerOf(q.client).callerOf(3).read(COMMIT_ADDRESS, request);
    assert.equal(rangesResults.decode(bytes).kind, "done");
    await b.call(1, { timeoutMs: 6_000 });
    await world.sleep(10_000);
  }
});

test("a time-out after conflicts names the limit, the conflicts and the key", async (t) => {
  const { q, world } = await startBank(t);
  const invoices = q.tenants("billing").at("ann");
  await invoices.put("last", "0");
  const next = async (tx) => {
    await tx.in(invoices).get("last");
    await world.sleep(50);
    tx.in(invoices).increment("last");
  };
  const ended = await times(40, () => q.transact(next, { timeoutMs: 1_000 }).catch((error: unknown) => error));
  const errors = ended.filter((each) => each !== undefined) as QuorateError[];
  assert.ok(errors.length > 10);
  for (const { code, message, outcome } of errors) {
    assert.equal(code, "DEADLINE");
    assert.match(
      message,
      /timeoutMs of 1000 ms, after \d+ conflicts?\..*key "last" of tenant "ann" in keyspace "billing"/u,
    );
    assert.equal(message.includes("not known yet"), outcome === "unknown");
  }
  await invoices.increment("last", 1, { timeoutMs: 200 });
});

test("no client can delete or change the claim with which a plain call outranks a weak one", async (t) => {
  const { q, b } = await startBank(t);
  const claimant = { id: `~1/${routingKeyOfRoom(b.key)}`, sinceMs: 2 ** 50 };
  const parts = [{ kind: "read", index: 0, machine: "accounts", span: spanOfKey("a"), keys: 0, revision: 0 }];
  for (const request of [
    { kind: "unclaim", id: claimant.id },
    { kind: "claim", claimant, spans: [] },
    { kind: "commit", claimant, groups: [{ group: 3, parts }], patienceMs: 2_000 },
  ]) {
    const sending = routerOf(q.client)
      .callerOf(3)
      .call(COMMIT_ADDRESS, commitRequests.encode(request as never));
    await assert.rejects(sending, { code: "BAD_COMMAND", message: /only the log may use/u });
  }
});
