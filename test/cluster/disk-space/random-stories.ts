import * as fc from "fast-check";
import { DATA, KIB } from "./application.ts";
import { BACKUP_ENDS } from "./backups.ts";
import { REMEDIES } from "./operator.ts";
import { type Story, TRAFFIC } from "./story.ts";

const diskSizes = fc.integer({ min: 1_500 * KIB, max: 8_000 * KIB });

export function stories(waitMsMax: number): fc.Arbitrary<Story> {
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
    waitMs: fc.integer({ min: 0, max: waitMsMax }),
    overwrites: fc.boolean(),
    checkpointBytesPerMs: fc.option(fc.integer({ min: 300, max: 3_000 }), { nil: undefined, freq: 2 }),
    remedy: fc.constantFrom(...REMEDIES),
    hasBudgets: fc.boolean(),
    backups: fc.constantFrom(undefined, ...BACKUP_ENDS),
  });
}
