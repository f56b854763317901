import assert from "node:assert/strict";
import { test } from "node:test";
import { fields, listOf, nullish, readJson, text } from "@quorate/io/json";

const schema = fields({ items: listOf(fields({ key: text, ttlMs: nullish(text) })) });

test("an unknown field is ignored, with one warning for each file that names its first line", () => {
  const warnings: string[] = [];
  const json = `{"comment": "", "items": [{"key": "a"},\n{"key": "b", "id": 1},\n{"key": "c", "id": 2}]}`;
  for (const file of ["one", "one", "two"]) {
    const read = readJson({ file, text: json, warn: (message) => warnings.push(message) }, schema);
    assert.deepEqual(read, { items: [{ key: "a" }, { key: "b" }, { key: "c" }] });
  }
  assert.deepEqual(warnings, [
    'one, line 2: the field "id" is unknown, and is ignored',
    'two, line 2: the field "id" is unknown, and is ignored',
  ]);
});

test("a near miss is refused with the right name, unless it has no value or that name has one", () => {
  const read = (more: string) =>
    readJson({ file: "f", text: `{"items": [{"key": "a", ${more}}]}`, warn: () => undefined }, schema).items;
  for (const more of ['"expires": 5', '"expires": 5, "ttlMs": null'])
    assert.throws(() => read(more), { code: "BAD_OPTION", message: /"items\[0\]\.expires": .* Write "ttlMs"/ });
  assert.deepEqual(read('"expires": null'), [{ key: "a" }]);
  assert.deepEqual(read('"expires": 5, "ttl_ms": 5000'), [{ key: "a", ttlMs: "5000" }]);
});
