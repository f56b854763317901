import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { quorate } from "../quorate/command.ts";

test("the commands on the page on ranges split, list and merge a keyspace, and add groups", async () => {
  const page = readFileSync(new URL("../../docs/operating/ranges.md", import.meta.url), "utf8");
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  const run = (args: readonly string[]) => quorate(args, { QUORATE_ENDPOINTS: cluster.endpoints.join(",") });
  let output = "";
  for (const [, line] of page.matchAll(/^quorate (.*?)(?: +#.*)?$/gmu)) {
    const { code, stdout, stderr } = await run(line!.split(" "));
    assert.equal(code, 0, `${line}\n${stderr}`);
    output += stdout;
  }
  assert.match(output, /\/orders\/\/2027 +\S+ +3 +1 +1 .* split by hand\n/u);
  assert.match(output, /group 3 to group 2: .*\nmerged\n[^]*added groups 4, 5\n/u);
  assert.equal((await run(["kv", "get", "--keyspace", "orders", "2027/1"])).stdout.trim(), "open");
  for (const args of [[], ["--keyspace", "a/b"], ["--machine", "none"], ["--keyspace", "empty"]])
    assert.notEqual((await run(["range", "split", ...args])).code, 0, args.join(" "));
});
