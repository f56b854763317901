import assert from "node:assert/strict";
import { test } from "node:test";
import { lock } from "@quorate/lock";
import { CONTROLLER_LOCK } from "@quorate/placement";
import { ServedCluster } from "../client/served-cluster.ts";
import { runController, type RunningController } from "./run-controller.ts";

/** Starts a cluster of three nodes, and a controller that has acquired the lock. */
async function startControl(): Promise<{ world: ServedCluster; controller: RunningController }> {
  const world = new ServedCluster();
  world.startAll();
  world.cluster.awaitLeader();
  const clock = world.cluster.time.clock();
  const catalog = { nodes: [], groups: [{ firstMembers: [] }], inMainGroup: [] };
  const controller = runController({
    node: 1,
    clock,
    connect: () => {
      const client = world.client({ sessionTtlMs: 30_000 });
      return {
        catalog: { read: () => Promise.resolve(catalog), call: () => Promise.reject(new Error("not expected")) },
        lock: lock(client, clock),
        close: () => client.close(),
      };
    },
    ask: () => Promise.reject(new Error("not expected")),
  });
  await world.run(20_000, () => controller.status(0).token > 0);
  assert.ok(controller.status(0).token > 0);
  return { world, controller };
}

test("when a controller has closed, another one can acquire the lock immediately", async () => {
  const { world, controller } = await startControl();
  await world.done(controller.close(), 100);
  const held = await world.done(lock(world.client(), world.cluster.time.clock()).tryAcquire(CONTROLLER_LOCK), 100);
  assert.notEqual(held, null);
});

test("a controller that holds the lock closes within 2 seconds if the main group has lost its quorum", async () => {
  const { world, controller } = await startControl();
  world.kill(2);
  world.kill(3);
  await world.done(controller.close(), 2_001);
});
