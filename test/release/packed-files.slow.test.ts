import assert from "node:assert/strict";
import { test } from "node:test";
import { ROOT, succeeds } from "./installed.ts";

test("the package has its licence, its manual and its build, and no sources", async () => {
  const packed = JSON.parse(await succeeds(ROOT, "npm", "pack", "--dry-run", "--json", "--ignore-scripts"));
  const [{ files }] = Object.values(packed);
  const paths = files.map(({ path }) => path);
  const top = new Set(paths.map((path) => path.split("/")[0]).filter((name) => !name.endsWith(".md")));
  const folders = ["bench", "bin", "clients", "deploy", "dist", "docs", "examples"];
  assert.deepEqual(top, new Set(["LICENSE", ...folders, "package.json", "packages", "sim", "template"]));
  const filesIn = (folder) => paths.filter((path) => path.startsWith(`${folder}/`)).sort();
  assert.deepEqual(filesIn("packages/log"), ["packages/log/FORMAT.md", "packages/log/README.md"]);
  const clients = await succeeds(ROOT, "git", "ls-files", "--cached", "--others", "--exclude-standard", "clients");
  assert.deepEqual(filesIn("clients"), clients.trim().split("\n").sort());
  for (const folder of ["bench", "packages/kv", "packages/lock", "packages/paxos", "sim"])
    assert.deepEqual(filesIn(folder), [`${folder}/README.md`]);
});
