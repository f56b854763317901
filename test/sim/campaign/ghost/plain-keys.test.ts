import assert from "node:assert/strict";
import { test } from "node:test";
import { tallyMachine } from "../../../../sim/src/campaign/clients/tally-machine.ts";
import { PlainKeys } from "../../../../sim/src/campaign/ghost/plain-keys.ts";

test("a page of the model ends at its limit, and says where to go on only if more keys follow", () => {
  const model = new PlainKeys(tallyMachine(1) as never);
  for (const [index, key] of ["c", "a", "b"].entries())
    model.apply(key, { kind: "add", amount: 1 }, { revision: index + 1, logTimeMs: 0, session: 1, version: 1 });
  for (const { after, revision, limit, keys, next } of [
    { after: "", revision: 3, limit: 3, keys: ["a", "b", "c"], next: null },
    { after: "a", revision: 3, limit: 1, keys: ["b"], next: "b" },
    { after: "", revision: 2, limit: 2, keys: ["a", "c"], next: null },
  ]) {
    const query = { kind: "page", positions: [], prefix: "", after, limit, content: "keys" } as const;
    assert.deepEqual(model.query(query, revision), { kind: "page", keys, values: [], next });
  }
});
