import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { finished, quorate } from "../quorate/command.ts";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the examples on applications, tables, queues and deploys compile, and print what they say", async () => {
  const [app, client] = examplesOf("guide/applications.md");
  const [[tables], [jobs, schedule], [migrated], [readme]] = [
    "guide/tables.md",
    "guide/queues.md",
    "guide/deploys.md",
    "../README.md",
  ].map(examplesOf);
  await using folder = exampleFolder();
  const write = (name, text) => (writeFileSync(join(folder.path, name), text), join(folder.path, name));
  await using cluster = await startTestCluster({ app: write("app.ts", app), nodes: 1 });
  const command = (...args) => quorate([...args, "--endpoints", cluster.endpoints.join()]);
  const run = async (program) => {
    const { stdout, stderr } = await runExample(folder.path, program, cluster.endpoints);
    return stdout + stderr;
  };

  assert.equal(await run(jobs), "You owe 100\n{ owed: 101 }\n");
  assert.equal(await run(client), "300\nfalse\n");
  assert.equal(await run(tables), "[ 2, 3, 1 ]\n");
  await cluster.deploy(write("migrated.ts", migrated), { force: true });
  assert.equal((await command("room", "call", "accounts", "ann", '{"charge":300}')).stdout, "850\n");
  await using other = await startTestCluster({ app: write("readme.ts", readme), nodes: 1 });
  const called = await quorate(["room", "call", "wallets", "ann", '{"add":5}', "--endpoints", other.endpoints.join()]);
  assert.equal(called.stdout, "5\n", called.stderr);

  for (const [name, text] of Object.entries({ client, tables, jobs, schedule }))
    write(`${name}.ts`, `declare const endpoints: string[];\n${text}`);
  write(
    "tsconfig.json",
    JSON.stringify({ extends: "../template/tsconfig.json", include: ["."], exclude: ["program.ts"] }),
  );
  const compiled = await finished(spawn("npx", ["tsc", "-p", folder.path]));
  assert.equal(compiled.code, 0, compiled.stdout);
});
