import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";

test("npm start builds the live page before it starts a cluster", () => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  assert.match(scripts.start, /^npm run (?:--silent )?dist && .* up$/u);
  // The test runner has run the script `dist`, which deletes the files that it does not write.
  assert.match(readFileSync(join(ROOT, "dist/page.html"), "utf8"), /<script[\s\S]*WebSocket/u);
});
