import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { USAGE } from "../../bench/usage.ts";
import { ROOT } from "../runner/find.ts";
import { SMOKE_RUNS, WITHOUT_SMOKE_RUN } from "./smoke-runs.ts";

const read = (file) => readFileSync(join(ROOT, file), "utf8");

function namesIn(help: string): string[] {
  return [...help.matchAll(/^([a-z, -]+): .*\n {4}\[/gmu)].flatMap(([, names]) => names!.split(", "));
}

test("--help lists each benchmark, and no other", () => {
  const help = execFileSync(process.execPath, ["--import", "tsx", "bench/main.ts", "--help"], { encoding: "utf8" });
  const listed = namesIn(help);
  const table = read("bench/main.ts").matchAll(/^ {2}"?([a-z-]+)"?: (?:async )?\(\) =>/gmu);
  assert.ok(listed.includes("peers"));
  assert.deepEqual(listed.sort(), [...table].map(([, name]) => name!).sort());
});

test("each benchmark has a smoke test, and the README describes it", () => {
  const runs = Object.values(SMOKE_RUNS).flat();
  const tested = runs.flatMap(({ commands }) => commands).map((command) => command.split(" ")[0]!);
  assert.deepEqual(new Set([...tested, ...WITHOUT_SMOKE_RUN]), new Set(namesIn(USAGE)));
  const readme = read("bench/README.md");
  for (const name of namesIn(USAGE)) assert.match(readme, new RegExp(`\`${name}[\` ]`, "u"));
});
