import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { simulate } from "@quorate/sim";

const accountsWith = (migrations) =>
  room({ name: "accounts", state: { sum: 0 }, migrations, methods: { add: (c, cents) => (c.state.sum += cents) } });
const accounts = accountsWith({});

function run(migrate) {
  const transfer = (q) =>
    q.transact((tx) => {
      tx.room(accounts).at("ann").add(-5);
      tx.room(accounts).at("ben").add(5);
    });
  return simulate({
    app: { accounts },
    deploys: [{ accounts: accountsWith({ migrate }) }],
    begin: transfer,
    clients: [
      async (q, { isLoaded, sleep }) => {
        for (; isLoaded(); await sleep(300))
          await transfer(q).catch((error) => assert.ok(error instanceof QuorateError));
      },
    ],
    invariants: [
      async (q) => {
        const [ann, ben] = await Promise.all(["ann", "ben"].map((id) => q.room(accounts).at(id).read()));
        return ann.sum + ben.sum === 0 ? null : `the sum is ${ann.sum + ben.sum}`;
      },
    ],
    seeds: 1,
    seconds: 1,
    settleSeconds: 1,
  });
}

test("an application holds through a good migration under faults", async () => {
  assert.equal((await run((old) => ({ sum: 100 * old.sum }))).failure, null);
});

test("a migration that loses money, or throws on a stored room, fails the run", async () => {
  assert.match(
    (await run((old) => ({ sum: Math.max(0, old.sum) }))).failure.text,
    /the sum is \d+\n.*deploy of deploys\[0\]/su,
  );
  assert.match((await run((old) => old.missing.sum)).failure.witness, /deploys\[0\] is refused.*cannot be migrated/u);
});
