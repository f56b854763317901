import assert from "node:assert/strict";
import { test } from "node:test";
import { statusFields } from "../../packages/cluster/src/status-fields.ts";
import { fakeReplica } from "./fakes.ts";

function fieldsOf(options: object, hostStatus: object | null, mainStatus: object | null, keyed: object[] = []) {
  const host = hostStatus && {
    status: () => ({ faults: [], missing: [], differences: [], fetching: [], ...hostStatus }),
  };
  const main = mainStatus && { status: fakeReplica({ group: 1, digest: 255, damage: {}, ...mainStatus }).state };
  const groups = { replicas: keyed.map(fakeReplica), catalog: null };
  return statusFields(options as never, host as never, main as never, {}, { count: 0 } as never, groups as never);
}

test("a node that does not serve yet shows its site and the state of its disk", () => {
  const starting = fieldsOf({}, null, null);
  assert.deepEqual(
    [starting["state"], starting["diskFull"], "site" in starting, "role" in starting],
    ["starting", 0, false, false],
  );
  const full = fieldsOf({ site: "east" }, { state: "forming", diskFull: true }, null);
  assert.deepEqual([full["state"], full["diskFull"], full["site"]], ["forming", 1, "east"]);
});

test("the status has the versions of all groups, and says whether an upgrade waits for a node", () => {
  const machines = [1, 2].map((versionMax) => ({ name: `m${versionMax}`, versionMin: 1, versionMax }));
  for (const [lacking, expected] of [
    [[], "m2 2 can be activated"],
    [[3], "m2 2 waits for node 3 to run a release that supports it"],
  ] as const) {
    const keyed = { versions: new Map([["m2", 1]]), upgrade: { versions: "m2 2", lacking, failures: [] } };
    const { versions, supportedVersions, upgrade } = fieldsOf({}, {}, { machines, versions: new Map([["m1", 1]]) }, [
      keyed,
    ]);
    assert.deepEqual([versions, supportedVersions, upgrade], ["m1 1, m2 1", "m1 1, m2 1-2", expected]);
  }
});

test("the status names an upgrade that has failed in a keyed group, even if another one waits", () => {
  const waiting = { versions: "m1 2", lacking: [3], failures: [] };
  const failed = { versions: "m2 2", lacking: [], failures: [{ machine: "m2", version: 2, error: "a mistake" }] };
  const { upgrade, upgradeProblem } = fieldsOf({}, {}, {}, [{ upgrade: waiting }, { upgrade: failed }]);
  assert.match(String(upgradeProblem), /machine "m2" to version 2 \(a mistake\) has failed/);
  assert.equal(upgrade, upgradeProblem);
});
