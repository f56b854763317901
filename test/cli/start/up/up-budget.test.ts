import assert from "node:assert/strict";
import { mkdirSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseBytes } from "../../../../packages/cli/src/shared/options.ts";
import { planBudget } from "../../../../packages/cli/src/start/up/up-budget.ts";
import { nodeSettings } from "../../../../packages/server/src/node-settings.ts";
import { exampleFolder } from "../../../docs/run-examples.ts";

const LAYOUT = { nodes: [{ id: 1 }, { id: 2 }, { id: 3 }] };

test("up divides the disk among the nodes of a new folder, also at later starts", async () => {
  await using folder = exampleFolder();
  const data = join(folder.path, "data");
  const first = await planBudget(data, LAYOUT, undefined);
  mkdirSync(join(data, "1"), { recursive: true });
  await first.remember();
  const { blocks, bsize } = statfsSync(data);
  for (const { args } of [first, await planBudget(data, LAYOUT, undefined)]) {
    assert.equal(args[0], "--disk-budget");
    assert.ok(parseBytes(args[1]!) <= (blocks * bsize) / 3);
  }
});

test("up sets a budget in the folder of an earlier release only if it is given one", async () => {
  await using folder = exampleFolder();
  mkdirSync(join(folder.path, "1"));
  await (await planBudget(folder.path, LAYOUT, undefined)).remember();
  assert.deepEqual((await planBudget(folder.path, LAYOUT, undefined)).args, []);
  assert.deepEqual((await planBudget(folder.path, LAYOUT, 1e9)).args, ["--disk-budget", "1000000000"]);
});

test("a budget has a unit of bytes, and must leave space for data", () => {
  assert.deepEqual(["7", "2KiB", "1.5 gib", "3MB"].map(parseBytes), [7, 2048, 1.5 * 2 ** 30, 3e6]);
  for (const text of ["", "0", "-1GiB", "5G", "GiB", "20 %"]) assert.throws(() => parseBytes(text), /not a size/u);
  const options = { cluster: "test", id: 1, data: "unused", peers: new Map([[1, "127.0.0.1:7401"]]) };
  assert.throws(() => nodeSettings({ ...options, diskBudgetBytes: 20 }), { code: "BAD_OPTION", message: /67108864/u });
});
