import assert from "node:assert/strict";
import { test } from "node:test";
import { sqlCommand, sqliteStore } from "quorate/sqlite";

test("without node:sqlite, a store says which Node it needs, and commands can still be made", (t) => {
  t.mock.method(process, "getBuiltinModule", () => undefined);
  assert.throws(() => sqliteStore("a.db"), { code: "BAD_OPTION", message: /needs Node 24\.10 or later/u });
  assert.deepEqual(sqlCommand([["SELECT ?", [true]]]).sql, [["SELECT ?", [1n]]]);
});
