import { test } from "node:test";
import fc from "fast-check";
import { IS_ABRIDGED, releaseTest } from "../../abridged.ts";
import { DATA, KIB, type Story, tell, TRAFFIC } from "./story.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

const diskSizes = fc.integer({ min: 1_500 * KIB, max: 8_000 * KIB });

function stories(waitMs: fc.Arbitrary<number>): fc.Arbitrary<Story> {
  return fc.record({
    seed: fc.nat(1_000_000),
    diskBytes: fc.oneof(
      fc.tuple(diskSizes),
      diskSizes.map((bytes) => [bytes, bytes, bytes]),
      fc.tuple(diskSizes, diskSizes, diskSizes),
    ),
    groups: fc.integer({ min: 1, max: 4 }),
    isCold: fc.boolean(),
    kinds: fc.subarray(Object.keys(DATA), { minLength: 1 }),
    valueBytes: fc.integer({ min: 2 * KIB, max: 50 * KIB }),
    writers: fc.constantFrom(1, 4, 40),
    traffic: fc.subarray(Object.keys(TRAFFIC)),
    waitMs,
  });
}

const check = (waitMs: fc.Arbitrary<number>, numRuns: number): Promise<void> =>
  fc.assert(fc.asyncProperty(stories(waitMs), tell), { numRuns, endOnFailure: true, unbiased: true });

test("whatever has filled the disks, deleting what the status asks for lets writes resume", () =>
  check(fc.integer({ min: 0, max: 3 * MINUTE_MS }), IS_ABRIDGED ? 4 : 20));

test("a burst that the leader could propose at once does not overdraw an empty disk", () =>
  tell({
    seed: 324_091,
    diskBytes: [3_702_393],
    groups: 2,
    isCold: false,
    kinds: ["kv"],
    valueBytes: 46_555,
    writers: 40,
    traffic: [],
    waitMs: 0,
  }));

releaseTest("the same holds after a wait of up to a day", () => check(fc.integer({ min: 0, max: DAY_MS }), 2));
