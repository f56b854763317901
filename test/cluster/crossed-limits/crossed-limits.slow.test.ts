/** `QUORATE_SEED=7` chooses other timings. `scene.ts` has the checks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../../abridged.ts";
import { type Row, ROWS } from "./rows.ts";
import { listTraces, play, type Scene } from "./scene.ts";

function nameOf({ limits, what }: Row): string {
  return [limits[0], what].filter(Boolean).join(", ");
}

function wasReached({ proof }: Row, scene: Scene): boolean {
  if (typeof proof === "function") return proof(scene);
  const traces = listTraces(scene);
  return proof.every((pattern) => traces.some((trace) => pattern.test(trace)));
}

for (const row of sampleRows(ROWS, 3)) {
  test(`the guarantees hold at the limit: ${nameOf(row)}`, async (t) => {
    const scene = await play(t, row);
    assert.ok(wasReached(row, scene), `the limit was not reached:\n${listTraces(scene).join("\n")}`);
  });
}

test("with the default limits, no proof holds", async (t) => {
  const scene = await play(t, { hasRoom: true });
  assert.deepEqual(ROWS.filter((row) => wasReached(row, scene)).map(nameOf), []);
});
