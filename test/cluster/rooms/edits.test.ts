import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";
import { UntypedRooms } from "@quorate/sdk";
import { framePermissions } from "../../../packages/server/src/security/frame-permissions.ts";
import { ADMIN } from "../../../packages/server/src/security/permission.ts";
import { collect, counter } from "../ranges/range-cluster.ts";
import { startCluster } from "../virtual-cluster.ts";

const holds = keyed(
  fromReducer({
    name: "holds",
    version: 1,
    initial: { untilMs: Infinity, session: 0 },
    apply: (_hold, forMs: number, { logTimeMs, session }) => [{ untilMs: logTimeMs + forMs, session }, null],
    sessionEnded: (hold, session) => (session === hold.session ? { ...hold, session: 0 } : hold),
    timer: { dueMs: ({ untilMs }) => untilMs, fire: () => DELETE_STATE },
  }),
);

test("an imported room keeps the time that its timer had left, loses its sessions, and survives a restart", async (t) => {
  const source = await startCluster(t, { nodes: 1, machines: [holds] });
  const { world } = source;
  const q = source.connect();
  await q.keyed(holds).at("warm").call(1);
  await world.sleep(30_000);
  await q.keyed(holds).at("a").call(10_000);
  const [[key, record]] = (await collect(new UntypedRooms(q.client, "holds").records("a", {}))) as [never];
  const target = await startCluster(t, {
    world,
    cluster: "target",
    nodes: 1,
    machines: [holds],
    limits: { checkpointEntries: 2 },
  });
  const rooms = new UntypedRooms(target.connect().client, "holds");
  const edit = { replaceRoom: key, record, overwrites: false };
  assert.equal(await rooms.edit({ ...edit, record: [record[0], 2, null, []] }, {}), "other-version");
  await assert.rejects(rooms.edit({ ...edit, record: [Uint8Array.of(0x82), 1, null, []] }, {}), {
    code: "MACHINE_FAULT",
  });
  assert.equal(await rooms.edit(edit, {}), "done");
  await world.sleep(2_000);
  assert.equal(await rooms.edit(edit, {}), "exists");
  await target.node(1).restart();
  await world.sleep(4_000);
  assert.equal(((await rooms.get("a", {}))!.state as { session: number }).session, 0);
  await world.sleep(8_000);
  assert.equal(await rooms.get("a", {}), null);
});

test("a ranking counts the changes since a revision, and finds the largest room", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1, machines: [counter] })).connect();
  await q
    .keyed(counter)
    .at("large")
    .call(2 ** 40);
  const rooms = new UntypedRooms(q.client, "counter");
  const { revision, largest } = await rooms.rank(2, { after: "", afterRevision: 0 }, {});
  assert.equal(largest[0]![0], "large");
  for (const key of ["a", "b", "b"]) await q.keyed(counter).at(key).call(1);
  const second = await rooms.rank(2, { after: "", afterRevision: revision }, {});
  assert.deepEqual(
    [second.rooms, second.busiest],
    [
      3,
      [
        ["b", 2],
        ["a", 1],
      ],
    ],
  );
  assert.deepEqual((await rooms.rank(2, { after: "", afterRevision: second.revision }, {})).busiest, []);
});

test("only administrators may bypass the reducer, however the command is encoded", () => {
  const edit = [...encodeCbor({ replaceRoom: "a", record: null, overwrites: true })];
  const needs = (bytes: number[]) =>
    framePermissions({ kind: "call", machine: "counter", command: Uint8Array.from(bytes) } as never);
  for (const head of [
    [0x82, 0x60],
    [0x82, 0x78, 0],
    [0x98, 2, 0x60],
  ])
    assert.equal(needs([...head, ...edit]), ADMIN);
  assert.equal(needs([...encodeCbor(["", { uploadRoom: "a" }])]), ADMIN);
  assert.notEqual(needs([0x82, 0x61, 0x61, ...edit]), ADMIN);
});
