// Needs no cluster: node --test examples/ledger/ledger.test.mjs
import assert from "node:assert/strict";
import { test } from "node:test";
import { ledger } from "./ledger.mjs";

const { initial, commands } = ledger.reducer;
const deposit = { from: "outside", to: "ann", cents: 500 };

await test("a move may spend what an earlier one has brought", () => {
  const [balances] = commands.transfer(initial, [deposit, { from: "ann", to: "ben", cents: 200 }]);
  assert.deepEqual(Object.fromEntries(balances), { ann: 300, ben: 200, outside: -500 });
});

await test("no account is overdrawn", () => {
  const moves = [deposit, { from: "ann", to: "ben", cents: 501 }];
  assert.throws(() => commands.transfer(initial, moves), { refused: { code: "NO_FUNDS", data: { account: "ann" } } });
});
