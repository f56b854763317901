import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, saveSnapshot, startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the program on the page on transactions prints what it says, is counted, and its cluster can be saved", async () => {
  const [machine, program, ...others] = examplesOf("low-level/transactions.md");
  assert.equal(others.length, 0);
  await using folder = exampleFolder();
  const file = join(folder.path, "accounts.ts");
  writeFileSync(file, machine!);
  await using cluster = await startTestCluster({ nodes: 1, machines: [file] });
  const { code, stdout, stderr } = await runExample(folder.path, program!, cluster.endpoints);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "[ 70, 30 ]\nnot enough money\n65\ntrue\n");
  const pages = await Promise.all(
    cluster.endpoints.map(async (endpoint) => (await fetch(`${endpoint.replace("ws:", "http:")}/metrics`)).text()),
  );
  const attempts = (outcome: string) =>
    [
      ...pages
        .join("")
        .matchAll(new RegExp(`^quorate_transaction_attempts_total\\{.*outcome="${outcome}".*\\} (\\d+)$`, "gmu")),
    ].reduce((sum, [, count]) => sum + Number(count), 0);
  assert.deepEqual([attempts("committed"), attempts("refused")], [3, 1]);
  await using q = connect(cluster.endpoints);
  const saved = await saveSnapshot(q, { endpoints: cluster.endpoints, file: join(folder.path, "saved") });
  assert.ok(saved.keyedGroups.length > 1);
});
