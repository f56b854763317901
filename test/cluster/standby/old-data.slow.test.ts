/** The new primary is lost while the old one returns. An operator follows the advice with the real commands. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { GROUPS_FILE, promiseOf } from "@quorate/cluster";
import { isRejoinStep, MemoryDisk, replaceFile } from "@quorate/log";
import { createNode, freePorts, saveFolders } from "quorate";
import type { VirtualNode } from "../../../sim/src/world/virtual-node.ts";
import { sampleRows } from "../../abridged.ts";
import { quorate } from "../../quorate/command.ts";
import { copiesOf, USUAL } from "./rejoin.ts";
import { failOver, losePrimary, startTwoSites, type TwoSites } from "./start.ts";

const isMember = (node: VirtualNode): boolean =>
  node.isUp && copiesOf(node).length > 0 && node.replica()?.state().role === "non-voter";

async function failOverToWest(t: TestContext, sizes: readonly [number, number] = [1, 1]): Promise<TwoSites> {
  const sites = await startTwoSites(t, { ...USUAL, sizes, machines: [] });
  await sites.connect().keyspace("orders").put("before", "paid");
  losePrimary(sites);
  await sites.world.sleep(3_000);
  await failOver(sites);
  await sites.connect(sites.west).keyspace("orders").put("after", "paid");
  return sites;
}

/** Starts east as a supervisor would, and loses west as soon as `when` holds. */
async function loseWestDuringReturn({ world, east, west }: TwoSites, when: () => boolean): Promise<void> {
  const supervise = (): void => {
    for (const node of east.filter(({ isUp }) => !isUp))
      node.start().catch((error) => isRejoinStep(error) || node.failures.push(error));
    void world.sleep(100).then(supervise);
  };
  supervise();
  await world.until(when);
  for (const node of west) node.losePower();
  await world.sleep(4_000);
}

function adviseOnFailover(sites: TwoSites): Promise<string> {
  return sites.operate(async (operator) => operator.adviseOnLoss("east", await operator.failOver("east")));
}

function copyToRealDisk(t: TestContext, nodes: readonly VirtualNode[]): string {
  const root = mkdtempSync(join(tmpdir(), "quorate-old-data-"));
  t.after(() => rmSync(root, { recursive: true }));
  for (const { id, disk } of nodes) {
    for (const path of disk.memory.paths()) {
      const file = join(root, `DATA_${id}`, path);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, disk.memory.bytes(path));
    }
  }
  return root;
}

/** Runs the commands in `advice`, and returns the nodes of the restored cluster. */
async function follow(advice: string, root: string): Promise<{ nodes: { node: number; folder: string }[] }> {
  const commands = [...advice.matchAll(/^ {2}quorate (.*)$/gmu)].map(([, line]) =>
    line!.split(" ").map((word) => (/^(DATA_|old\.snap|restored)/u.test(word) ? join(root, word) : word)),
  );
  const saved = await quorate(commands[0]!);
  assert.match(saved.stderr, /all writes since that failover are MISSING/u);
  assert.doesNotMatch(saved.stdout + saved.stderr, /has everything|these groups/u);
  const restored = await quorate([...commands[1]!, "--json"]);
  assert.equal(restored.code, 0, restored.stderr);
  return JSON.parse(restored.stdout);
}

async function copyToVirtualDisk({ world }: TwoSites, folder: string): Promise<MemoryDisk> {
  const disk = new MemoryDisk({ runLater: (run) => world.time.after(0, run) });
  for (const path of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    const file = join(folder, path);
    if (statSync(file).isFile()) await promiseOf<void>((done) => replaceFile(disk, path, readFileSync(file), done));
  }
  return disk;
}

