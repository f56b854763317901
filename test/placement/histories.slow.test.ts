import assert from "node:assert/strict";
import { test } from "node:test";
import { plan } from "@quorate/placement";
import * as fc from "fast-check";
import { IS_ABRIDGED } from "../abridged.ts";
import { diskOf, ModelCluster, type ModelNode } from "./model-cluster.ts";

const NODES_MAX = 8;

interface Event {
  readonly kind:
    | "stop"
    | "start"
    | "drain"
    | "leave"
    | "stay"
    | "join"
    | "wipe"
    | "replace-disk"
    | "cut"
    | "heal"
    | "load"
    | "zone";
  readonly index: number;
  readonly thenMs: number;
}

const event: fc.Arbitrary<Event> = fc.record({
  kind: fc.constantFrom<Event["kind"][]>(
    "stop",
    "start",
    "drain",
    "leave",
    "stay",
    "join",
    "wipe",
    "replace-disk",
    "cut",
    "heal",
    "load",
    "zone",
  ),
  index: fc.nat(NODES_MAX - 1),
  thenMs: fc.constantFrom(5_000, 30_000, 120_000, 400_000, 1_200_000),
});

/** Whether all groups would still have a majority with all their data if the disk of `node` were lost. */
function canLoseDisk({ groups }: ModelCluster, node: ModelNode): boolean {
  return groups.every(({ members: { voters }, copied, bytes }) => {
    const whole = voters.filter((voter) => diskOf(voter) !== diskOf(node) && (copied.get(diskOf(voter)) ?? 0) >= bytes);
    return whole.length * 2 > voters.length;
  });
}

function happen(cluster: ModelCluster, { kind, index }: Event): void {
  const node = cluster.nodes[index % cluster.nodes.length]!;
  if (kind === "stop") cluster.stop(node);
  if (kind === "start") cluster.start(node);
  if (kind === "drain" && node.state === "up") node.state = "drained";
  if (kind === "leave" && node.state !== "removed") node.state = "leaving";
  if (kind === "stay" && node.state !== "removed") node.state = "up";
  if (kind === "join" && cluster.nodes.length < NODES_MAX) cluster.join(["a", "b", "c", ""][index % 4]);
  if (kind === "wipe" && canLoseDisk(cluster, node)) cluster.wipe(node);
  if (kind === "replace-disk") cluster.replaceDisk(node);
  if (kind === "cut") node.side = 1;
  if (kind === "heal") for (const each of cluster.nodes) each.side = 0;
  if (kind === "load") for (const group of cluster.groups) group.commandsPerSecond = ((group.group + index) * 37) % 300;
  if (kind === "zone") node.zone = ["a", "b", "c", ""][index % 4]!;
}

test("whatever happens to the nodes, no group is endangered, and the cluster comes to rest with all replicas", async () => {
  const zones = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 3, maxLength: 6 });
  const replicas = fc.constantFrom(1, 3, 3, 5);
  await fc.assert(
    fc.property(zones, replicas, fc.array(event, { maxLength: 25 }), (first, wanted, events) => {
      const groups = Array.from({ length: 9 }, (_, index) => ({
        bytes: 20e6 + ((index * 7) % 9) * 100e6,
        commandsPerSecond: 50 + index * 20,
      }));
      const cluster = new ModelCluster({ zones: first, groups, replicas: wanted, copiedPerMs: 5_000 });
      for (const each of events) {
        happen(cluster, each);
        // The model fails if a step removes a voter too early.
        cluster.control(each.thenMs, Math.min(each.thenMs, 20_000));
      }
      for (const node of cluster.nodes) {
        node.side = 0;
        cluster.replaceDisk(node);
        if (node.state === "drained") cluster.stop(node);
        cluster.start(node);
      }
      cluster.settle();
      const staying = cluster.nodes.filter(({ state }) => state === "up").length;
      for (const group of cluster.groups) {
        const { voters, nonVoters } = group.members;
        assert.notEqual(group.leader, 0);
        assert.equal(nonVoters.length, 0, "no copy is forgotten");
        assert.ok(voters.length >= Math.min(wanted, staying - (staying % 2 === 0 ? 1 : 0)), `${voters.length} voters`);
        // Otherwise, a voter on a leaving node or a lost disk has to stay.
        if (staying < Math.max(wanted, voters.length)) continue;
        assert.ok(voters.every((voter) => cluster.hasCaughtUp(group, voter)));
        assert.ok(voters.every(({ node }) => cluster.nodes[node - 1]!.state !== "leaving"));
      }
      assert.deepEqual(plan(cluster.view()).steps, []);
    }),
    { numRuns: IS_ABRIDGED ? 40 : 200 },
  );
});
