/** Runs the examples of the guide on simulation, and `simulated.js`, as tests of each runner. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { transformSync } from "esbuild";
import { sampleRows } from "../abridged.ts";
import { examplesOf } from "../docs/run-examples.ts";
import { BIN, finished } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { ROOT } from "../runner/find.ts";

const TOOLS = join(ROOT, ".ci/runtimes/node_modules");
const JEST = join(TOOLS, "jest/bin/jest.js");
const VITEST = join(TOOLS, "vitest/vitest.mjs");
const TIMEOUT_MS = limitMs(180_000);
const IMPORT = /^import .*\n/gmu;

const RUNNERS = [
  { name: "node:test", format: "esm", head: `import { test } from "node:test";`, command: ["--test"] },
  {
    name: "vitest",
    format: "esm",
    needs: VITEST,
    command: [VITEST, "run", "--globals", `--testTimeout=${TIMEOUT_MS}`],
    inOneProcess: ["--pool=threads"],
  },
  { name: "Jest", format: "cjs", needs: JEST, command: [JEST, "-i", "--transform={}", `--testTimeout=${TIMEOUT_MS}`] },
] as const;

/** Each test imports the simulator itself, because the first one must store some functions before that. */
function joinAsTests(programs: readonly string[]): string {
  const tests = programs.map((program, index) => {
    const body = program.replace(IMPORT, (line) =>
      line.includes("quorate/sim") ? line.replace(/import (.*) from (.*);/u, "const $1 = await import($2);") : "",
    );
    return `test("program ${index + 1}", async () => {\n${body}});`;
  });
  const imports = programs.flatMap((program) => program.match(IMPORT) ?? []);
  return [...new Set(imports.filter((line) => !line.includes("quorate/sim"))), ...tests].join("\n");
}

/** Shrinking takes most of the time, and the test of the guide covers it. */
function withoutShrinking(example: string): string {
  return example.replace("simulate({", "simulate({ shrinkSeconds: 0,");
}

for (const { name, format, command, ...runner } of sampleRows(RUNNERS)) {
  const skip = "needs" in runner && !existsSync(runner.needs) && `${name} is missing: run npm ci --prefix .ci/runtimes`;
  test(`simulations work under ${name}`, { skip }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-runner-"));
    t.after(() => rmSync(folder, { recursive: true }));
    mkdirSync(join(folder, "node_modules"));
    symlinkSync(ROOT, join(folder, "node_modules/quorate"));
    // Version 5 is an ES module, which Jest does not load by default.
    const libraries = { "fast-check": name === "Jest" ? "fast-check-4" : "fast-check", pino: "pino" };
    for (const [library, installed] of Object.entries(libraries))
      symlinkSync(join(ROOT, "node_modules", installed), join(folder, "node_modules", library));
    const write = (file: string, code: string): void =>
      writeFileSync(
        join(folder, file),
        transformSync(code, { loader: "ts", format, supported: { "dynamic-import": format === "esm" } }).code,
      );
    const programs = [
      readFileSync(join(ROOT, "test/runtimes/simulated.js"), "utf8"),
      ...examplesOf("guide/simulate.md").map(withoutShrinking),
    ];
    writeFileSync(join(folder, "package.json"), JSON.stringify({ type: format === "esm" ? "module" : "commonjs" }));
    write("late.js", "export const answer = 42;");
    write("program.test.js", ("head" in runner ? runner.head : "") + joinAsTests(programs));

    const options = { cwd: folder, env: { NO_COLOR: "1", TMPDIR: folder }, timeout: TIMEOUT_MS };
    const { code, stdout, stderr } = await finished(spawn(process.execPath, command, options));
    assert.equal(code, 1, stdout + stderr);
    assert.match(stdout, /from pino/u);
    assert.match(stdout + stderr, /\bfail 1$|Tests:? +1 failed/mu, "only the guide's bank fails");
    assert.match(
      stdout + stderr,
      /U1 in seed \d+: the accounts hold -?\d+ together\n[^]*"accounts\/ann".*program\.test\.js:\d+/u,
    );
    assert.match(stdout + stderr, /locks lost: 1/u);

    write(
      "till.test.js",
      examplesOf("guide/long-searches.md")[0]!.replace(/.*"node:test";/u, "head" in runner ? "$&" : ""),
    );
    const [file, ...args] = [
      ...("needs" in runner ? command : []),
      ...("inOneProcess" in runner ? runner.inOneProcess : []),
      "till.test.js",
    ];
    const search = [BIN, "simulate", file!, "--seeds=4", "--jobs=1", "--", ...args];
    const searched = await finished(spawn(process.execPath, search, options));
    assert.match(searched.stdout, /cents were rounded[^]* in 4 runs/u, searched.stderr);
  });
}
