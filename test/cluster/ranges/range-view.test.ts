import assert from "node:assert/strict";
import { test } from "node:test";
import { listRanges } from "@quorate/cluster";

/** Group 2 gives the keys from "b" to "k" to group 3. */
function list(source: readonly string[], target: readonly string[]): string {
  const report = (group: number, revision: number, spans: readonly string[]) => ({
    group,
    revision,
    ranges: spans.map(([from, end]) => ({ machine: "m", from, end, keys: 1, bytes: 1 })),
  });
  const moves = [{ from: 2, to: 3, spans: [{ machine: "m", from: "b", end: "k" }] }];
  const view = { catalog: { ranges: { moves } }, groups: [report(2, 9, source), report(3, 5, target)] };
  return listRanges(view as never)
    .map(({ from, end, group, keys }) => `${from}${end}:${group}:${keys}`)
    .join(" ");
}

test("a list of ranges shows a moving slice once, whenever its two groups have answered", () => {
  assert.equal(list(["az"], []), "az:2:1");
  assert.equal(list(["az"], ["bd"]), "ab:2:1 bd:3:1 dz:2:0");
  for (const [source, target] of [
    ["dz", "bf"],
    ["fz", "bf"],
    ["fz", "bd"],
  ])
    assert.equal(list(["ab", source!], [target!]), "ab:2:1 bf:3:1 fz:2:1");
  // The first slice has stayed at the source.
  assert.equal(list(["ac", "fz"], ["cd"]), "ac:2:1 cf:3:1 fz:2:1");
  assert.equal(list([], ["bd"]), "bd:3:1");
});
