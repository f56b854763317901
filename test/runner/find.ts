import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const TEST_FOLDER: string = fileURLToPath(new URL("..", import.meta.url));
export const ROOT: string = resolve(TEST_FOLDER, "..");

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
