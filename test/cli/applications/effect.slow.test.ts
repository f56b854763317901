import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, fromReducer, keyed, startTestCluster } from "quorate";
import { exampleFolder } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";

const MACHINE = `import { fromReducer, keyed, refuse } from "quorate";
export const notes = keyed(fromReducer({ name: "notes", version: 1, effects: true, initial: "", apply(text, command, at, room) {
  if (command === "bad") refuse("no bad notes");
  if (command === "send") for (const note of ["bad", "good"]) room.send("notes", "b", note);
  if (command === "append") room.append("feed", { cents: 5 });
  return [command, null];
} }));`;

test("an operator sees a failed effect in the status, lists it, retries it and drops it", async () => {
  await using folder = exampleFolder();
  const file = join(folder.path, "notes.mjs");
  writeFileSync(file, MACHINE);
  await using cluster = await startTestCluster({ nodes: 1, groups: 2, machines: [file] });
  await using q = connect(cluster.endpoints);
  const run = (...args: string[]) => quorate([...args, "--endpoints", cluster.endpoints.join()]);
  const notes = q.keyed(keyed(fromReducer({ name: "notes", version: 1, initial: "", apply: (text) => [text, null] })));
  await notes.at("a").call("send");
  let rows: { effect: string; content: string; reason: string }[] = [];
  while (rows.length === 0) rows = JSON.parse((await run("effect", "list", "--json")).stdout);
  const { effect, content, reason } = rows[0]!;
  assert.deepEqual([rows.length, content], [1, "'bad'"]);
  assert.match(reason, /no bad notes/);
  const status = await run("status");
  assert.match(status.stdout + status.stderr, /effects: 1 failed, of 2 pending/);
  assert.match((await run("effect", "list", "--all")).stdout, /notes "a" +notes "b" +'good'/);
  assert.equal((await run("effect", "retry", effect)).stdout, `effect ${effect} is tried again\n`);
  assert.equal((await run("effect", "drop", effect)).stdout, `effect ${effect} was dropped\n`);
  for await (const text of notes.at("b").watch()) if (text === "good") break;
  assert.match((await run("effect", "drop", effect)).stderr, /there is no failed effect/);

  for (const key of ["a", "c", "d"]) await notes.at(key).call("send");
  const list = async (...flags: string[]) => JSON.parse((await run("effect", "list", "--json", ...flags)).stdout);
  while ((await list()).length < 3);
  assert.equal((await list("--from", "notes", "--from-key", "c")).length, 2);
  assert.equal((await run("effect", "retry", "--to", "notes")).stdout, "3 effects tried again\n");
  for (const [flags, message] of [
    [[], /name either one effect, or select/],
    [[effect, "--to", "notes"], /name either one effect, or select/],
    [["--to-key", "b"], /--to-key needs --to/],
    [["--to", "notes", "--to-key", ""], /--to-key is empty/],
    [["--to", "notes", "--to", "other"], /only once/],
    [["--to", "notes", "--to-log", "feed"], /one target/],
    [["--to-queue", "b"], /no such pending effect/],
  ] as const)
    assert.match((await run("effect", "drop", ...flags)).stderr, message);
  assert.equal((await run("effect", "drop", "--to", "notes", "--to-key", "b")).stdout, "6 effects dropped\n");
  assert.deepEqual(await list("--all"), []);

  await q.keyspace("log.feed").put("entry/x", "no entry");
  await notes.at("a").call("append");
  assert.match((await run("effect", "list", "--to-log", "feed")).stdout, /notes "a" +log "feed" +\{ cents: 5 \}/);
  assert.equal((await run("effect", "drop", "--to-log", "feed")).stdout, "1 effect dropped\n");
});
