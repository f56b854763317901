import assert from "node:assert/strict";
import { test } from "node:test";
import { findNode, groupsOn } from "@quorate/cluster";
import { nodeOf } from "../fakes.ts";

test("a node is found by its present disk, or else by its last one", () => {
  const removed = (node: number, incarnation: number) => nodeOf(node, { incarnation, state: "removed" });
  const catalog = { nodes: [removed(1, 5), nodeOf(1), removed(1, 6), removed(2, 7), removed(2, 8)] } as never;
  assert.deepEqual([findNode(catalog, 1).incarnation, findNode(catalog, 2).incarnation], [101, 8]);
  assert.throws(() => findNode(catalog, 3), { code: "BAD_OPTION" });
});

test("the groups on a node are those in which it is a voter or a non-voter", () => {
  const on = (node: number) => [{ member: { node } }];
  const groups = [
    { voters: on(1), nonVoters: [] },
    { voters: on(2), nonVoters: on(1) },
    { voters: on(2), nonVoters: on(3) },
  ];
  assert.deepEqual(groupsOn(groups as never, 1), groups.slice(0, 2));
});
