import assert from "node:assert/strict";
import { test } from "node:test";
import { restoredCatalog } from "@quorate/catalog";

test("a restored group keeps its first members, and nothing else of how it began", () => {
  const firstMembers = [{ node: 1, incarnation: 1 }];
  const standby = { mode: "protection", arbiter: "", replicas: [] } as const;
  const saved = { nodes: [], inMainGroup: [], groups: [{ firstMembers, standby, timeline: 1, emptyAt: 1_000_000 }] };
  assert.deepEqual(restoredCatalog(saved, [{ node: 1, incarnation: 2 }]).groups, [{ firstMembers }]);
});
