/** Each test makes `createNode` fail, does only what the message says, and expects three voters that have the data. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { freePorts, fromReducer, type NodeOptions } from "quorate";
import { decodeIdentity, encodeIdentity } from "../../packages/log/src/host/identity.ts";
import { quorate } from "../quorate/command.ts";
import { limitMs, limitText } from "../real-time.ts";
import { embeddedCluster, until } from "./embedded-cluster.ts";

type Cluster = Awaited<ReturnType<typeof embeddedCluster>>;

const LIMIT = { timeoutMs: limitMs(30_000) };
const IDENTITY_FILES = ["identity", "identity.copy"];
const REPLACE = /folder aside, and start the node with join.*node\.members\.replace\((?:3|ID)\)/u;

const counterOf = (version: number, versionMin = version) =>
  fromReducer({
    name: "counter",
    version,
    versionMin,
    versionFor: () => versionMin,
    initial: 0,
    apply: (sum: number, add: number) => [sum + add, sum + add],
  });
const counter = counterOf(2);
const COMMON = { machines: [counter], onEvent() {}, onError() {} };

async function assertHealthy({ nodes }: Cluster): Promise<void> {
  for (const id of [1, 2, 3]) {
    const node = nodes.get(id)!;
    await until(`node ${id} is ready`, async () => (await node.ready()).isReady);
    await node.kv.put("written by", String(id), LIMIT);
    assert.equal(await node.machine(counter).read(null, { ...LIMIT, at: id }), 7);
    assert.match(node.status().role!, /^(?:leader|follower)$/u);
    assert.notEqual(node.status().vote, "lost");
    assert.equal(node.status().voters, "1 2 3");
  }
}

/** Node 3 of a cluster with data. It is stopped at first. */
interface Scene {
  readonly t: TestContext;
  readonly cluster: Cluster;
  readonly folder: string;
  readonly fails: (advice: RegExp, options?: Partial<NodeOptions>) => Promise<void>;
}

/** Each test leaves this cluster healthy, with node 3 in its usual folder. */
let shared: Cluster;
before(async () => {
  shared = await embeddedCluster(COMMON);
  const nodes = await Promise.all([1, 2, 3].map((id) => shared.start(id)));
  await nodes[0]!.machine(counter).call(7, LIMIT);
  await assertHealthy(shared);
});
after(() => shared[Symbol.asyncDispose]());

const testedCodes = new Set(["NOT_FORMED"]);

function adviceTest(code: string, what: string, follow: (scene: Scene) => Promise<unknown>): void {
  testedCodes.add(code);
  test(`the advice of ${code} works if ${what}`, async (t) => {
    const cluster = shared;
    await cluster.stop(3);
    const fails: Scene["fails"] = (message, options) => assert.rejects(cluster.start(3, options), { code, message });
    await follow({ t, cluster, folder: cluster.folderOf(3), fails });
    await assertHealthy(cluster);
  });
}

function moveAside(folder: string): void {
  renameSync(folder, mkdtempSync(`${folder}.aside-`));
}

async function replace(cluster: Cluster): Promise<void> {
  moveAside(cluster.folderOf(3));
  const node = await cluster.start(3, { join: true });
  await node.members.replace(3);
}

/** Covers `folder` with an empty file system. Returns null, and skips the test, if this user may not. */
function mount(t: TestContext, folder: string, options: string): Disposable | null {
  if (spawnSync("mount", ["-t", "tmpfs", "-o", options, "tmpfs", folder]).status === 0)
    return { [Symbol.dispose]: () => void execFileSync("umount", ["--lazy", folder]) };
  t.skip("this user may not mount a file system");
  return null;
}

test("the advice of NOT_FORMED grows a cluster from one node to three", async () => {
  await using cluster = await embeddedCluster(COMMON);
  const first = await cluster.start(1, { peers: { 1: cluster.peers[1] } });
  await first.machine(counter).call(7, LIMIT);
  for (const id of [2, 3]) {
    const message = new RegExp(`start the node with join.*node\\.members\\.add\\(${id}\\)`, "u");
    await assert.rejects(cluster.start(id), { code: "NOT_FORMED", message });
    const node = await cluster.start(id, { join: true });
    await node.members.add(id);
  }
  await assertHealthy(cluster);
});

for (const { what, lost } of [
  { what: "the disk is empty", lost: ["."] },
  { what: "the identity is gone", lost: IDENTITY_FILES },
  { what: "the subfolders are gone", lost: ["wal", "snapshot"] },
]) {
  adviceTest("WIPED", what, async ({ cluster, folder, fails }) => {
    for (const name of lost) rmSync(join(folder, name), { recursive: true, force: true });
    await fails(REPLACE);
    await replace(cluster);
  });
}

adviceTest("WIPED", "the folder still exists elsewhere", async ({ cluster, folder, fails }) => {
  await fails(/Restore its latest data folder/u, { data: `${folder}.empty` });
  await cluster.start(3);
});

adviceTest("LOG_CORRUPT", "the node cannot repair the damage", async ({ cluster, folder, fails }) => {
  for (const name of IDENTITY_FILES) writeFileSync(join(folder, name), "damaged");
  await fails(REPLACE);
  await replace(cluster);
});

