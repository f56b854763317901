import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { watchQuery } from "@quorate/sdk/client-exports";
import { z } from "zod";
import { startCluster } from "../virtual-cluster.ts";

const requireFunds = (balance, cents) =>
  cents <= balance || refuse("too little money", { code: "NO_FUNDS", data: { missing: cents - balance } });
const wallet = {
  version: 1,
  initial: 0n,
  input: { deposit: z.string().regex(/^\d+$/u).transform(BigInt), covers: z.bigint() },
  commands: {
    deposit: (balance, cents) => [balance + cents, balance + cents],
    withdraw: (balance, cents) => requireFunds(balance, cents) && [balance - cents, balance - cents],
    forget: () => undefined,
  },
  queries: { balance: (balance) => balance, covers: requireFunds },
};
const plain = fromReducer({ name: "plain", ...wallet });
const wallets = keyed(fromReducer({ name: "wallets", ...wallet }));
const first = async (answers) => {
  for await (const answer of answers) return answer;
};
const noFunds = (missing) => ({
  code: "REFUSED",
  outcome: "not-applied",
  message: /^too little money\. /u,
  refused: { code: "NO_FUNDS", data: { missing } },
});

for (const [kind, open] of [
  ["machine", (q) => q.machine(plain)],
  ["room", (q) => q.keyed(wallets).at("ann")],
] as const) {
  test(`the named commands and queries of a ${kind} are methods of its client`, async (t) => {
    const client = open((await startCluster(t, { nodes: 1, machines: [plain, wallets] })).connect());
    assert.equal(await client.deposit("7"), 7n);
    assert.equal(await client.call(["withdraw", 2n]), 5n);
    assert.deepEqual(
      [await client.balance(), await client.read(), await first(watchQuery(client.balance))],
      [5n, 5n, 5n],
    );

    await assert.rejects(client.withdraw(9n), noFunds(4n));
    await assert.rejects(client.covers(8n), noFunds(3n));
    await assert.rejects(first(watchQuery(client.covers, 7n)), noFunds(2n));
    await assert.rejects(client.deposit("-1"), { code: "BAD_COMMAND", message: /argument of "deposit" is invalid/u });
    await assert.rejects(client.covers(1), { code: "BAD_COMMAND", message: /argument of "covers" is invalid/u });
    await assert.rejects(client.call(["toString"]), {
      code: "BAD_COMMAND",
      message: /no command "toString".*deposit, withdraw/u,
    });
    await assert.rejects(client.read("balance"), { code: "BAD_COMMAND", message: /expected \[name, argument\]/u });
    await assert.rejects(client.forget(), { code: "MACHINE_FAULT", message: /"forget" must return/u });
    await assert.rejects(client.withdraw(1n, 2n), { code: "BAD_OPTION" });
    await assert.rejects(client.withdraw(1n, {}, 2n), { code: "BAD_OPTION" });
    assert.throws(() => watchQuery(client.deposit, "1"), { code: "BAD_OPTION" });
    assert.equal(await client.balance(), 5n);
  });
}

test("a transaction reports the code and data of the part that refuses", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 2, machines: [wallets] })).connect();
  const ann = q.keyed(wallets).at("ann");
  for (const other of ["a", "b", "c", "d"].map((key) => q.keyed(wallets).at(key))) {
    const result = await q.atomic().call(other, ["deposit", "3"]).call(ann, ["withdraw", 3n]).commit();
    assert.deepEqual([result.reason, result.refused], ["too little money", noFunds(3n).refused]);
    await assert.rejects(
      q.transact((tx) => tx.in(ann).call(["withdraw", 3n])),
      noFunds(3n),
    );
    assert.equal(await other.balance(), 0n);
  }
});
