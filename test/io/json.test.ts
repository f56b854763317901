import assert from "node:assert/strict";
import { test } from "node:test";
import { fields, listOf, nullish, readJson, text } from "@quorate/io/json";

const schema = fields({ items: listOf(fields({ key: text, ttlMs: nullish(text) })) });

const read = (more: string) => readJson({ file: "f", text: `{"items": [{"key": "a",\n${more}}]}` }, schema).items;

test("an unknown field is refused with its line and the known fields, and a comment is not", () => {
  for (const more of ['"id": 1', '"id": null', '"note": ""', '"__proto__": {}'])
    assert.throws(() => read(more), { code: "BAD_OPTION", message: /^f, line 2, .* unknown\. .* key, ttlMs$/ });
  assert.deepEqual(read('"Comment": "by hand"'), [{ key: "a" }]);
});

test("the refusal names the nearest field, even if that is given too", () => {
  for (const more of ['"expires": 5', '"expires": 5, "ttlMs": 5'])
    assert.throws(() => read(more), { code: "BAD_OPTION", message: /"items\[0\]\.expires": .* Write "ttlMs"/ });
  assert.deepEqual(read('"ttl_ms": 5000'), [{ key: "a", ttlMs: "5000" }]);
});
