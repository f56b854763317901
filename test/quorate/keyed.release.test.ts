import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, type KeyedClient, startTestCluster } from "quorate";

import { killLeader } from "./kill-leader.ts";
import { rooms } from "./rooms-machine.ts";

test("rooms are independent, can be watched, and outlive a killed leader", async () => {
  await using cluster = await startTestCluster({ machines: [new URL("./rooms-machine.ts", import.meta.url)] });
  await using quorate = connect(cluster.endpoints);
  const chat = quorate.keyed(rooms);
  const [kitchen, garden] = [chat.at("kitchen"), chat.at("garden")];
  assert.equal(await kitchen.call("hello"), 1);
  assert.equal(await garden.call("rain"), 1);
  const seen: number[] = [];
  for await (const room of kitchen.watch()) {
    const count = room?.said.length ?? 0;
    // After a lost connection, the present state is yielded again.
    if (count === seen.at(-1)) continue;
    seen.push(count);
    if (count === 2) break;
    await killLeader(cluster, quorate);
    assert.equal(await kitchen.call("still here"), 2);
  }
  assert.deepEqual(seen, [1, 2]);
  assert.deepEqual(await garden.read(), { said: ["rain"] });
  assert.deepEqual(await keysOf(chat), ["garden", "kitchen"]);
  await garden.call("close");
  assert.deepEqual(await keysOf(chat), ["kitchen"]);
});

async function keysOf(
  client: Pick<KeyedClient<never, never, never, never, never>, "keys">,
): Promise<readonly string[]> {
  const keys: string[] = [];
  for await (const key of client.keys()) keys.push(key);
  return keys;
}
