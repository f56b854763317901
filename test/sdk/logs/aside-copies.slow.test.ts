import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts } from "quorate";
import { exampleFolder } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";
import { listStore } from "./list-store.ts";

test("the commands in the warning export and delete the copy of an outvoted store", async () => {
  await using folder = exampleFolder();
  const endpoints = [`127.0.0.1:${(await freePorts(1))[0]}`];
  await using _node = await createNode({
    cluster: "db",
    id: 1,
    data: join(folder.path, "1"),
    peers: { 1: endpoints[0] },
  });
  await using q = connect({ endpoints });
  const [store, warnings] = [listStore(), []];
  const options = { name: "lists", onWarning: (text) => warnings.push(text) };
  await using good = await q.replicate("db", listStore(), options);
  await using other = await q.replicate("db", listStore(), options);
  await using bad = await q.replicate("db", store, options);
  await good.call("a");
  await Promise.all([other.barrier(), bad.barrier()]);
  store.disk.list.push("rötten".repeat(100_000));
  const saved = Buffer.from(JSON.stringify(store.disk));
  await good.compare();
  await bad.barrier({ timeoutMs: 60_000 });

  const file = join(folder.path, "aside.jsonl");
  for (const [, command] of warnings.join().matchAll(/"quorate (kv [^"]+)"/gu)) {
    const words = command.split(" ").map((word) => (word === "aside.jsonl" ? file : word));
    await quorate([...words, "--endpoints", endpoints[0]]);
  }
  const lines = readFileSync(file, "utf8").trim().split("\n");
  const entries = lines.map((line) => JSON.parse(line));
  const chunks = entries
    .filter(({ key }) => key.startsWith("store/lists/aside/1/chunk/"))
    .map(({ value, base64 }) => (value === null ? Buffer.from(base64, "base64") : Buffer.from(value)));
  assert.ok(Buffer.concat(chunks).equals(saved), "the chunks are what save has returned");
  assert.equal(JSON.parse(entries.find(({ key }) => key.endsWith("/head")).value).bytes, saved.length);
  assert.deepEqual(await q.tenants("log.db").at("snapshots").count({ prefix: "store/lists/aside/" }), { count: 0 });
});
