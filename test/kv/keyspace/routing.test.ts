import assert from "node:assert/strict";
import { test } from "node:test";
import { prefixSpan, tenantSpanOf } from "@quorate/kv";
import { tenantPrefix } from "@quorate/ranges";

test("a routing key belongs to the span of its tenant, and a row of the meta table to none", () => {
  const prefix = tenantPrefix("mail", "ann");
  assert.deepEqual(tenantSpanOf(`${prefix}inbox/1`), prefixSpan(prefix));
  assert.equal(tenantSpanOf(`!${prefix}`), null);
});
