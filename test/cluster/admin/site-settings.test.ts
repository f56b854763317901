import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { changeSiteSettings } from "@quorate/cluster";
import { nodeReportCodec, TOPICS } from "@quorate/placement";
import { catalogOf, failure, fakeCluster, nodeOf, nodeReportOf } from "../fakes.ts";

/** The main group has the voters 1 to 3. `third` is the entry of node 3, which supports `machines` or is down. */
function change(third: object | null, machines: object[] | null, result: object = {}) {
  const cluster = fakeCluster();
  cluster.on = {
    catalog: catalogOf(0, {}, { nodes: [nodeOf(1), nodeOf(2), ...(third === null ? [] : [nodeOf(3, third)])] }),
    [TOPICS.report]: ({ at }) =>
      at === 3 && machines === null
        ? failure("DEADLINE")
        : nodeReportCodec.encode(nodeReportOf(at, [{}], at === 3 ? { machines } : {})),
    "set-sites": { kind: "sites", settings: { replicas: 5 }, ...result },
  };
  return changeSiteSettings(cluster.quorate, { replicas: 5 }, { timeoutMs: 1 });
}

const supporting = (version: number) => [
  { name: catalogMachine.name, versionMin: 1, versionMax: version },
  { name: "other", versionMin: 1, versionMax: 9 },
];

test("the settings change only if no node that may return runs an older release", async () => {
  for (const [third, machines] of [
    [{}, supporting(2)],
    [{ site: "east" }, null],
    [{ state: "leaving" }, null],
  ] as const)
    assert.deepEqual(await change(third, machines as never), { replicas: 5 });
  for (const [third, machines, detail] of [
    [{}, supporting(1), { nodes: "3" }],
    [{}, null, { nodes: "3", mayPass: 1 }],
    [null, supporting(2), { nodes: "3", mayPass: 1 }],
  ] as const)
    await assert.rejects(change(third, machines as never), { code: "NOT_ACTIVE", detail });
});

test("a refusal of the catalog, or an answer of another kind, is an error", async () => {
  await assert.rejects(change({}, supporting(2), { refusal: "too few nodes" }), { code: "BAD_OPTION" });
  await assert.rejects(change({}, supporting(2), { kind: "node" }), TypeError);
});
