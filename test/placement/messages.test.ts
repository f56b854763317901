import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple, encodeTuple } from "@quorate/base";
import {
  encodePlacementStatus,
  forwardedRequestCodec,
  NO_MEMBERSHIP,
  nodeReportCodec,
  placementRequestCodec,
  type PlacementStatus,
  placementStatusCodec,
  plan,
  stepCodec,
} from "@quorate/placement";
import * as fc from "fast-check";
import { randomView } from "./random-view.ts";

test("reports and steps are the same after they were sent", async () => {
  await fc.assert(
    fc.property(randomView, (view) => {
      for (const { report } of view.nodes) {
        if (report !== null) assert.deepEqual(nodeReportCodec.decode(nodeReportCodec.encode(report)), report);
      }
      for (const step of plan(view).steps) assert.deepEqual(stepCodec.decode(stepCodec.encode(step)), step);
    }),
  );
});

test("a replica that waits for a snapshot or has stopped reports no members", async () => {
  const [view] = await fc.sample(
    randomView.filter(({ nodes }) => nodes.some(({ report }) => report !== null && report.groups.length > 0)),
    { numRuns: 1, seed: 1 },
  );
  const report = view!.nodes.find((node) => node.report !== null && node.report.groups.length > 0)!.report!;
  for (const role of ["fetching", "stopped"] as const) {
    const groups = [{ ...report.groups[0]!, role, membership: NO_MEMBERSHIP, versions: [] }];
    assert.deepEqual(nodeReportCodec.decode(nodeReportCodec.encode({ ...report, groups })), { ...report, groups });
  }
});

test("a request that is forwarded is the same after it was sent", () => {
  const request = { node: 4, topic: "report", content: Uint8Array.of(1, 2) };
  assert.deepEqual(forwardedRequestCodec.decode(forwardedRequestCodec.encode(request)), request);
});

test("the status of the placement is the same after it was sent", () => {
  const step = { group: 7, why: "node 3 is drained: node 1 leads", ageMs: 12, refusal: "" };
  const status: PlacementStatus = {
    node: 2,
    token: 17,
    planAgeMs: 400,
    problem: "",
    steps: [step, { ...step, group: 8, refusal: "this node does not lead" }],
    notes: [
      { text: "no leader reports, so nothing is done", groups: [3, 4] },
      { text: "No replicas are made.", groups: [] },
      { text: "node 3 is leaving", groups: [5], node: 3 },
    ],
    lastStep: step,
  };
  for (const each of [status, { ...status, planAgeMs: null, lastStep: null }])
    assert.deepEqual(placementStatusCodec.decode(placementStatusCodec.encode(each)), each);
  const answerTo = (content) =>
    placementStatusCodec.decode(encodePlacementStatus(status, placementRequestCodec.decode(content)));
  assert.deepEqual(answerTo(placementRequestCodec.encode({ group: 7, namesNodes: true })), status);
  assert.deepEqual(answerTo(encodeTuple(7)).notes.at(-1), { text: "node 3 is leaving", groups: [5] }, "as 0.9.0 asks");
});

test("messages that no node can have sent are refused", () => {
  const change = decodeTuple(
    stepCodec.encode({ kind: "hand-over", group: 2, leader: 1, slot: 0, why: "", to: 2 }),
  ) as unknown[];
  for (const [index, value] of [
    [0, 3],
    [1, 0],
    [2, 1_024],
    [3, -1],
    [4, 5],
    [5, 0],
  ] as const)
    assert.throws(() => stepCodec.decode(encodeTuple(change.with(index, value))), TypeError);
  const membersThatAreNone = [1, 2, 1, 0, "", new Uint8Array(18)];
  assert.throws(() => stepCodec.decode(encodeTuple(membersThatAreNone)), /expected the members of a group/u);
  assert.throws(() => nodeReportCodec.decode(encodeTuple([1, 2, 3])), TypeError);
  assert.throws(() => placementStatusCodec.decode(new Uint8Array(0)), TypeError);
  assert.throws(() => placementRequestCodec.decode(encodeTuple(-1)), TypeError);
});
