import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { lstatSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { writeProject } from "./project.ts";

const INSTALLED = fileURLToPath(new URL("../../../../node_modules", import.meta.url));
/** Libraries change the built-in objects, so they get a process apart from the test runner. */
const PROGRAM = `import { writeSync } from "node:fs"; import { pathToFileURL } from "node:url"; import { findFailure } from "quorate/sim";
  const failures = {};
  for (const name of process.argv.splice(2)) {
    globalThis.wanted = { name, isLoaded: false };
    const options = { nodes: 0, faults: [], seeds: 1, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
    const { failure } = await findFailure({ ...options, processes: { worker: pathToFileURL("worker.mjs") } });
    if (failure !== null || !wanted.isLoaded) failures[name] = failure?.witness ?? "it has exited";
  }
  writeSync(3, JSON.stringify(failures));`;

/** The links are the packages of this workspace. */
function listPackages(): string[] {
  return readdirSync(INSTALLED)
    .filter((name) => !name.startsWith("."))
    .flatMap((name) =>
      name.startsWith("@") ? readdirSync(join(INSTALLED, name)).map((each) => `${name}/${each}`) : name,
    )
    .filter((name) => lstatSync(join(INSTALLED, name)).isDirectory());
}

test("a process imports each installed package that Node imports", (t) => {
  const program = writeProject(t, {
    "main.mjs": PROGRAM,
    "app/worker.mjs": "export default async () => { await import(wanted.name); wanted.isLoaded = true; };",
  });
  const cwd = fileURLToPath(new URL("app", program));
  symlinkSync(INSTALLED, join(cwd, "node_modules"));
  const node = (...values: string[]) =>
    spawnSync(process.execPath, values, { cwd, encoding: "utf8", stdio: ["ignore", "pipe", "pipe", "pipe"] });
  // The import of tsx connects to a real socket, which a run must not do.
  const names = listPackages().filter((name) => name !== "tsx");
  const { status, stderr, output } = node(fileURLToPath(program), ...names);
  assert.equal(status, 0, stderr);
  const failures = Object.entries(JSON.parse(output[3]!) as Record<string, string>);
  t.diagnostic(`${names.length - failures.length} of ${names.length} packages were imported`);
  const isImportedByNode = (name: string): boolean =>
    node("--input-type=module", "--eval", `import "${name}"; console.log("imported");`).stdout.endsWith("imported\n");
  assert.deepEqual(
    failures.filter(([name]) => isImportedByNode(name)),
    [],
  );
  assert.ok(failures.length < names.length / 2);
});
