import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseSync, Visitor } from "oxc-parser";
import { root, sourceFiles } from "./source-files.ts";

/** Returns the lines at which a `QuorateError` gets its fields by position. */
function positionalErrors(file: string, source: string): string[] {
  if (!source.includes("new QuorateError(")) return [];
  const found: string[] = [];
  new Visitor({
    NewExpression({ callee, arguments: [, , options], start }) {
      if (callee.type === "Identifier" && callee.name === "QuorateError" && options?.type !== "ObjectExpression")
        found.push(`${file}:${source.slice(0, start).split("\n").length}`);
    },
  }).visit(parseSync(file, source).program);
  return found;
}

test("each error is made as new QuorateError(code, message, { outcome })", () => {
  const files = ["packages", "sim"].flatMap(sourceFiles);
  assert.deepEqual(
    files.flatMap((file) => positionalErrors(file, readFileSync(join(root, file), "utf8"))),
    [],
  );
});

test("an error with positional fields is found", () => {
  const source = `new QuorateError("CLOSED", text, { outcome });\nnew QuorateError("CLOSED", outcome, text, {});`;
  assert.deepEqual(positionalErrors("a.ts", source), ["a.ts:2"]);
});
