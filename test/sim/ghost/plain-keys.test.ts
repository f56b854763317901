import assert from "node:assert/strict";
import { test } from "node:test";
import { tallyMachine } from "../../../sim/src/clients/tally-machine.ts";
import { PlainKeys } from "../../../sim/src/ghost/plain-keys.ts";

test("the model lets a page of keys end early, but only at a key that is stored at its revision", () => {
  const model = new PlainKeys(tallyMachine(1) as never);
  for (const [index, key] of ["c", "a", "b"].entries())
    model.apply(key, { kind: "add", amount: 1 }, { revision: index + 1, logTimeMs: 0, session: 1, version: 1 });
  for (const { after, revision, pageEnd, keys, next } of [
    { after: "", revision: 3, pageEnd: null, keys: ["a", "b", "c"], next: null },
    { after: "a", revision: 3, pageEnd: "b", keys: ["b"], next: "b" },
    { after: "a", revision: 3, pageEnd: "a", keys: ["b", "c"], next: null },
    { after: "", revision: 2, pageEnd: "b", keys: ["a", "c"], next: null },
  ]) {
    const query = { kind: "page", positions: [], prefix: "", after, limit: 8, content: "keys" } as const;
    assert.deepEqual(model.query(query, revision, pageEnd), { kind: "page", keys, values: [], next });
  }
});
