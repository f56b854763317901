import assert from "node:assert/strict";
import { test } from "node:test";
import { PrefixIndex } from "@quorate/base";
import * as fc from "fast-check";

const text = fc.string({ unit: fc.constantFrom("a", "b"), maxLength: 3 });

test("it finds exactly the items whose prefix begins a key", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(text, fc.boolean())), text, (entries, key) => {
      const index = new PrefixIndex();
      for (const [item, [prefix]] of entries.entries()) index.add(prefix, item);
      for (const [item, [prefix, stays]] of entries.entries()) if (!stays) index.delete(prefix, item);
      const [found, all] = [new Set(), new Set()];
      index.forEachOf(key, (item) => found.add(item));
      index.forEach((item) => all.add(item));
      const kept = [...entries.keys()].filter((item) => entries[item][1]);
      assert.deepEqual(found, new Set(kept.filter((item) => key.startsWith(entries[item][0]))));
      assert.deepEqual([all, index.isEmpty], [new Set(kept), kept.length === 0]);
    }),
    { seed: 1 },
  );
});
