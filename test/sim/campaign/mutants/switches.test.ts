import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { withSwitches } from "../../../../sim/src/campaign/mutants/switches.ts";

const SOURCE = `const LIMIT = 3;
const double = (n) => 2 * n;
function list() {
  const numbers = [];
  for (let n = 0; n < LIMIT; n++) numbers.push(double(n));
  return numbers.filter((n) => n > 0).join();
}
list()`;
const patch = (anchor, replacement) => ({ file: "a.ts", anchor, replacement });

test("each bug acts only while its switch is on, and one outside of a function body gets no switch", () => {
  const bugs = [
    [patch("n < LIMIT", "n <= LIMIT")],
    [patch("2 * n", "3 * n"), patch("n > 0", "n >= 0"), patch("= []", "= [9]")],
    [patch("LIMIT = 3", "LIMIT = 2"), patch("2 * n", "5 * n")],
    [patch("  return numbers", "}\nfunction other() {\n  return numbers")],
    [patch("numbers", "twice")],
  ];
  const { sources, leftOut } = withSwitches(bugs, () => SOURCE);
  const run = (...planted) => runInNewContext(sources.get("a.ts")!, { planted });
  assert.deepEqual(leftOut, [2, 3, 4]);
  assert.deepEqual([run(), run(1), run(0, 1), run(0, 0, 1, 1, 1)], ["2,4", "2,4,6", "9,0,3,6", "2,4"]);
});
