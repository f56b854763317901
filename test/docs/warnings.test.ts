import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../runner/find.ts";

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8");
const codesIn = (text: string, pattern: RegExp): string[] => Array.from(text.matchAll(pattern), ([, code]) => code!);

test("docs/reference/warnings.md lists exactly the codes of warnings that the source has", () => {
  const folders = ["sim/src", ...readdirSync(join(ROOT, "packages")).map((name) => `packages/${name}/src`)];
  const sources = folders.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".ts"))
      .map((file) => read(join(folder, file))),
  );
  const codes = sources
    .filter((source) => source.includes('name: "QuorateWarning"'))
    .flatMap((source) => codesIn(source, /"(QUORATE_\w+)"/gu));
  const listed = codesIn(read("docs/reference/warnings.md"), /^\| `(QUORATE_\w+)` \|/gmu);
  assert.deepEqual(listed.sort(), [...new Set(codes)].sort());
});
