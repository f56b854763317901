import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { FIRST_KEYED_GROUP, initialGroupMap, groupOf } from "@quorate/ranges";
import { connect, createNode, freePorts, type EmbeddedNode } from "quorate";
import { quorate as runCommand } from "../command.ts";
import { rooms } from "../rooms-machine.ts";
import { limitMs } from "../../real-time.ts";

const GROUPS = 8;
const NODES = [1, 2, 3, 4];
const data = await mkdtemp(join(tmpdir(), "quorate-keyed-"));
const ports = await freePorts(NODES.length);
const peers = new Map(NODES.map((id, index) => [id, `127.0.0.1:${ports[index]}`]));
const nodes = new Map<number, EmbeddedNode>();
after(async () => {
  await Promise.all([...nodes.values()].map((node) => node.close()));
  await rm(data, { recursive: true, force: true });
});

async function start(id: number): Promise<void> {
  const options = { cluster: "keyed", peers, machines: [rooms], groups: GROUPS, electionTimeoutMs: 1_000 };
  nodes.set(id, await createNode({ ...options, id, data: join(data, `${id}`) }));
}

async function stop(id: number): Promise<void> {
  await nodes.get(id)!.close();
  nodes.delete(id);
}

test("rooms survive a restart, and serve and are shown while the main group has no quorum", async (t) => {
  await Promise.all(NODES.map(start));
  const quorate = connect([...peers.values()]);
  t.after(() => quorate.close());
  const map = initialGroupMap(1, GROUPS, []);
  const groupOfKey = (key: string): number => groupOf(map, rooms.name, key);
  const keys = Array.from({ length: 400 }, (_, index) => `room-${index}`).filter(
    (key, index, all) => all.slice(0, index).filter((other) => groupOfKey(other) === groupOfKey(key)).length < 3,
  );
  assert.equal(keys.length, 3 * GROUPS);
  const speak = (someKeys: readonly string[]): Promise<readonly number[]> =>
    Promise.all(
      someKeys.map((key) =>
        quorate
          .keyed(rooms)
          .at(key)
          .call("hello", { timeoutMs: limitMs(30_000) }),
      ),
    );

  // If a command were lost or applied twice, a later result would be wrong.
  assert.deepEqual(new Set(await speak(keys)), new Set([1]));
  const [during] = await Promise.all([speak(keys), stop(2).then(() => start(2))]);
  assert.deepEqual(new Set(during), new Set([2]));

  const { groups } = await quorate.machine(catalogMachine).read();
  await Promise.all(NODES.map(stop));
  await Promise.all([start(1), start(2)]);
  const served = keys.filter((key) => {
    const { firstMembers } = groups[groupOfKey(key) - FIRST_KEYED_GROUP]!;
    return firstMembers.filter(({ node }) => node <= 2).length === 2;
  });
  assert.ok(served.length >= GROUPS);
  assert.deepEqual(new Set(await speak(served)), new Set([3]));
  // The old leader of the main group may not have noticed yet that it has lost its quorum.
  await assert.rejects(quorate.kv.put("a", "1", { timeoutMs: 100 }), {
    code: /^(?:NO_LEADER|NO_QUORUM|NO_REPLICA|DEADLINE)$/u,
  });

  const endpoints = [...peers.values()].join(",");
  const [list, ...others] = await Promise.all(
    ["group list", "group show 2", "node list", "placement status", "placement explain 2"].map((command) =>
      runCommand([...command.split(" "), "--json", "--endpoints", endpoints]),
    ),
  );
  for (const { code, stderr } of [list!, ...others]) {
    assert.equal(code, 0, stderr);
    assert.match(stderr, /^quorate: the main group does not answer, so .* may be out of date/u);
  }
  const shown = JSON.parse(list!.stdout) as readonly { readonly group: number; readonly leader: number }[];
  const servedGroups = new Set(served.map(groupOfKey));
  assert.deepEqual(new Set(shown.filter(({ leader }) => leader !== 0).map(({ group }) => group)), servedGroups);
});
