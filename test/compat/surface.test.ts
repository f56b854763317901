/**
 * `QUORATE_REWRITE=1 npm test -- test/compat/surface.test.ts` pins what was added. It never removes
 * a line: delete one by hand only if the change breaks no program.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { createProgram } from "../../packages/cli/src/program.ts";
import { ROOT } from "./releases.ts";
import { commandFacts, exportFacts } from "./surface.ts";

const FILE = join(ROOT, "test/compat/surface.txt");
const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

test("no exported name, public type, command or flag of a release is removed or changed", async () => {
  const facts = new Set([...exportFacts(ROOT), ...commandFacts(await createProgram("all"))]);
  for (const entry of Object.keys(manifest.exports).filter((name) => !name.endsWith(".json"))) {
    const name = `quorate${entry.slice(1)}`;
    for (const value of Object.keys(createRequire(import.meta.url)(name))) facts.add(`value ${name} ${value}`);
  }
  const pinned = readFileSync(FILE, "utf8").split("\n").filter(Boolean);
  if (process.env["QUORATE_REWRITE"] === "1")
    writeFileSync(FILE, `${[...new Set([...pinned, ...facts])].sort().join("\n")}\n`);
  assert.ok(pinned.length > 0);
  assert.deepEqual(
    pinned.filter((fact) => !facts.has(fact)),
    [],
  );
});

test("the declarations mark a leaked internal as deprecated, where users import it", () => {
  const declarations = readFileSync(join(ROOT, "dist/types/machine/legacy-exports.d.ts"), "utf8");
  assert.match(declarations, /@deprecated Internal\. \*\/\s*crc32c,/u);
});

test("a node reports the version of the package in its status and its metrics", async () => {
  await using cluster = await startTestCluster();
  const endpoint = cluster.endpoints[0]!;
  await using client = connect(cluster.endpoints);
  assert.equal((await client.client.status(endpoint)).version, manifest.version);
  const metrics = await (await fetch(`${endpoint.replace("ws:", "http:")}/metrics`)).text();
  assert.match(metrics, new RegExp(`^quorate_build_info\\{.*version="${manifest.version}".*\\} 1$`, "mu"));
});
