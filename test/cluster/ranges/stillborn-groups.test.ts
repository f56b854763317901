import assert from "node:assert/strict";
import { test } from "node:test";
import { initialHints } from "@quorate/ranges";
import { diskCodecs } from "../../../packages/cluster/src/groups/disk-survey.ts";
import { findStillborn } from "../../../packages/cluster/src/ranges/stillborn-groups.ts";
import { catalogOf, diskOf, diskReportOf, membershipOf, nodeOf } from "../fakes.ts";
import { groupOf, keyspace } from "./fake-ranges.ts";

const WHOLE = [groupOf(2, [keyspace("", initialHints(1)[0]!.end)])];

/** Group 3 was added on the nodes 1, 4 and 5, of which the last two are retired. Group 2 owns all keys. */
async function judge({ groups = WHOLE, answering = [1, 2, 3], main = [1, 2, 3], reports = {}, record = {} }) {
  const nodes = [1, 2, 3, 4, 5].map((node) => nodeOf(node, { keyed: [] }));
  const records = [{ firstMembers: [1, 2, 3].map(diskOf) }, { firstMembers: [1, 4, 5].map(diskOf), ...record }];
  const catalog = catalogOf(2, { initialCount: 1 }, { nodes, groups: records });
  const ask = async (node: number) =>
    diskCodecs.report.encode(diskReportOf(node, { main: membershipOf(main), ...reports[node] }));
  const view = { catalog, groups, reports: answering.map((node) => ({ node })) };
  return (await findStillborn(view as never, ask))?.areEmpty ?? false;
}

test("a group is created anew only with proof that its log can never begin, and that it owns nothing", async () => {
  const withNode4 = { answering: [1, 2, 3, 4], main: [1, 2, 3, 4] };
  for (const { what, expected, ...setup } of [
    { what: "two members are retired", expected: true },
    { what: "one is retired, one cannot vote", ...withNode4, reports: { 4: { lostGroups: [3] } }, expected: true },
    { what: "two members can vote", ...withNode4, expected: false },
    { what: "a removed member still answers", answering: [1, 2, 3, 4], expected: false },
    { what: "a member is only silent", main: [1, 2, 3, 4], expected: false },
    { what: "another node is silent", answering: [1, 2], expected: false },
    { what: "another node has entries", reports: { 2: { begunGroups: [3] } }, expected: false },
    { what: "some keys have no owner", groups: [groupOf(2, [keyspace("", "8000/")])], expected: false },
    { what: "a slice is moving", groups: [{ ...WHOLE[0]!, isMoving: true }], expected: false },
    { what: "it is of another timeline", record: { timeline: 1 }, expected: false },
  ])
    assert.equal(await judge(setup as never), expected, what);
});
