import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { EXEMPTIONS } from "./exemptions.ts";
import { ROWS } from "./rows.ts";

/** Returns the first column of all tables of a page, without backticks and remarks in parentheses. */
function listLimits(page: string): string[] {
  const text = readFileSync(new URL(`../../../docs/reference/${page}`, import.meta.url), "utf8");
  const bodies = [...text.matchAll(/^\| *-+ *\|.*\n((?:\|.*\n)+)/gmu)].map((table) => table[1]!);
  const cells = bodies.flatMap((body) => body.trim().split("\n")).map((line) => line.split("|")[1]!);
  return cells.map((cell) => cell.split(" (")[0]!.replaceAll("`", "").trim());
}

test("each limit of the manual has either a row that crosses it, or a reason why it needs none", () => {
  const listed = [...listLimits("limits.md"), ...listLimits("capacity.md")];
  const crossed = new Set(ROWS.flatMap(({ limits }) => limits));
  assert.deepEqual([...crossed, ...Object.keys(EXEMPTIONS)].sort(), listed.sort());
});
