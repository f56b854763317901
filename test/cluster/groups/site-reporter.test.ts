import assert from "node:assert/strict";
import { test } from "node:test";
import { SiteReporter } from "../../../packages/cluster/src/groups/site-reporter.ts";

const HEALTHY = { group: 1, role: "follower", leader: 2, chosenTo: 5, missingTo: 0, appliedTo: 5, error: null };

/** Returns the report after one sample a second of each of the `changes` to a healthy replica. */
function reportAfter(changes: readonly object[], sites = ["east", "west", "east"]) {
  let index = 0;
  const reporter = new SiteReporter({
    clock: { nowMs: () => 1_000 * index },
    catalog: () => ({ nodes: sites.map((site, at) => ({ node: at + 1, site, state: "up" })) }) as never,
    replicas: () => [{ state: () => ({ ...HEALTHY, ...changes[index] }) }] as never,
  });
  let report = null;
  for (; index < changes.length; index++) report = reporter.report(new Map([[1, 2]]));
  return report;
}

test("only a cluster of several sites reports them", () => {
  assert.equal(reportAfter([{}], ["east", "east"]), null);
  assert.deepEqual(reportAfter([{}]), { nodes: [[1, 3], [2]], upToDate: [1] });
});

for (const { what, changes, upToDate } of [
  { what: "lacks only the newest entries", changes: [{}, { missingTo: 9 }], upToDate: [1] },
  { what: "still catches up", changes: [{ missingTo: 9 }, { chosenTo: 8, appliedTo: 8 }], upToDate: [] },
  { what: "applies slowly", changes: [{ chosenTo: 9 }, { chosenTo: 9 }], upToDate: [] },
  { what: "knows no leader", changes: [{ leader: 0 }], upToDate: [] },
  { what: "was removed", changes: [{ role: "removed" }], upToDate: [] },
  { what: "has halted", changes: [{ halt: new Error("halted") }], upToDate: [] },
]) {
  test(`a replica that ${what} is ${upToDate.length > 0 ? "" : "not "}up to date`, () => {
    assert.deepEqual(reportAfter(changes)?.upToDate, upToDate);
  });
}
