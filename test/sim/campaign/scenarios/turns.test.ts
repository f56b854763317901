import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../../sim/src/world/facts/random.ts";
import { drawLayout } from "../../../../sim/src/campaign/scenarios/sites/layout.ts";

test("any four layouts of sites in a row include five replicas, and two sites", () => {
  const layouts = Array.from({ length: 100 }, (_, turn) => drawLayout(turn, new Random(turn, "layout")));
  for (let turn = 0; turn + 4 <= layouts.length; turn++) {
    const four = layouts.slice(turn, turn + 4);
    assert.ok(
      four.some(({ settings }) => settings.replicas === 5),
      `five replicas from turn ${turn} on`,
    );
    assert.ok(
      four.some(({ names }) => names.length === 2),
      `two sites from turn ${turn} on`,
    );
  }
});
