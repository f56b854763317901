import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { initialPositions, positionOf } from "@quorate/ranges";
import type { GroupState } from "@quorate/placement";
import {
  connect,
  createNode,
  freePorts,
  type Quorate,
  QuorateError,
  type EmbeddedNode,
  restoreSnapshot,
  saveFolders,
  saveSnapshot,
} from "quorate";
import { waitForChange } from "../../../packages/cli/src/topology/node/node-state.ts";
import { type ClusterView, readClusterView } from "../../../packages/cluster/src/groups/cluster-view.ts";
import { quorate } from "../command.ts";
import { rooms } from "../rooms-machine.ts";
import { limitMs } from "../../real-time.ts";

const NODES = [1, 2, 3, 4, 5];
const LEFT = [1, 2, 3];
const LOST = [4, 5];
const GROUPS = [2, 3, 4, 5, 6, 7, 8, 9, 10, 11];
const LIMIT = { timeoutMs: limitMs(60_000) };
/** With these variables, the command can load state machines that are written in TypeScript. */
const TYPESCRIPT = { NODE_OPTIONS: process.execArgv.join(" ") };

const folder = mkdtempSync(join(tmpdir(), "quorate-lost-disks-"));
const PARTIAL = join(folder, "partial");
after(() => rmSync(folder, { recursive: true, force: true }));

async function startNodes(data: string, ids: readonly number[] = NODES): Promise<readonly EmbeddedNode[]> {
  const ports = await freePorts(ids.length);
  const peers = Object.fromEntries(ids.map((id, index) => [id, `127.0.0.1:${ports[index]}`]));
  const options = { cluster: "test", peers, machines: [rooms], groups: GROUPS.length };
  return Promise.all(ids.map((id) => createNode({ ...options, id, data: join(data, String(id)) })));
}

/** Returns the name of a room whose commands go to `group`. */
function roomIn(group: number): string {
  const { from, end } = initialPositions(group, GROUPS.length);
  for (let room = 0; ; room++) {
    const position = positionOf(`room ${room}`);
    if (position >= from && position < end) return `room ${room}`;
  }
}

/** Says something in a room of each group, and returns how often that has happened there. */
function speak(client: Quorate): Promise<readonly number[]> {
  return Promise.all(GROUPS.map((group) => client.keyed(rooms).at(roomIn(group)).call("hello", LIMIT)));
}

/** Returns whether each keyed group has three replicas, which know the same entries. */
function isSettled({ view }: ClusterView): boolean {
  const reports = view.nodes.flatMap(({ report }) => report?.groups ?? []);
  return GROUPS.every((group) => {
    const replicas = reports.filter((report) => report.group === group);
    return replicas.length === 3 && new Set(replicas.map(({ chosenTo }) => chosenTo)).size === 1;
  });
}

/** Returns the keyed groups with two voters on lost disks. */
function findGroupsWithoutMajority({ groups }: ClusterView): readonly number[] {
  const countLost = ({ voters }: GroupState): number =>
    voters.filter(({ member }) => LOST.includes(member.node)).length;
  return groups.filter((group) => group.group > 1 && countLost(group) > 1).map(({ group }) => group);
}

let withoutMajority: readonly number[] = [];

test("a backup fails while a group has no majority, and the error names these groups and says what to do", async () => {
  const nodes = await startNodes(join(folder, "old"));
  const endpoints = nodes.slice(0, 3).map(({ endpoint }) => endpoint);
  const client = connect(endpoints);
  try {
    assert.deepEqual(new Set(await speak(client)), new Set([1]));
    await waitForChange(client, { json: true, endpoints, timeout: limitMs(60_000) }, "the last entries", (cluster) => {
      return { share: isSettled(cluster) ? 1 : 0, text: "a replica lacks entries" };
    });
    withoutMajority = findGroupsWithoutMajority(await readClusterView(client, LIMIT));
    assert.ok(withoutMajority.length > 0 && withoutMajority.length < GROUPS.length);
    await Promise.all(LOST.map((id) => nodes[id - 1]!.close()));
    for (const id of LOST) rmSync(join(folder, "old", String(id)), { recursive: true });
    // The main group has five voters, so it still works.
    await assert.rejects(saveSnapshot(client, { endpoints, file: join(folder, "backup") }), (error) => {
      assert.ok(error instanceof QuorateError && error.code === "NO_REPLICA");
      assert.match(error.message, new RegExp(`^Groups? ${withoutMajority.join(", ")}: most replicas do not run`, "u"));
      assert.match(error.message, /nodes 4, 5.*--allow-partial.*quorate snapshot save --data FOLDER/u);
      return true;
    });
    const saved = await quorate([
      "snapshot",
      "save",
      PARTIAL,
      "--allow-partial",
      "--json",
      "--endpoints",
      endpoints.join(),
    ]);
    assert.equal(saved.code, 0, saved.stderr);
    assert.deepEqual(
      JSON.parse(saved.stdout).missing.map(({ group }) => group),
      withoutMajority,
    );
    assert.match(saved.stderr, new RegExp(`PARTIAL: group ${withoutMajority[0]} owned rooms from `, "u"));
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
  }
});

