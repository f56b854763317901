import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGES_MACHINE } from "@quorate/keyed";
import { SESSION_MACHINE } from "@quorate/machine";
import {
  activateGroups,
  findPendingUpgrade,
  lowestVersions,
} from "../../../packages/cluster/src/groups/group-upgrades.ts";
import { failure, fakeReplica } from "../fakes.ts";

test("a node shows the lowest version of each keyed machine, and the first upgrade that waits", () => {
  const versionsOf = (version: number) =>
    new Map(["m", SESSION_MACHINE, RANGES_MACHINE].map((name) => [name, version]));
  const replicas = [3, 2, 4].map((version) => fakeReplica({ versions: versionsOf(version) }));
  assert.deepEqual([[...lowestVersions(replicas as never)], findPendingUpgrade(replicas as never)], [[["m", 2]], null]);
  replicas[1]!.set({ upgrade: { versions: "m 4", failures: [] } });
  assert.deepEqual(findPendingUpgrade(replicas as never), { versions: "m 4", failures: [] });
});

test("an activation names the groups that this node leads, and fails if one of them refuses", async () => {
  const replicas = [2, 3, 4].map((group) => fakeReplica({ group }));
  replicas[1]!.on.activate = failure("NO_LEADER");
  assert.deepEqual(await activateGroups(replicas as never, false), [2, 4]);
  replicas[2]!.on.activate = failure("NOT_ACTIVE");
  await assert.rejects(activateGroups(replicas as never, false), { code: "NOT_ACTIVE" });
});