adviceTest("SUPERSEDED", "the folder has the mark of a failover", async ({ cluster, folder, fails }) => {
  const identity = decodeIdentity(readFileSync(join(folder, "identity")));
  for (const name of IDENTITY_FILES)
    writeFileSync(join(folder, name), encodeIdentity({ ...identity, state: "superseded" }));
  await fails(/Move its folder aside, and start the node with --join\. Then run quorate node add 3/u);
  moveAside(folder);
  await cluster.start(3, { join: true });
  const { code, stderr } = await quorate([
    "node",
    "add",
    "3",
    "--endpoints",
    cluster.peers[1],
    "--timeout",
    limitText(60),
  ]);
  assert.equal(code, 0, stderr);
});

for (const { code, what, wrong, advice, right } of [
  {
    code: "BAD_OPTION",
    what: "a value is out of range",
    wrong: { electionTimeoutMs: 1 },
    advice: /electionTimeoutMs.*100/u,
    right: { electionTimeoutMs: 300 },
  },
  {
    code: "WRONG_CLUSTER",
    what: "the name is mistyped",
    wrong: { cluster: "shoq" },
    advice: /belongs to .*shop.*the right folder or name/u,
    right: { cluster: "shop" },
  },
  {
    code: "UNKNOWN_MACHINE",
    what: "a machine is missing",
    wrong: { machines: [] },
    advice: /"counter".*in createNode: machines/u,
    right: { machines: [counter] },
  },
  {
    code: "LOG_NEWER",
    what: "a machine was rolled back",
    wrong: { machines: [counterOf(1)] },
    advice: /Start the release whose "counter" has version 2/u,
    right: { machines: [counter] },
  },
  {
    code: "LOG_OLDER",
    what: "a machine has dropped its old version",
    wrong: { machines: [counterOf(3)] },
    advice: /set "versionMin: 2"/u,
    right: { machines: [counterOf(3, 2)] },
  },
  {
    code: "MACHINE_FAULT",
    what: "a machine throws in its restore",
    wrong: { machines: [{ ...counter, restore: () => assert.fail("the index cannot be built") }] },
    advice: /"counter" threw.*keep the data folder\. Correct the machine/u,
    right: { machines: [counter] },
  },
]) {
  adviceTest(code, what, async ({ cluster, fails }) => {
    await fails(advice, wrong);
    await cluster.start(3, right);
  });
}

adviceTest("FOLDER_IN_USE", "two nodes share a folder", async ({ cluster, fails }) => {
  await fails(/give this node a folder of its own/u, { data: cluster.folderOf(1) });
  await cluster.start(3);
});

adviceTest("PORT_IN_USE", "another program has the port", async ({ t, cluster, fails }) => {
  const other = createServer((socket) => socket.destroy()).listen(Number(cluster.peers[3].split(":")[1]), "127.0.0.1");
  t.after(() => other.close());
  await once(other, "listening");
  await fails(/another port/u);
  const [port] = await freePorts(1);
  cluster.peers[3] = `127.0.0.1:${port}`;
  await cluster.start(3);
});

adviceTest("NOT_WRITABLE", "the file system is read-only", async ({ t, cluster, folder, fails }) => {
  const data = mkdtempSync(`${folder}.read-only-`);
  using disk = mount(t, data, "ro");
  if (disk !== null) await fails(/choose another folder/u, { data });
  await cluster.start(3);
});

adviceTest("LOG_FAILED", "a file cannot be read", async ({ cluster, folder, fails }) => {
  const paths = IDENTITY_FILES.map((name) => join(folder, name));
  cpSync(folder, `${folder}.intact`, { recursive: true });
  for (const path of paths) {
    rmSync(path);
    mkdirSync(path);
  }
  await fails(/check the disk, then start the node again/u);
  moveAside(folder);
  renameSync(`${folder}.intact`, folder);
  await cluster.start(3);
});

test("a node on a full disk asks for space, and starts once it has some", async (t) => {
  await using cluster = await embeddedCluster(COMMON);
  const folder = cluster.folderOf(3);
  mkdirSync(folder);
  using disk = mount(t, folder, "size=64k");
  if (disk === null) return;
  writeFileSync(join(folder, "ballast"), new Uint8Array(64 * 1024));
  let advice = "";
  const starts = [
    cluster.start(1),
    cluster.start(2),
    cluster.start(3, { data: join(folder, "data"), onWaiting: (what) => (advice = what) }),
  ];
  await until("the advice", () => advice.includes("free some on this disk"));
  execFileSync("mount", ["-o", "remount,size=1g", folder]);
  const nodes = await Promise.all(starts);
  await nodes[0]!.machine(counter).call(7, LIMIT);
  await assertHealthy(cluster);
  await cluster.stop(3);
});

test("each error that `createNode` documents has a test of its advice", () => {
  const source = readFileSync(new URL("../../packages/server/src/create-node.ts", import.meta.url), "utf8");
  const documented = /Starts a node\..*?@throws(.*?)@example/su.exec(source)![1]!.match(/(?<=`)[A-Z_]+(?=`)/gu);
  assert.deepEqual(new Set(documented), testedCodes);
});
