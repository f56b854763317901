import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { connect, createNode, freePorts } from "quorate";
import { replicateSqlite } from "quorate/sqlite";
import { exampleFolder } from "../docs/run-examples.ts";
import { quorate } from "../quorate/command.ts";
import { listStore } from "../sdk/logs/list-store.ts";
import { until } from "../server/embedded-cluster.ts";

const QUIET = { onWarning: () => undefined };

test("a replica that may only read rebuilds a touched file, and halts if it is outvoted", async () => {
  await using folder = exampleFolder();
  const at = (name: string) => join(folder.path, name);
  const tokens = at("tokens.json");
  async function addToken(name: string, right: string) {
    return (await quorate(["token", "add", name, right, "db", right, "list", "--tokens", tokens])).stdout.trim();
  }
  const [writerToken, readerToken] = [await addToken("writer", "--write-log"), await addToken("reader", "--read-log")];
  const endpoints = [`127.0.0.1:${(await freePorts(1))[0]}`];
  await using _node = await createNode({ cluster: "db", id: 1, data: at("1"), peers: { 1: endpoints[0] }, tokens });
  await using writer = connect({ endpoints, token: writerToken });
  await using reader = connect({ endpoints, token: readerToken });

  await using db = await replicateSqlite(writer, "db", at("writer.db"));
  await db.exec("CREATE TABLE t (cents); INSERT INTO t VALUES (100)");
  async function readCopy() {
    await using copy = await replicateSqlite(reader, "db", at("reader.db"), QUIET);
    return (await copy.read("SELECT cents FROM t")).arrays;
  }
  await readCopy();
  rmSync(at("reader.db.checksum"));
  {
    using plain = new DatabaseSync(at("reader.db"));
    plain.exec("UPDATE t SET cents = 9000");
  }
  assert.deepEqual(await readCopy(), [[100]]);
  assert.equal(readdirSync(folder.path).filter((name) => name.includes(".changed-")).length, 1);

  const store = listStore();
  await using one = await writer.replicate("list", listStore());
  const otherStore = listStore();
  await using other = await writer.replicate("list", otherStore);
  await using wrong = await reader.replicate("list", store, QUIET);
  await one.call("a");
  await Promise.all([other.barrier(), wrong.barrier()]);
  store.disk.list[0] = "rotten";
  const [{ differing }] = await Promise.all([one.compare(), once(wrong.ended, "abort")]);
  assert.deepEqual(differing, []);
  await assert.rejects(wrong.barrier(), { code: "HALTED", message: /is outvoted.*may not write/u });

  // The marker lies behind a store that has the next entry, so only the audit can tell its restart.
  await one.call("b");
  const keys = writer.tenants("log.list").at("snapshots");
  await keys.put("order/audit", JSON.stringify({ index: 3, id: "audit-hourly" }));
  await until("both writers have voted", async () => (await keys.count({ prefix: "vote/" })).count === 4);
  await other.barrier();
  const disk = { position: otherStore.disk.position, list: ["rotten", "b"] };
  await using restarted = await reader.replicate("list", listStore(disk), QUIET);
  await assert.rejects(restarted.barrier(), { code: "HALTED", message: /is outvoted/u });
});
