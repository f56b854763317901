import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, type EmbeddedNode, saveSnapshot } from "quorate";
import { describeState } from "../../../packages/cli/src/topology/group.ts";
import { waitForNode } from "../../../packages/cli/src/topology/member.ts";
import { readClusterView } from "../../../packages/cluster/src/groups/cluster-view.ts";
import { quorate } from "../command.ts";
import { rooms } from "../rooms-machine.ts";
import { limitMs, limitText } from "../../real-time.ts";

const LIMIT = { timeoutMs: limitMs(60_000) };
const GROUPS = 4;

test("after growing from one node to three, everything says that copies are missing until the rooms have them", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-growing-"));
  const addresses = (await freePorts(3)).map((port, index) => [index + 1, `127.0.0.1:${port}`] as const);
  const start = (id: number, machines: readonly (typeof rooms)[]): Promise<EmbeddedNode> => {
    const peers = new Map(addresses.slice(0, id === 1 ? 1 : 3));
    const options = { machines, groups: GROUPS, repairAfterMs: 30_000 };
    return createNode({ cluster: "test", id, data: join(folder, String(id)), peers, join: id > 1, ...options });
  };
  // Once the rooms exist, a node without their machine does not start.
  const nodes = [await start(1, []), ...(await Promise.all([2, 3].map((id) => start(id, []))))];
  await nodes[0]!.close();
  nodes[0] = await start(1, [rooms]);
  const endpoints = [nodes[0]!.endpoint];
  const client = connect(endpoints);
  const underreplicated = async (): Promise<string | undefined> => {
    const page = await (await fetch(`${endpoints[0]!.replace("ws", "http")}/metrics`)).text();
    return /^quorate_groups_underreplicated (\d+)$/mu.exec(page)?.[1];
  };
  const states = async () => new Set((await readClusterView(client, LIMIT)).groups.slice(1).map(describeState));
  try {
    const room = client.keyed(rooms).at("kitchen");
    await room.call("hello", LIMIT);
    assert.deepEqual([await underreplicated(), await states()], ["0", new Set(["ok"])]);

    // Without the machine, the new nodes can take no copy.
    for (const node of ["2", "3"]) {
      const added = await quorate(["member", "add", node, "--endpoints", endpoints[0]!, "--timeout", limitText(60)]);
      assert.equal(added.code, 0, added.stderr);
    }
    assert.deepEqual([await underreplicated(), await states()], [`${GROUPS}`, new Set(["only 1 of 3 copies"])]);
    assert.equal((await client.client.status(endpoints[0]!)).groupsLackingCopies, GROUPS);
    await assert.rejects(waitForNode(1, { json: true, endpoints, timeout: 1_500 }), /2, 3, 4, 5: too few copies/u);

    for (const id of [2, 3]) {
      await nodes[id - 1]!.close();
      nodes[id - 1] = await start(id, [rooms]);
    }
    let isMoving = true;
    const waited = waitForNode(3, { json: true, endpoints, timeout: LIMIT.timeoutMs }).finally(
      () => (isMoving = false),
    );
    for (let count = 0; isMoving; count++)
      await saveSnapshot(client, { endpoints, file: join(folder, `backup-${count}`), ...LIMIT });
    await waited;
    await nodes.shift()!.close();
    assert.deepEqual(await room.read(null, LIMIT), { said: ["hello"] });
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  }
});
