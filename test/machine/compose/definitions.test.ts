import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDefinitions } from "../../../packages/machine/src/compose/definitions.ts";
import { VERSION_MAX } from "../../../packages/machine/src/contract/versions.ts";

const machine = { name: "m", version: 1, codecs: {}, create() {}, restore() {} };
const check = (fields) => checkDefinitions([{ ...machine, ...fields }]);

test("names and versions are accepted up to their limits", () => {
  for (const fields of [{ name: "x".repeat(48) }, { version: VERSION_MAX }]) check(fields);
  for (const fields of [{ name: "x".repeat(49) }, { version: VERSION_MAX + 1 }, { version: 1.5 }, { version: 0 }])
    assert.throws(() => check(fields), { code: "BAD_OPTION" });
});
