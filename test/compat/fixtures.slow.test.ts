import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect, createNode, freePorts, type Quorate, type EmbeddedNode, restoreSnapshot, saveFolders } from "quorate";
import { type Application, APPLICATION_OPTIONS, readApplicationFacts } from "./fixtures/application.ts";
import { LIMITS, readFacts } from "./fixtures/facts.ts";
import { readLogFacts } from "./fixtures/logs.ts";
import { defineHolds, readSpreadFacts } from "./fixtures/spread.ts";
import { until } from "./processes.ts";
import {
  type Commit,
  FIRST_RELEASE,
  FOURTH_RELEASE,
  isSince,
  loadMachines,
  PRESENT,
  RELEASES,
  ROOT,
  SIXTH_RELEASE,
  THIRD_RELEASE,
} from "./releases.ts";

const { account, rooms } = await loadMachines(PRESENT);
const holds = defineHolds(await PRESENT.library());
const machines = [account, rooms, holds];
const app: Application = await import(join(ROOT, "test/compat/fixtures/app.mjs"));

function unpack(t: TestContext, commit: string): { folder: string; early: string[]; late: string[] } {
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
  const common = { cluster, peers, machines, groups: 2, ...options, onError: () => undefined };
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

for (const commit of RELEASES) {
  const stored = commit === FIRST_RELEASE ? { account } : { account, rooms };
  const read = async (client: Quorate): Promise<string[]> => [
    ...(await readFacts(client, stored)),
    ...(isSince(THIRD_RELEASE, commit) ? await readSpreadFacts(client, holds) : []),
    ...(isSince(FOURTH_RELEASE, commit) ? await readApplicationFacts(client, app) : []),
    ...(isSince(SIXTH_RELEASE, commit) ? await readLogFacts(client) : []),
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
      machines,
      allowDeploy: isSince(FOURTH_RELEASE, commit),
    });
    await assertRestores(folder, "rescued.snap", late);
  });
}

test("a log of the first release is not read without the machines that it has commands for", async (t) => {
  const { folder } = unpack(t, FIRST_RELEASE);
  await assert.rejects(saveFolders({ data: [join(folder, "1")], file: join(folder, "part.snap") }), {
    code: "UNKNOWN_MACHINE",
    message: /commands for machine "account"/u,
  });
});
