import assert from "node:assert/strict";
import { test } from "node:test";
import {
  initialCountOf,
  knownGroupsOf,
  machinesInMainGroup,
} from "../../../packages/cluster/src/groups/known-groups.ts";
import { catalogOf } from "../fakes.ts";

test("neither added groups nor moved rooms change the initial count, or the machines of the main group", () => {
  const root = [{ machine: "moved", ranges: [{ from: "", end: "~", group: 4, revision: 9 }] }];
  const { map } = knownGroupsOf(catalogOf(3, { initialCount: 2, root }, { inMainGroup: ["old"] }) as never, 5)!;
  assert.deepEqual([initialCountOf(map), machinesInMainGroup(map)], [2, ["old"]]);
});