test("a partial backup passes verify and restore only with the flag, and the new cluster has the rooms of all other groups", async () => {
  const data = join(folder, "partly");
  for (const [command, refusal] of [
    [["verify", PARTIAL], 1],
    [["restore", PARTIAL, "--data", data, "--nodes", "1", "--unsafe-replace"], 2],
  ] as const) {
    assert.equal((await quorate(["snapshot", ...command])).code, refusal);
    const { code, stderr } = await quorate(["snapshot", ...command, "--allow-partial"]);
    assert.equal(code, 0, stderr);
    for (const group of withoutMajority) assert.match(stderr, new RegExp(`group ${group} is MISSING`, "u"));
  }
  const [node] = await startNodes(data, [1]);
  const client = connect([node!.endpoint]);
  try {
    assert.deepEqual(
      await speak(client),
      GROUPS.map((group) => (withoutMajority.includes(group) ? 1 : 2)),
    );
  } finally {
    await client.close();
    await node!.close();
  }
});

test("the folders that are left have all rooms together, and a new cluster continues with them", async () => {
  const file = join(folder, "last");
  const machine = new URL("../rooms-machine.ts", import.meta.url).pathname;
  const dataOptions = LEFT.flatMap((id) => ["--data", join(folder, "old", String(id))]);
  const saved = await quorate(["snapshot", "save", file, ...dataOptions], { ...TYPESCRIPT, QUORATE_MACHINE: machine });
  assert.equal(saved.code, 0, saved.stderr);
  assert.match(saved.stderr, new RegExp(`may be MISSING: ${withoutMajority.join(", ")}\\.`, "u"));
  assert.doesNotMatch(saved.stderr, /LOST/u);

  await restoreSnapshot({ file, data: join(folder, "new"), nodes: NODES, replace: true });
  const nodes = await startNodes(join(folder, "new"));
  const client = connect(nodes.map(({ endpoint }) => endpoint));
  try {
    assert.deepEqual(new Set(await speak(client)), new Set([2]));
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
  }
});

test("one folder has only a part of the groups; the missing ones are named, and begin again without rooms", async () => {
  const file = join(folder, "one");
  const data = [join(folder, "old/1")];
  const { missingGroups, incompleteGroups } = await saveFolders({ data, file, machines: [rooms] });
  assert.ok(missingGroups.length > 0 && incompleteGroups.includes(1));
  assert.deepEqual(
    [...missingGroups, ...incompleteGroups].sort((one, other) => one - other),
    [1, ...GROUPS],
  );
  await restoreSnapshot({ file, data: join(folder, "single"), nodes: [1], replace: true });
  const [node] = await startNodes(join(folder, "single"), [1]);
  const expected = GROUPS.map((group) => (missingGroups.includes(group) ? 1 : 2));
  try {
    assert.deepEqual(await speak(node!), expected);
  } finally {
    await node!.close();
  }
});

test("folders of different clusters are refused, even if the clusters have the same name", async () => {
  const data = [join(folder, "old/1"), join(folder, "new/2")];
  await assert.rejects(saveFolders({ data, file: join(folder, "mixed"), machines: [rooms] }), {
    code: "BAD_OPTION",
    message: /different clusters/u,
  });
});
