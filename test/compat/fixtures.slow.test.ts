import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import {
  connect,
  createNode,
  freePorts,
  jobQueue,
  type Quorate,
  type EmbeddedNode,
  restoreSnapshot,
  saveFolders,
} from "quorate";
import { quorate } from "../quorate/command.ts";
import { type Application, APPLICATION_OPTIONS, readApplicationFacts } from "./fixtures/application.ts";
import { LIMITS, readFacts } from "./fixtures/facts.ts";
import { defineLedger, readLedgerFacts } from "./fixtures/ledger.ts";
import { readLogFacts } from "./fixtures/logs.ts";
import { defineHolds, readSpreadFacts } from "./fixtures/spread.ts";
import { readSqliteFacts } from "./fixtures/sqlite.ts";
import { until } from "./processes.ts";
import {
  type Commit,
  FIRST_RELEASE,
  FOURTH_RELEASE,
  isSince,
  loadMachines,
  NINTH_RELEASE,
  PRESENT,
  RELEASES,
  ROOT,
  SIXTH_RELEASE,
  THIRD_RELEASE,
} from "./releases.ts";

const { account, rooms } = await loadMachines(PRESENT);
const holds = defineHolds(await PRESENT.library());
const ledger = defineLedger(await PRESENT.library());
const machinesOf = (commit: Commit) => [account, rooms, holds, ...(isSince(NINTH_RELEASE, commit) ? [ledger] : [])];
const app: Application = await import(join(ROOT, "test/compat/fixtures/app.mjs"));

function unpack(t: TestContext, commit: string): { folder: string; early: string[]; late: string[]; rows?: string[] } {
  const folder = mkdtempSync(join(tmpdir(), "quorate-fixture-"));
  t.after(() => rmSync(folder, { recursive: true }));
  execFileSync("tar", ["-xzf", join(ROOT, `test/compat/fixtures/${commit}.tar.gz`)], { cwd: folder });
  return { folder, ...JSON.parse(readFileSync(join(folder, "facts.json"), "utf8")) };
}

async function withNodes(
  commit: Commit,
  cluster: string,
  folder: string,
  ports: readonly number[],
  use: (client: Quorate, nodes: readonly EmbeddedNode[]) => Promise<void>,
): Promise<void> {
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const failures: unknown[] = [];
  const options = isSince(FOURTH_RELEASE, commit) ? APPLICATION_OPTIONS : { limits: LIMITS };
  const common = { cluster, peers, machines: machinesOf(commit), groups: 2, ...options, onError: () => undefined };
  const nodes = await Promise.all(
    [...peers.keys()].map((id) =>
      createNode({ ...common, id, data: join(folder, String(id)), onFailed: (error) => failures.push(error) }),
    ),
  );
  const client = connect([...peers.values()]);
  try {
    await use(client, nodes);
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
  }
  assert.deepEqual(failures, []);
}

/** Compares the stored indexes with their records. Only commands can reach an index without a name. */
async function assertIndexesMatch(ports: readonly number[]): Promise<void> {
  const endpoints = ports.map((port) => `127.0.0.1:${port}`).join();
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await quorate([...args, "--endpoints", endpoints, "--timeout", "1m"]);
    assert.equal(code, 0, `${stdout}${stderr}`);
    return stdout;
  };
  assert.match(await run("table", "status", "invoices"), /customer.*: built/u);
  assert.match(await run("verify"), /^keyspace +table\.invoices /mu);
}

