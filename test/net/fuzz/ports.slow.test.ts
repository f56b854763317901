import assert from "node:assert/strict";
import { test } from "node:test";
import { fuzzPorts } from "./ports.ts";

test("mutated frames of clients and peers crash no port, and nothing that is not allowed gets through", () => {
  const { frames, closed, leaked, left } = fuzzPorts(1, 20_000);
  assert.equal(leaked, 0);
  assert.equal(left, 0);
  // Some mutated frames are still valid. If all were, or none, the test would show nothing.
  assert.ok(closed > frames / 4 && closed < frames, `${closed} of ${frames} connections were closed`);
});
