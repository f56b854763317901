import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { random48Bits } from "../../../packages/log/src/host/keyed-random.ts";

describe("keyed random", () => {
  it("The same seed and purpose give the same number; another of either gives another.", () => {
    assert.equal(random48Bits(5, "life"), random48Bits(5, "life"));
    const seen = new Set<number>();
    for (let seed = 0; seed < 2_000; seed++) {
      for (const purpose of ["life", "incarnation", "engine 1", "engine 2"]) seen.add(random48Bits(seed, purpose));
    }
    assert.equal(seen.size, 8_000);
    assert.notEqual(random48Bits(2 ** 40, "life"), random48Bits(2 ** 41, "life"));
  });
});
