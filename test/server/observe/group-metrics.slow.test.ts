import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, freePorts } from "quorate";
import { rooms } from "../../quorate/rooms-machine.ts";

const GROUPS = 4;

test("the metrics count watches of keyed machines, and groups that lack a copy of their data", async () => {
  const data = await mkdtemp(join(tmpdir(), "quorate-group-metrics-"));
  const ports = await freePorts(3);
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const nodes = await Promise.all(
    [...peers.keys()].map((id) =>
      createNode({ cluster: "test", id, data: join(data, `${id}`), peers, machines: [rooms], groups: GROUPS }),
    ),
  );
  /** Returns the sum of a metric over all running nodes. */
  const sumOf = async (name: string): Promise<number> => {
    let sum = 0;
    for (const { endpoint } of nodes) {
      const text = await (await fetch(`${endpoint.replace("ws", "http")}/metrics`)).text();
      const value = new RegExp(`^${name} (\\d+)$`, "mu").exec(text)?.[1];
      assert.notEqual(value, undefined, `${name} is missing in ${text}`);
      sum += Number(value);
    }
    return sum;
  };
  try {
    const room = nodes[0]!.keyed(rooms).at("kitchen");
    await room.call("hello");
    for await (const state of room.watch()) {
      assert.deepEqual(state, { said: ["hello"] });
      assert.equal(await sumOf("quorate_watches"), 1);
      break;
    }
    while ((await sumOf("quorate_groups_underreplicated")) !== 0);
    await nodes.pop()!.close();
    while ((await sumOf("quorate_groups_underreplicated")) !== GROUPS);
  } finally {
    await Promise.all(nodes.map((node) => node.close()));
    await rm(data, { recursive: true });
  }
});
