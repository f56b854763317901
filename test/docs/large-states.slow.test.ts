import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

const [bank, client] = examplesOf("guide/large-states.md");
const [wallet] = examplesOf("reference/named-commands.md");
const [visits] = examplesOf("reference/persistent-map.md");
const [stock] = examplesOf("reference/hand-written-machines.md");

function folderWithMachines() {
  const folder = exampleFolder();
  for (const [name, code] of Object.entries({ bank, visits, stock, wallet }))
    writeFileSync(join(folder.path, `${name}.ts`), code!);
  return folder;
}

test("the bank on the page on large states applies a repeated request once", async () => {
  await using folder = folderWithMachines();
  await using cluster = await startTestCluster({ nodes: 1, machines: [join(folder.path, "bank.ts")] });
  const { code, stdout, stderr } = await runExample(folder.path, client!, cluster.endpoints);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "500\n".repeat(4));
});

test("the manual's machines pass their suites, also across the move to a map", async () => {
  await using folder = folderWithMachines();
  const program = `
    import { fromReducer } from "quorate";
    import { machineSuite } from "quorate/machine/suite";
    import { bank } from "./bank.ts";
    import { stock } from "./stock.ts";
    import { wallet } from "./wallet.ts";
    import { visits } from "./visits.ts";

    const word = (random) => "abcdef"[Math.floor(random() * 6)];
    const previous = fromReducer({ name: "visits", version: 1, initial: {}, apply: visits.reducer.apply });
    const checks = [
      machineSuite(bank, { runs: 2, query: (random) => ["balance", word(random)], command: (random) => ["deposit", { account: word(random), cents: 5 }] }),
      machineSuite(wallet, { runs: 2, query: () => ["balance"], command: (random) => ["pay", 1 + Math.floor(random() * 99)] }),
      machineSuite(visits, { runs: 2, previous, command: word }),
      machineSuite(stock, { runs: 2, query: word, command: (random) => [word(random), Math.floor(random() * 9) - 4] }),
    ];
    for (const { run } of checks.flat()) run();`;
  const { code, stderr } = await runExample(folder.path, program, []);
  assert.equal(code, 0, stderr);
});