for (const sizes of sampleRows([
  [1, 1],
  [3, 1],
] as const)) {
  test(`the refusal of a failover leads to the old data: ${sizes.join("+")}`, async (t) => {
    const sites = await failOverToWest(t, sizes);
    const isRegistered = (node: VirtualNode): boolean => {
      const catalog = isMember(node) ? node.assembled.keyedGroups.catalog : null;
      const isUp = catalog?.nodes.some((each) => each.node === node.id && each.state === "up") === true;
      return isUp && catalog!.timeline !== undefined;
    };
    await loseWestDuringReturn(sites, () => sites.east.some(isRegistered));
    const advice = await adviseOnFailover(sites);
    const forStatus = await sites.operate((operator) => operator.adviseOnOldData());
    assert.ok(forStatus !== "" && advice.startsWith(forStatus), advice);
    const resume = sites.world.time.freeze();
    const root = copyToRealDisk(t, sites.east);
    const named = await saveFolders({ data: [join(root, "DATA_1")], file: join(root, "new.snap") }).then(
      ({ olderCopies = [] }) => olderCopies.join(),
      (error: Error) => error.message,
    );
    assert.ok(named.includes(join(root, "DATA_1", "superseded", copiesOf(sites.east[0]!)[0]!)), named);
    const restored = await follow(advice, root);
    resume();
    const disks = await Promise.all(restored.nodes.map(({ folder }) => copyToVirtualDisk(sites, folder)));
    for (const node of sites.east) node.wipe();
    restored.nodes.forEach(({ node }, index) => sites.cluster.node(node).disk.replaceBy(disks[index]!));
    const orders = sites.connect(sites.east).keyspace("orders");
    await orders.put("restored", "paid", { timeoutMs: 60_000 });
    assert.equal((await orders.get("before"))?.text, "paid");
    assert.equal(await orders.get("after"), null);
  });
}

test("the old data is named if the node has not registered yet", async (t) => {
  const sites = await failOverToWest(t);
  const [node] = sites.east as [VirtualNode];
  await loseWestDuringReturn(sites, () => isMember(node));
  const advice = await sites.operate((operator) => operator.adviseOnOldData("east"));
  assert.ok(advice.includes(`--data DATA_1/superseded/${copiesOf(node)[0]}\n`), advice);
});

test("the commands name the old data of a node that has no log yet", async (t) => {
  const sites = await failOverToWest(t);
  const [virtual] = sites.east as [VirtualNode];
  await loseWestDuringReturn(sites, () => copiesOf(virtual).length > 0);
  sites.world.time.freeze();
  const data = join(copyToRealDisk(t, sites.east), "DATA_1");
  // It has the addresses of the virtual network.
  rmSync(join(data, GROUPS_FILE));
  const [east, west] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const options = { cluster: "test", id: 1, site: "east", autoRejoin: true, onEvent() {}, onWaiting() {} };
  await using node = await createNode({ ...options, data, peers: { 1: east, 2: west } });
  while (node.status().oldData === undefined) await delay(20);
  for (const command of ["status", "site failover east --timeout 2s"]) {
    const { code, stderr } = await quorate([...command.split(" "), "--endpoints", east]);
    assert.notEqual(code, 0);
    assert.ok(stderr.includes(`--data DATA_1/superseded/${copiesOf(virtual)[0]}\n`), stderr);
  }
});

test("the old data is not advised once the site has newer data of all groups", async (t) => {
  const sites = await failOverToWest(t);
  const [node] = sites.east as [VirtualNode];
  await loseWestDuringReturn(sites, () => isMember(node) && node.replica(2)?.state().membership.members.timeline === 1);
  assert.equal(copiesOf(node).length, 1);
  assert.equal(await sites.operate((operator) => operator.adviseOnOldData()), "");
  await sites.operate((operator) => operator.failOver("east", { acceptsLoss: true }));
  assert.equal((await sites.connect().keyspace("orders").get("before"))?.text, "paid");
});

test("after a failback by hand, the advice names the folders that were moved aside", async (t) => {
  const sites = await failOverToWest(t);
  await sites.rejoin(sites.east[0]!);
  await loseWestDuringReturn(sites, () => true);
  assert.match(await sites.operate((operator) => operator.adviseOnOldData("east")), /moved the data folders.*aside/u);
});