for (const commit of RELEASES) {
  const stored = commit === FIRST_RELEASE ? { account } : { account, rooms };
  const read = async (client: Quorate): Promise<string[]> => [
    ...(await readFacts(client, stored)),
    ...(isSince(THIRD_RELEASE, commit) ? await readSpreadFacts(client, holds) : []),
    ...(isSince(FOURTH_RELEASE, commit) ? await readApplicationFacts(client, app) : []),
    ...(isSince(SIXTH_RELEASE, commit) ? await readLogFacts(client) : []),
    ...(isSince(NINTH_RELEASE, commit) ? await readLedgerFacts(client, ledger) : []),
  ];

  async function assertRestores(folder: string, file: string, facts: readonly string[]): Promise<void> {
    const data = join(folder, "restored");
    await restoreSnapshot({ file: join(folder, file), data, nodes: [1], cluster: "restored" });
    await withNodes(commit, "restored", data, await freePorts(1), async (client) => {
      assert.deepEqual(await read(client), facts);
      assert.equal(await client.keyed(rooms).at("new").call({}), 1);
    });
  }

  test(`the data folders of release ${commit} open whole, the replicas agree, and new writes survive a restart`, async (t) => {
    const { folder, late } = unpack(t, commit);
    const ports = await freePorts(3);
    await withNodes(commit, "fixture", folder, ports, async (client, nodes) => {
      if (isSince(FOURTH_RELEASE, commit)) await assertIndexesMatch(ports);
      assert.deepEqual(await read(client), late);
      assert.equal(await client.lock.tryAcquire("late/held"), null);
      assert.equal((await client.kv.increment("count")).value, 17);
      assert.equal(await client.machine(account).call({ add: 1 }), 2 ** 34 + 1);
      assert.equal(await client.keyed(rooms).at("new").call({}), 1);
      await until(
        "all nodes have applied the same",
        () => new Set(nodes.map((node) => node.status().applied)).size === 1,
      );
      assert.equal(new Set(nodes.map((node) => node.status().digest)).size, 1);
      const states = await Promise.all(
        nodes.map((_, index) => client.machine(account).read(null, { level: "stale", at: index + 1 })),
      );
      assert.equal(new Set(states.map((state) => JSON.stringify(state))).size, 1);
    });
    await withNodes(commit, "fixture", folder, ports, async (client) => {
      assert.equal((await client.kv.get("count"))?.text, "17");
    });
  });

  test(`a snapshot of release ${commit} is restored whole`, async (t) => {
    const { folder, early } = unpack(t, commit);
    await assertRestores(folder, "early.snap", early);
  });

  test(`the stopped nodes of release ${commit} are rescued into a new cluster`, async (t) => {
    const { folder, late } = unpack(t, commit);
    const data = ["1", "2"].map((id) => join(folder, id));
    await saveFolders({
      data,
      file: join(folder, "rescued.snap"),
      machines: machinesOf(commit),
      allowDeploy: isSince(FOURTH_RELEASE, commit),
    });
    await assertRestores(folder, "rescued.snap", late);
  });

  if (!isSince(NINTH_RELEASE, commit)) continue;

  test(`the SQLite of release ${commit} goes on from its file, and replays into a new one`, async (t) => {
    const { folder, rows } = unpack(t, commit);
    const sqlite = await import("quorate/sqlite");
    await withNodes(commit, "fixture", folder, await freePorts(3), async (client) => {
      for (const file of ["early.db", "new.db"])
        assert.deepEqual(await readSqliteFacts(client, sqlite, join(folder, file)), rows, file);
    });
  });
}

test("the entries of 0.8.0 keep the default of a reducer's own parameter, and new ones pass the room", async (t) => {
  const { folder } = unpack(t, NINTH_RELEASE);
  await withNodes(NINTH_RELEASE, "fixture", folder, await freePorts(3), async (client, nodes) => {
    await until("the new versions are in force", () =>
      nodes.map((node) => node.status()).every(({ upgrade, leader }) => upgrade === "" && leader !== 0),
    );
    await client.machine(ledger).call("new");
    const types = Object.fromEntries(await client.machine(ledger).read(null));
    assert.deepEqual(types, { early: "number", late: "number", new: "object" });
    assert.equal(await jobQueue(client, "reminders").cancel("early"), true);
  });
});

test("a log of the first release is not read without the machines that it has commands for", async (t) => {
  const { folder } = unpack(t, FIRST_RELEASE);
  await assert.rejects(saveFolders({ data: [join(folder, "1")], file: join(folder, "part.snap") }), {
    code: "UNKNOWN_MACHINE",
    message: /commands for machine "account"/u,
  });
});
