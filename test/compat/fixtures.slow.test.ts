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
import * as sqlite from "quorate/sqlite";
import { sampleRows } from "../abridged.ts";
import { quorate } from "../quorate/command.ts";
import { type Application, APPLICATION_OPTIONS, readApplicationFacts } from "./fixtures/application.ts";
import { LIMITS, readFacts } from "./fixtures/facts.ts";
import { defineLedger, readLedgerFacts } from "./fixtures/ledger.ts";
import { readLogFacts } from "./fixtures/logs.ts";
import { defineHolds, readSpreadFacts } from "./fixtures/spread.ts";
import { readSqliteFacts } from "./fixtures/sqlite.ts";
import { assertLeaseEnded, assertLeaseHolds, readWalletFacts, type StoredLease } from "./fixtures/wallets.ts";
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
  TENTH_RELEASE,
  THIRD_RELEASE,
} from "./releases.ts";

const machines = await loadMachines(PRESENT);
const { account, rooms, wallet, wallets } = machines;
const holds = defineHolds(await PRESENT.library());
const ledger = defineLedger(await PRESENT.library());
const machinesOf = (commit: Commit) => [
  account,
  rooms,
  holds,
  ...(isSince(NINTH_RELEASE, commit) ? [ledger] : []),
  ...(isSince(TENTH_RELEASE, commit) ? [wallet, wallets] : []),
];
const app: Application = await import(join(ROOT, "test/compat/fixtures/app.mjs"));

/** A fixture is written in two phases. Its backup has the early one, and its data folders have both. */
interface Fixture {
  readonly folder: string;
  /** The facts that the release has read after each phase. */
  readonly early: string[];
  readonly late: string[];
  /** The rows of its SQLite. */
  readonly rows?: string[];
  /** One for each phase. */
  readonly leases: StoredLease[];
}

function unpack(t: TestContext, commit: string): Fixture {
  const folder = mkdtempSync(join(tmpdir(), "quorate-fixture-"));
  t.after(() => rmSync(folder, { recursive: true }));
  execFileSync("tar", ["-xzf", join(ROOT, `test/compat/fixtures/${commit}.tar.gz`)], { cwd: folder });
  return { folder, leases: [], ...JSON.parse(readFileSync(join(folder, "facts.json"), "utf8")) };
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

/** A rescue and a restart repeat what other tests do for each release, so an abridged run has the first and the last. */
const SAMPLED = sampleRows(RELEASES, RELEASES.length - 1);
const BOTH_PHASES = ["early", "late"];

for (const commit of RELEASES) {
  const stored = commit === FIRST_RELEASE ? { account } : { account, rooms };
  const read = async (client: Quorate, phases: readonly string[]): Promise<string[]> => [
    ...(await readFacts(client, stored)),
    ...(isSince(THIRD_RELEASE, commit) ? await readSpreadFacts(client, holds) : []),
    ...(isSince(FOURTH_RELEASE, commit) ? await readApplicationFacts(client, app) : []),
    ...(isSince(SIXTH_RELEASE, commit) ? await readLogFacts(client) : []),
    ...(isSince(NINTH_RELEASE, commit) ? await readLedgerFacts(client, ledger) : []),
    ...(isSince(TENTH_RELEASE, commit) ? await readWalletFacts(client, machines, phases) : []),
  ];

  async function assertRestores(fixture: Fixture, file: string, phases: readonly string[]): Promise<void> {
    const { folder, early, late, leases } = fixture;
    const data = join(folder, "restored");
    await restoreSnapshot({ file: join(folder, file), data, nodes: [1], cluster: "restored" });
    await withNodes(commit, "restored", data, await freePorts(1), async (client) => {
      assert.deepEqual(await read(client, phases), phases.includes("late") ? late : early);
      for (const lease of leases.slice(0, phases.length)) await assertLeaseEnded(client, lease);
      assert.equal(await client.keyed(rooms).at("new").call({}), 1);
    });
  }

  const sequel = SAMPLED.includes(commit) ? "new writes survive a restart" : "they take new writes";
  test(`the data folders of release ${commit} open whole, the replicas agree, and ${sequel}`, async (t) => {
    const { folder, late, rows, leases } = unpack(t, commit);
    const ports = await freePorts(3);
    await withNodes(commit, "fixture", folder, ports, async (client, nodes) => {
      if (isSince(FOURTH_RELEASE, commit)) await assertIndexesMatch(ports);
      assert.deepEqual(await read(client, BOTH_PHASES), late);
      for (const lease of leases) await assertLeaseHolds(client, lease);
      // One SQLite goes on from its file, and the other replays the log into a new one.
      for (const file of isSince(NINTH_RELEASE, commit) ? ["early.db", "new.db"] : [])
        assert.deepEqual(await readSqliteFacts(client, sqlite, join(folder, file)), rows, file);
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
    if (!SAMPLED.includes(commit)) return;
    await withNodes(commit, "fixture", folder, ports, async (client) => {
      assert.equal((await client.kv.get("count"))?.text, "17");
    });
  });

  test(`a snapshot of release ${commit} is restored whole`, async (t) => {
    await assertRestores(unpack(t, commit), "early.snap", ["early"]);
  });

  if (!SAMPLED.includes(commit)) continue;

  test(`the stopped nodes of release ${commit} are rescued into a new cluster`, async (t) => {
    const fixture = unpack(t, commit);
    const { folder } = fixture;
    const data = ["1", "2"].map((id) => join(folder, id));
    await saveFolders({
      data,
      file: join(folder, "rescued.snap"),
      machines: machinesOf(commit),
      allowDeploy: isSince(FOURTH_RELEASE, commit),
    });
    await assertRestores(fixture, "rescued.snap", BOTH_PHASES);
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
