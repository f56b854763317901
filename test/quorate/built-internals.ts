/** Reaches parts of the built package that no entry point exports. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../runner/find.ts";

const CHUNKS = join(ROOT, "dist/chunks");

/** Returns the path of the one shared chunk that exports all of `names`. */
export function findChunk(...names: string[]): string {
  const chunks = readdirSync(CHUNKS)
    .map((file) => join(CHUNKS, file))
    .filter((chunk) => {
      const exported = /^module\.exports = \{ (.*) \};$/mu.exec(readFileSync(chunk, "utf8"))?.[1].split(", ") ?? [];
      return names.every((name) => exported.includes(name));
    });
  assert.equal(chunks.length, 1, `one chunk must export ${names.join(" and ")}`);
  return chunks[0];
}
