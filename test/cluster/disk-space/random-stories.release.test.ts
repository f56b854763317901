import { test } from "node:test";
import * as fc from "fast-check";
import { stories } from "./random-stories.ts";
import { tell } from "./story.ts";

const MINUTE_MS = 60_000;

test("disks hold what the manual plans, and whatever has filled them, the advice of the status lets writes resume", () =>
  fc.assert(fc.property(stories(3 * MINUTE_MS), tell), {
    numRuns: 20,
    endOnFailure: true,
    plugins: [fc.unbiased()],
  }));
