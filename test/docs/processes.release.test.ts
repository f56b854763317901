import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { exampleFolder, examplesOf, reportOf, runExample } from "./run-examples.ts";

const EXAMPLES = examplesOf("guide/processes.md");
const PAXOS = EXAMPLES[0]!;
const OF_HOST = EXAMPLES.find((example) => example.includes('"./host.ts"'))!;
const HOST = examplesOf("low-level/paxos-engine.md")[0]!;

test("the guide's Paxos chooses two values, and holds in the same runs once it stores its promises", async () => {
  await using folder = exampleFolder();
  const report = reportOf(await runExample(folder.path, PAXOS, []));
  assert.match(report, /^U1 in seed \d+: both "value of [pq]" and "value of [pq]" are chosen\n/u);
  assert.match(report, /[abc] (?:is killed|loses power|and all other)[^]*gets \{type: "accepted"/u);
  const seeds = /seed (\d+)/u.exec(report)![1]!;
  const mended = PAXOS.replace(/\/\/ The bug: `(.*)`.*/u, "$1").replace("nodes: 0,", `nodes: 0, seeds: ${seeds},`);
  assert.match((await runExample(folder.path, mended, [])).stderr, /^simulate: no failure/u);
});

test("the manual's host of the engine holds", async () => {
  await using folder = exampleFolder();
  writeFileSync(join(folder.path, "host.ts"), HOST);
  const { stderr } = await runExample(folder.path, OF_HOST.replace("seeds: 20", "seeds: 4"), []);
  assert.match(stderr, /^simulate: no failure in 4 runs/u);
});

test("the manual's host of the engine fails if it forgets its writes", async () => {
  await using folder = exampleFolder();
  writeFileSync(join(folder.path, "host.ts"), HOST);
  const forgetful = OF_HOST.replace("await disk.read()", "[]").replace("nodes: 0,", "nodes: 0, shrinkSeconds: 0,");
  assert.match(reportOf(await runExample(folder.path, forgetful, [])), /^[UX]1 in seed/u);
});
