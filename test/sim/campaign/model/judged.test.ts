import assert from "node:assert/strict";
import { test } from "node:test";
import type { InvariantId } from "@quorate/sim";
import { quorateUnderTest } from "../../../../sim/src/campaign/clients/quorate-under-test.ts";
import { configOf } from "../../../../sim/src/campaign/faults/swarm.ts";
import { ModelCluster } from "../../../../sim/src/campaign/model/model-cluster.ts";
import { VirtualWorld } from "../../../../sim/src/world/virtual-world.ts";

for (const invariant of ["I1", "I2", "I3"] satisfies InvariantId[]) {
  test(`${invariant} in the log counts, however wrong clocks were`, () => {
    const config = configOf(1, { seconds: 1, nodes: 3, without: [], plant: "none" });
    const world = new VirtualWorld();
    world.time.freeze();
    const cluster = new ModelCluster(world, config, quorateUnderTest(config), [], true);
    world.areClocksWithinDrift = false;
    cluster.report(invariant, "the log says so");
    assert.equal(world.violation?.invariant, invariant);
  });
}
