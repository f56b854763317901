/** Users pass arbitraries of their own fast-check. `tsc -b` checks the types of this file too. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import * as fc4 from "fast-check-4";
import { Draw } from "../../../sim/src/simulate/story/draws.ts";
import { arbitrarySchedule, scheduleOf } from "../../../sim/src/faults/schedule.ts";

const SEEDS = [-(2 ** 31), -1, 0, 1, 2, 3, 4, 2 ** 31 - 1];

test("a seed draws and shrinks the values of release 0.8.0, with arbitraries of fast-check 4 and 5", () => {
  const older = fc4.record({ cents: fc4.integer({ min: 1, max: 500 }), names: fc4.array(fc4.string()) });
  const newer = fc.record({ cents: fc.integer({ min: 1, max: 500 }), names: fc.array(fc.string()) });
  for (const seed of SEEDS) {
    for (const path of ["0", "0:1", "0:1:0"]) {
      const [expected] = fc4.sample(older, { seed, numRuns: 1, path });
      const drawn: { cents: number }[] = [
        new Draw("a", older, seed, path).value,
        new Draw("a", newer, seed, path).value,
      ];
      assert.deepEqual(drawn, [expected, expected], `seed ${seed}, path ${path}`);
    }
  }
});

test("an arbitrary that was written for fast-check 4 finds the methods of that version, also in a clone", () => {
  class Dice extends fc4.Arbitrary<unknown[]> {
    generate(random: fc4.Random): fc4.Value<unknown[]> {
      const values = [random.nextBoolean(), random.next(5), random.nextInt(), random.clone().nextDouble()];
      return new fc4.Value(values, undefined);
    }
    canShrinkWithoutContext = (_value: unknown): _value is unknown[] => false;
    shrink = () => fc4.Stream.nil<fc4.Value<unknown[]>>();
  }
  for (const seed of SEEDS)
    assert.deepEqual([new Draw("a", new Dice(), seed, "0").value], fc4.sample(new Dice(), { seed, numRuns: 1 }));
});

test("the shrinks of commands of fast-check 4 and 5 keep only those that have run", () => {
  const command = (name: number) => ({ check: () => true, run() {}, toString: () => String(name) });
  const options = { maxCommands: 20, size: "max" } as const;
  const older = new Draw("a", fc4.commands([fc4.nat().map(command)], options), 1, "0");
  const newer = new Draw("a", fc.commands([fc.nat().map(command)], options), 1, "0");
  const paths = [older, newer].map((draw) => {
    assert.ok(draw.hasCommands);
    [...draw.value][1]!.run({}, null);
    return draw.pathOfShrink(0);
  });
  assert.match(paths[0]!, /^0:0\/010*$/u);
  assert.equal(paths[1], paths[0]);
});

test("the faults of a seed are the first unbiased sample of fast-check", async () => {
  const kinds = ["blackout", "bit-rot"] as const;
  for (const seed of SEEDS) {
    const expected = await fc.sample(arbitrarySchedule(kinds, 5, 500), { seed, numRuns: 1, plugins: [fc.unbiased()] });
    assert.deepEqual([scheduleOf(seed, kinds, 5, 500)], expected);
  }
});
