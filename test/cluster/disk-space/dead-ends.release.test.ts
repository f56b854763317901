import { test } from "node:test";
import * as fc from "fast-check";
import { stories } from "./random-stories.ts";
import { tell } from "./story.ts";

const DAY_MS = 86_400_000;

test("after a wait of up to a day on full disks, the advice of the status lets writes resume", () =>
  fc.assert(fc.property(stories(DAY_MS), tell), { numRuns: 2, endOnFailure: true, plugins: [fc.unbiased()] }));
