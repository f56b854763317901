import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const TEST_FOLDER: string = fileURLToPath(new URL("..", import.meta.url));
export const ROOT: string = resolve(fileURLToPath(new URL("../..", import.meta.url)));

export function testFilesUnder(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts") && !name.includes("node_modules"))
    .map((name) => join(folder, name))
    .sort();
}

/** Returns the test files that an argument names: a file, or a folder in `test/` or in the root. */
export function testFilesNamed(argument: string): string[] {
  for (const candidate of [join(TEST_FOLDER, argument), resolve(ROOT, argument)]) {
    if (!existsSync(candidate)) continue;
    const files = statSync(candidate).isDirectory() ? testFilesUnder(candidate) : [candidate];
    if (files.length > 0) return files;
  }
  return [];
}

/** `npm test` runs the quick files. CI adds the slow ones, and before a release also those that rarely find anything. */
export type Tier = "quick" | "slow" | "release";

export function tierOf(file: string): Tier {
  if (file.endsWith(".release.test.ts")) return "release";
  return file.endsWith(".slow.test.ts") ? "slow" : "quick";
}

/**
 * The tests that compare the code with a list: of imports, limits, exports, commands, packed files, links, generated
 * pages, and the places of planted bugs. They fail most often and take seconds, so CI runs them first.
 */
export const LISTS: readonly string[] = [
  "house",
  "compat/commands.test.ts",
  "compat/surface.test.ts",
  "docs/architecture-paths.test.ts",
  "docs/limits.test.ts",
  "docs/links.test.ts",
  "docs/reference.slow.test.ts",
  "release/packed-files.slow.test.ts",
  "rules/anchors.slow.test.ts",
  "sim/campaign/mutants/patches.test.ts",
];

export function isList(file: string): boolean {
  return LISTS.some((name) => `${file}/`.startsWith(join(TEST_FOLDER, name, "/")));
}

/** Each test file directly in `test/model` declares at least one model. */
export function isModelFile(file: string): boolean {
  return dirname(file) === join(TEST_FOLDER, "model");
}

/** Whether `QUORATE_SEED` changes the inputs of a test in this file. */
export function hasProperties(file: string): boolean {
  return isModelFile(file) || /\bfc\.assert\(|\/seeded-random\.ts"/u.test(readFileSync(file, "utf8"));
}

/** The tests in these folders need no build, and change nothing in their own process. */
const UNIT_FOLDERS = [
  "actor",
  "base",
  "catalog",
  "check",
  "client",
  "cluster",
  "kv",
  "lock",
  "log",
  "keyed",
  "machine",
  "model",
  "net",
  "paxos",
  "placement",
  "ranges",
  "reach",
  "sim",
  "soak",
];

export function isUnitTest(file: string): boolean {
  return UNIT_FOLDERS.some((name) => file.startsWith(join(TEST_FOLDER, name, "/")));
}
