import { test } from "node:test";
import fc from "fast-check";
import { IS_ABRIDGED } from "../../abridged.ts";
import { stories } from "./random-stories.ts";
import { tell } from "./story.ts";

const MINUTE_MS = 60_000;

test("whatever has filled the disks, deleting what the status asks for lets writes resume", () =>
  fc.assert(fc.asyncProperty(stories(3 * MINUTE_MS), tell), {
    numRuns: IS_ABRIDGED ? 4 : 20,
    endOnFailure: true,
    unbiased: true,
  }));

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
