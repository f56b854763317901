/**
 * Runs the tests.
 *
 * - no argument: all static checks (`npm run check`), and then all tests, as in CI
 * - `paxos log`: the tests of test/paxos and test/log
 * - `test/paxos/ballot.test.ts`: one file
 *
 * This program finds the test files itself. Otherwise, a run without any test would count as a
 * success.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { fileURLToPath, pathToFileURL } from "node:url";

const testFolder = fileURLToPath(new URL(".", import.meta.url));
const root = resolve(testFolder, "..");

function testFilesUnder(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts") && !name.includes("node_modules"))
    .map((name) => join(folder, name))
    .sort();
}

/**
 * Returns the test files that an argument names. If there are none, ends the process with code 2.
 */
function named(argument: string): string[] {
  for (const candidate of [join(testFolder, argument), resolve(root, argument)]) {
    if (!existsSync(candidate)) continue;
    const files = statSync(candidate).isDirectory() ? testFilesUnder(candidate) : [candidate];
    if (files.length > 0) return files;
  }
  console.error(`npm test: "${argument}" names no test file and no folder under test/ with a *.test.ts in it`);
  process.exit(2);
}

/** The tests in these folders start no other processes, and change nothing in their own process. */
const SHARED_FOLDERS = [
  "catalog",
  "check",
  "client",
  "kv",
  "lock",
  "log",
  "machine",
  "net",
  "paxos",
  "placement",
  "ranges",
];
const FILES_PER_PROCESS_MAX = 12;
/** Such hooks would run for the tests of other files, too. */
const HOOKS_OF_FILE = /^(?:before|after)(?:Each)?\(/mu;

/**
 * Combines test files of the same folder, so that they share a process. To start a process and to
 * compile the packages in it takes longer than the tests in most files.
 *
 * @param folder - the folder in which this function creates a file for each process. This file
 * imports the test files.
 */
function combine(testFiles: readonly string[], folder: string): readonly string[] {
  const combined: string[] = [];
  const byFolder = new Map<string, string[]>();
  for (const file of testFiles) {
    const isShared = SHARED_FOLDERS.some((name) => file.startsWith(join(testFolder, name, "/")));
    if (!isShared || HOOKS_OF_FILE.test(readFileSync(file, "utf8"))) combined.push(file);
    else byFolder.set(dirname(file), [...(byFolder.get(dirname(file)) ?? []), file]);
  }
  for (const [of, shared] of byFolder) {
    for (let first = 0; first < shared.length; first += FILES_PER_PROCESS_MAX) {
      const imports = shared
        .slice(first, first + FILES_PER_PROCESS_MAX)
        .map((file) => `import ${JSON.stringify(pathToFileURL(file).href)};\n`);
      const name = `${relative(testFolder, of).replaceAll("/", "-")}-${first}.mjs`;
      writeFileSync(join(folder, name), imports.join(""));
      combined.push(join(folder, name));
    }
  }
  return combined;
}

const names = process.argv.slice(2);
const files = names.length === 0 ? testFilesUnder(testFolder) : [...new Set(names.flatMap(named))];
if (files.length === 0) {
  console.error(`npm test: no *.test.ts found under ${relative(process.cwd(), testFolder) || "."}`);
  process.exit(2);
}

if (names.length === 0) {
  const check = spawnSync("npm", ["run", "--silent", "check"], { cwd: root, stdio: "inherit" });
  if (check.status !== 0) {
    console.error("npm test: a static check failed (npm run check); the tests were not run");
    process.exit(1);
  }
  // The check has compiled all packages. So the tests need not compile their sources again.
  process.execArgv = process.execArgv.filter((argument) => argument !== "--conditions=quorate-source");
}

// Each Node process parses the certificates in `NODE_EXTRA_CA_CERTS` when it starts, which can take
// 0.2 s. Only `npm install` needs them (see release/installed.ts).
process.env["REGISTRY_CA_CERTS"] = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
delete process.env["NODE_EXTRA_CA_CERTS"];

/** A process with tests that takes longer is stopped, and counts as failed. */
const FILE_TIMEOUT_MS = 600_000;

let passed = 0;
const combinedFolder = mkdtempSync(join(tmpdir(), "quorate-tests-"));
process.on("exit", () => rmSync(combinedFolder, { recursive: true }));
const tests = run({ files: [...combine(files, combinedFolder)], concurrency: 2, timeout: FILE_TIMEOUT_MS });
tests.on("test:pass", () => {
  passed += 1;
});
tests.on("test:fail", (event) => {
  if (event.todo === undefined || event.todo === false) process.exitCode = 1;
});
tests.on("end", () => {
  if (passed === 0) process.exitCode = 1;
});
tests.compose(new spec()).pipe(process.stdout);
