import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));

/** Runs a program that has `check(initial, apply)`, which returns the message of the first check that fails. */
function runProgram(t: TestContext, program: string): Promise<{ stdout: string; stderr: string }> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-fresh-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(ROOT, join(folder, "node_modules/quorate"));
  writeFileSync(
    join(folder, "program.mjs"),
    `import { fromReducer } from "quorate";
     import { machineSuite } from "quorate/machine/suite";
     function check(initial, apply) {
       const checks = machineSuite(fromReducer({ name: "m", version: 1, initial, apply }), { command: () => 0, runs: 2, steps: 3 });
       try {
         for (const { run } of checks) run();
         return "passes";
       } catch (error) {
         return error.message.split("\\n")[0];
       }
     }
     ${program}`,
  );
  const env = { ...process.env, TZ: "UTC", LC_ALL: "C", NODE_TEST_CONTEXT: undefined };
  return promisify(execFile)(process.execPath, ["program.mjs"], { cwd: folder, env });
}

test("the suite finds what a module has read from its process, its date, its zone and its locale", async (t) => {
  const { stdout } = await runProgram(
    t,
    `const loaded = { pid: process.pid, year: new Date().getUTCFullYear(), start: +new Date(2020, 0), text: 0.5.toLocaleString() };
     console.log(check(null, () => [loaded, null]));
     console.log(check(null, () => [null, loaded.text]));`,
  );
  const [state, result] = stdout.split("\n");
  for (const part of [/in a fresh process/, /state\.pid is/, /state\.year is/, /state\.start is/])
    assert.match(state!, part);
  assert.match(result!, /the result at revision \d is "0,5", not "0\.5"/);
});

test("a random initial state and the default locale pass, and only the test around the suite runs again", async (t) => {
  const { stdout, stderr } = await runProgram(
    t,
    `import { describe, test } from "node:test";
     const { compare } = new Intl.Collator();
     const numbers = new Intl.NumberFormat();
     const read = () => [
       ["ı", "i", "I"].sort(compare), "ı".localeCompare("i"), "i".toLocaleUpperCase(), numbers.formatToParts(0.5), navigator.language,
       [0.5, 1000n, new Date(0)].toLocaleString(), 0.5.toLocaleString("xx"), new Intl.ListFormat([]).format(["a", "b"]),
       Temporal.Now.instant().toLocaleString(), Temporal.Now.plainDateISO().toLocaleString(), Date(),
     ];
     test("another test", () => process.env.TZ === "UTC" || process.exit(1));
     describe("a (group)", () => test("the suite", () => console.log(check(crypto.randomUUID(), (id) => [id, [id, read()]]))));`,
  );
  assert.match(stdout, /^passes$/mu);
  assert.equal(stderr, "");
});

test("the suite passes with a warning if the file cannot run again", async (t) => {
  const { stdout, stderr } = await runProgram(
    t,
    `import { mkdirSync } from "node:fs";
     mkdirSync("once");
     console.log(check(0, (sum) => [sum + 1, null]));`,
  );
  assert.equal(stdout, "passes\n");
  assert.match(stderr, /only within this process.*EEXIST/);
});

test("a process without machines keeps its Date and plain buffers, and a later machine still notices a pool", async (t) => {
  const { stdout } = await runProgram(
    t,
    `const pool = crypto.getRandomValues(new Uint8Array(256));
     console.log(Object.hasOwn(pool, "length"), /native code/.test(Date.prototype.getHours), /function Date/.test(Date));
     console.log(check(0, () => [pool[pool.length - 1], null]));`,
  );
  assert.match(stdout, /^false true true\n.*had in stock/);
});
