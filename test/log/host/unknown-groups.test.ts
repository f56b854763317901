import assert from "node:assert/strict";
import { test } from "node:test";
import { UnknownGroups } from "../../../packages/log/src/host/unknown-groups.ts";
import { Turns } from "../turns.ts";

test("at most 65,536 unknown groups are remembered", () => {
  let reports = 0;
  const groups = new UnknownGroups(new Turns(), (group) => (reports += Number(group === 1)));
  for (let group = 1; group <= 65_536; group++) groups.heard(group, 1);
  groups.heard(1, 1);
  assert.equal(reports, 1);
  groups.heard(65_537, 1);
  groups.heard(1, 1);
  assert.equal(reports, 2);
});
