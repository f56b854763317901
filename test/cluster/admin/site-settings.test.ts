import assert from "node:assert/strict";
import { test } from "node:test";
import { changeSiteSettings } from "@quorate/cluster";
import { nodeReportCodec, TOPICS } from "@quorate/placement";
import { catalogOf, failure, fakeCluster, nodeOf, nodeReportOf } from "../fakes.ts";

/** The main group has the voters 1 to 3. `third` is the entry of node 3 in the catalog. */
function change(third: object | null, isDown: boolean, result: object = {}) {
  const cluster = fakeCluster();
  cluster.on = {
    catalog: catalogOf(0, {}, { nodes: [nodeOf(1), nodeOf(2), ...(third === null ? [] : [nodeOf(3, third)])] }),
    [TOPICS.report]: ({ at }) =>
      at === 3 && isDown ? failure("DEADLINE") : nodeReportCodec.encode(nodeReportOf(at, [{}])),
    "set-sites": { kind: "sites", settings: { replicas: 5 }, ...result },
  };
  return changeSiteSettings(cluster.quorate, { replicas: 5 }, { timeoutMs: 1 });
}

test("the settings change only once all members have registered, whether they run or not", async () => {
  for (const isDown of [false, true]) {
    assert.deepEqual(await change({}, isDown), { replicas: 5 });
    await assert.rejects(change(null, isDown), { code: "NOT_ACTIVE", detail: { nodes: "3", mayPass: 1 } });
  }
});

test("a refusal of the catalog, or an answer of another kind, is an error", async () => {
  await assert.rejects(change({}, false, { refusal: "too few nodes" }), { code: "BAD_OPTION" });
  await assert.rejects(change({}, false, { kind: "node" }), TypeError);
});
