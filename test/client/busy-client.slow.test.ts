import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "@quorate/base";
import { keyedClient } from "../../packages/sdk/src/keyed-client.ts";
import { KeyedCluster, rooms } from "./keyed-cluster.ts";

/**
 * Returns how long the first call to group 2 takes if its leader, node 1, has just fallen silent.
 *
 * @param usedGroups - the client has called these groups before, and is connected to their leaders.
 * @param delay - returns the client's clock.
 */
async function measureFirstCall(usedGroups: readonly number[], delay: (clock: Clock) => Clock): Promise<number> {
  const world = new KeyedCluster();
  world.startWithLeaders();
  const { time } = world.cluster;
  const client = world.client({ endpoints: ["ws://node-1"], clock: delay(time.clock()) });
  const chat = keyedClient(client, rooms);
  await world.done(chat.at(world.keyIn(2)).location());
  for (const group of usedGroups) await world.done(chat.at(world.keyIn(group)).call("a"));
  await world.run(2000);
  assert.equal(client.endpoints().filter(({ state }) => state === "open").length, 1 + usedGroups.length);
  world.dark.add(1);
  world.cluster.isolate(1);
  const startMs = time.nowMs;
  assert.equal(await world.done(chat.at(world.keyIn(2)).call("a")), 1);
  return time.nowMs - startMs;
}

test("a client leaves a silent leader soon, although all its timers fire late", async () => {
  const waitedMs = await measureFirstCall([3, 4], (clock) => ({
    ...clock,
    after: (ms, run) => clock.after(ms + 30, run),
  }));
  assert.ok(waitedMs < 2000, `${waitedMs} ms`);
});

test("a client asks another node after one second of silence, although its turns take some time", async () => {
  const waitedMs = await measureFirstCall([], (clock) => ({
    ...clock,
    endOfTurn: (run) => void clock.after(5, run),
  }));
  assert.ok(waitedMs < 1500, `${waitedMs} ms`);
});
