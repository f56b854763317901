import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Client } from "@quorate/client";
import { RANGES_MACHINE } from "@quorate/keyed";
import { MAJORITY } from "@quorate/paxos";
import { initialGroupMap, initialPositions, positionOf } from "@quorate/ranges";
import {
  createNode,
  freePorts,
  QuorateError,
  type EmbeddedNode,
  restoreSnapshot,
  saveFolders,
  saveSnapshot,
} from "quorate";
import { GroupMachines } from "../../../packages/cluster/src/groups/group-machines.ts";
import { createEmptyGroup } from "../../../packages/server/src/snapshot/empty-group.ts";
import { rooms } from "../../quorate/rooms-machine.ts";

const GROUPS = [2, 3, 4];
const folder = await mkdtemp(join(tmpdir(), "quorate-saved-"));
after(() => rm(folder, { recursive: true, force: true }));
const [port] = await freePorts(1);
const peers = { 1: `127.0.0.1:${port}` };

function start(cluster: string, data: string): Promise<EmbeddedNode> {
  return createNode({ cluster, id: 1, data, peers, machines: [rooms], groups: GROUPS.length });
}

/** Returns a key that `group` owns. */
function keyIn(group: number): string {
  const { from, end } = initialPositions(group, GROUPS.length);
  for (let key = 0; ; key++) {
    const position = positionOf(`room-${key}`);
    if (position >= from && position < end) return `room-${key}`;
  }
}

/** Says something in a room of each group, and returns how often that has happened there. */
function speak(node: EmbeddedNode, text: string): Promise<readonly number[]> {
  return Promise.all(GROUPS.map((group) => node.keyed(rooms).at(keyIn(group)).call(text)));
}

test("a backup has all groups, and a restored cluster continues with them", async () => {
  const node = await start("old", join(folder, "old"));
  assert.deepEqual(await speak(node, "a"), [1, 1, 1]);
  const file = join(folder, "backup");
  const saved = await saveSnapshot(node, { endpoints: [node.endpoint], file });
  assert.deepEqual(
    saved.keyedGroups.map(({ head }) => head.group),
    GROUPS,
  );
  assert.deepEqual(await speak(node, "b"), [2, 2, 2]);
  await node.close();
  await restoreSnapshot({ file, data: join(folder, "new"), nodes: [1], cluster: "new" });
  const restored = await start("new", join(folder, "new/1"));
  assert.deepEqual(await speak(restored, "c"), [2, 2, 2]);
  await restored.close();
});

test("a backup waits for nodes that need more than a minute to write their state", async () => {
  const node = await start("slow", join(folder, "slow"));
  await speak(node, "a");
  const { client } = node;
  const slowClient: Pick<Client, "endpoints" | "snapshotPart" | "status"> = {
    endpoints: () => client.endpoints(),
    status: (endpoint, options) => client.status(endpoint, options),
    snapshotPart: (endpoint, place, options) =>
      place.slot === 0 && (options?.timeoutMs ?? 0) <= 60_000
        ? Promise.reject(
            new QuorateError("DEADLINE", "the node is still writing its state", { outcome: "not-applied" }),
          )
        : client.snapshotPart(endpoint, place, options),
  };
  const slow = { ...node, client: { ...client, ...slowClient } };
  try {
    const options = { endpoints: [node.endpoint], file: join(folder, "slow-backup"), timeoutMs: 5_000 };
    assert.equal((await saveSnapshot(slow, options)).keyedGroups.length, GROUPS.length);
  } finally {
    await node.close();
  }
});

test("a backup asks again while replicas move, but not if it is denied, or for longer than its time limit", async () => {
  const node = await start("moving", join(folder, "moving"));
  await speak(node, "a");
  const { client, endpoint } = node;
  const save = (name: string, refuse: () => QuorateError["code"] | undefined, timeoutMs = 30_000) => {
    const snapshotPart: Client["snapshotPart"] = (at, place, options) => {
      const code = place.group === 3 ? refuse() : undefined;
      if (code === undefined) return client.snapshotPart(at, place, options);
      return Promise.reject(
        new QuorateError(code, `refused with ${code}`, { outcome: "not-applied", detail: { endpoint } }),
      );
    };
    const file = join(folder, name);
    return saveSnapshot({ ...node, client: { ...client, snapshotPart } }, { endpoints: [endpoint], file, timeoutMs });
  };
  try {
    const codes: QuorateError["code"][] = ["NO_LEADER", "CLOSED", "NOT_FORMED", "COMPACTED", "TOO_STALE"];
    assert.equal((await save("moved", () => codes.shift())).keyedGroups.length, GROUPS.length);
    assert.equal(codes.length, 0);
    codes.push("DENIED");
    await assert.rejects(
      save("denied", () => codes.shift()),
      /group 3\. refused with DENIED/u,
    );
    await assert.rejects(
      save("endless", () => "NO_LEADER", 1_500),
      /group 3\. refused with NO_LEADER/u,
    );
  } finally {
    await node.close();
  }
});

