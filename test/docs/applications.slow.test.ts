import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { finished, quorate } from "../quorate/command.ts";
import { ROOT } from "../runner/find.ts";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the examples of the guide to applications compile, and print what they say", async () => {
  const [app, client] = examplesOf("guide/applications.md");
  const [[tables, watch, numbers, prices], [jobs, keys], [schedule], [migrated], [transactions], [effects]] = [
    "guide/tables.md",
    "guide/queues.md",
    "guide/schedules.md",
    "guide/deploys.md",
    "guide/transactions.md",
    "guide/effects.md",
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
  assert.equal(await run(keys), "true\nfalse\n");
  assert.equal(await run(client), "300\nfalse\n");
  assert.equal(await run(tables), "order\n2\n");
  for (const silent of [watch, numbers, prices]) assert.equal(await run(silent), "");
  assert.equal(await run(transactions), "1\n");
  assert.equal(await run(effects), "");
  while (!(await command("effect", "list")).stdout.includes("over the limit"));
  const pending = await command("effect", "list", "--to", "quorate.app", "--to-key", "accounts/cat");
  assert.match(pending.stdout, /reminders\/invoice 2/u);
  await cluster.deploy(write("migrated.ts", migrated), { force: true });
  assert.equal((await command("room", "call", "accounts", "ann", '{"charge":300}')).stdout, "850\n");

  for (const [name, text] of Object.entries({
    client,
    tables,
    watch,
    numbers,
    prices,
    jobs,
    keys,
    schedule,
    transactions,
    effects,
  }))
    write(`${name}.ts`, `declare const endpoints: string[];\n${text}`);
  write(
    "tsconfig.json",
    JSON.stringify({ extends: "../template/tsconfig.json", include: ["."], exclude: ["program.ts"] }),
  );
  const compiled = await finished(spawn(join(ROOT, "node_modules/.bin/tsc"), ["-p", folder.path]));
  assert.equal(compiled.code, 0, compiled.stdout);
});
