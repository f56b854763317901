import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeEntry, encodeEntry, entryKey } from "@quorate/kv";
import { tenantPrefix } from "@quorate/ranges";
import { Group } from "../group.ts";

const PREFIX = tenantPrefix("log.events", "");

test("rule 72: a log refuses a batch that has overtaken its predecessor, and takes it afterwards", () => {
  const group = new Group(2);
  /** Appends the effect `id`, which follows the effect `id - 1`. */
  const append = (id: number) => {
    const entries = [encodeEntry("", Uint8Array.of(id))];
    group.apply({
      kind: "appendEffects",
      prefix: PREFIX,
      known: 0,
      entries,
      source: 3,
      cursor: id - 1,
      nextCursor: id,
    });
  };
  assert.throws(() => append(2), /has taken other effects/);
  append(1);
  assert.throws(() => append(3), /has taken other effects/);
  append(2);
  append(3);
  const entries = group.entries({ from: PREFIX + entryKey(1), end: PREFIX + entryKey(9) });
  assert.deepEqual(
    entries.map(([, value]) => decodeEntry(value).value[0]),
    [1, 2, 3],
  );
});