/** Returns the revision of each group in the data folder of a stopped node. */
async function revisionsIn(data: string): Promise<readonly number[]> {
  const saved = await saveFolders({ data: [data], file: `${data}.saved`, machines: [rooms] });
  return [saved, ...saved.keyedGroups].map(({ head }) => head.revision);
}

test("a second restore of a backup continues above all revisions of the first restored cluster, in each group", async () => {
  const file = join(folder, "backup");
  const first = await revisionsIn(join(folder, "new/1"));
  assert.equal(first.length, 1 + GROUPS.length);
  const { revision } = await restoreSnapshot({ file, data: join(folder, "second"), nodes: [1], cluster: "second" });
  const second = await revisionsIn(join(folder, "second/1"));
  assert.equal(second[0], revision);
  for (const [index, lastOfFirst] of first.entries()) assert.ok(second[index]! > lastOfFirst, `${index}`);
});

test("a cluster that is restored for five nodes has three copies of each keyed group", async () => {
  const options = { file: join(folder, "backup"), data: join(folder, "five"), cluster: "five" };
  const { nodes } = await restoreSnapshot({ ...options, nodes: [1, 2, 3, 4, 5] });
  const names = await Promise.all(nodes.map((node) => readdir(join(node.folder, "snapshot"))));
  const countCopies = (group: number): number => names.flat().filter((name) => name.startsWith(`${group}-`)).length;
  assert.deepEqual([1, ...GROUPS].map(countCopies), [5, 3, 3, 3]);
});

test("each restore gives a node a new incarnation, even in a cluster of the same name", async () => {
  const readIncarnation = async (data: string): Promise<number> =>
    JSON.parse((await readFile(join(folder, data, "identity"), "utf8")).split("\n")[1]!).incarnation;
  for (const data of ["same-1", "same-2"])
    await restoreSnapshot({ file: join(folder, "backup"), data: join(folder, data), nodes: [1], replace: true });
  const incarnations = await Promise.all(["old", "same-1/1", "same-2/1"].map(readIncarnation));
  assert.equal(new Set(incarnations).size, 3, incarnations.join());
});

test("a backup that lost its last groups is refused", async () => {
  const bytes = await readFile(join(folder, "backup"));
  const endOfNote = / [0-9a-f]{8}\n/g;
  const text = bytes.toString("latin1");
  const ends = [...text.matchAll(endOfNote)].map(({ index }) => index + 10).filter((end) => end < bytes.length);
  assert.ok(ends.length >= GROUPS.length);
  const file = join(folder, "cut");
  for (const end of ends) {
    await writeFile(file, bytes.subarray(0, end));
    const restored = restoreSnapshot({ file, data: join(folder, "cut-data"), nodes: [1], cluster: "cut" });
    await assert.rejects(restored, (error) => error instanceof QuorateError && error.code === "LOG_CORRUPT");
  }
});

test("a group whose data is lost begins again without keys, and owns the same positions", () => {
  const machines = new GroupMachines({ machines: [rooms], skippedRequests: [], onFault: () => undefined });
  const groups = GROUPS.map(() => ({ firstMembers: [{ node: 1, incarnation: 1 }] }));
  const knownGroups = { map: initialGroupMap(1, GROUPS.length, []), groups };
  const members = { voters: [], nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
  const { composite, head } = createEmptyGroup(3, machines.composeKeyedGroup(3, knownGroups), {
    members,
    slot: 9,
    floor: 2,
  });
  assert.deepEqual([head.group, head.slot, head.revision], [3, 1, composite.revision]);
  assert.deepEqual(
    [...composite.versions.keys()],
    ["session", RANGES_MACHINE, "quorate.keyspace", "quorate.date", "rooms"],
  );
  const ask = (key: string): Uint8Array =>
    composite.query("rooms", rooms.codecs.query.encode({ kind: "ask", key, query: null }));
  assert.ok(ask(keyIn(3)).length > 0);
  assert.throws(() => ask(keyIn(2)), /group/);
});

test("the folder of a stopped node is saved with its groups", async () => {
  const file = join(folder, "rescued");
  const { missingGroups } = await saveFolders({ data: [join(folder, "old")], file, machines: [rooms] });
  assert.deepEqual(missingGroups, []);
  await restoreSnapshot({ file, data: join(folder, "again"), nodes: [1], cluster: "again" });
  const restored = await start("again", join(folder, "again/1"));
  assert.deepEqual(await speak(restored, "c"), [3, 3, 3]);
  await restored.close();
});
