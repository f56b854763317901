import assert from "node:assert/strict";
import { test } from "node:test";
import { messageCodec } from "@quorate/base";
import { spanField } from "@quorate/keyed";

const codec = messageCodec(spanField);

test("a span keeps a bound with half a surrogate pair, and must not be empty", () => {
  const span = { from: "a", end: "a\uD83E" };
  assert.deepEqual(codec.decode(codec.encode(span)), span);
  for (const end of ["b", "a"])
    assert.throws(() => codec.decode(codec.encode({ from: "b", end })), /end is above its start/);
});
