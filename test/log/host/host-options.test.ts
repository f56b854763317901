import assert from "node:assert/strict";
import { test } from "node:test";
import { type HostOptions, initialMembers } from "@quorate/log";
import { checkOptions } from "../../../packages/log/src/host/host-options.ts";
import { batchBytesAtMost } from "../../../packages/log/src/replica/requests/batcher.ts";
import { entryBytesMax } from "../../../packages/log/src/wal/limits.ts";
import { optionsOf } from "./lone-host.ts";

const { limits, walLimits, snapshotLimits } = optionsOf();
/** The longest command that fits into one record of the log. */
const COMMAND_BYTES_MAX = entryBytesMax(walLimits) - batchBytesAtMost(0, limits.batchCommandsMax);

test("options at their limits are accepted", () => {
  const valid: Partial<HostOptions>[] = [
    { cluster: "c", id: 1, seed: 0 },
    { cluster: "c".repeat(64), id: 1_023, seed: 2 ** 53 - 1 },
    { limits: { ...limits, commandBytesMax: COMMAND_BYTES_MAX } },
  ];
  for (const own of valid) assert.doesNotThrow(() => checkOptions(optionsOf(own)));
});

test("an invalid option is refused with its reason", () => {
  const invalid: [RegExp, ...Partial<HostOptions>[]][] = [
    [/1 to 64 characters/u, { cluster: "" }, { cluster: "c".repeat(65) }],
    [/node ids are 1 to 1023/u, { id: 0 }, { id: 1_024 }, { id: 1.5 }, { initialNodes: [1, 0] }],
    [/named twice/u, { initialNodes: [1, 2, 1] }],
    [/the seed/u, { seed: -1 }, { seed: 0.5 }, { seed: 2 ** 53 }],
    [/power of two/u, { limits: { ...limits, digestSlots: 6 } }],
    [/limit commandBytesMax/u, { limits: { ...limits, commandBytesMax: NaN } }],
    [/limit segmentBytes/u, { walLimits: { ...walLimits, segmentBytes: walLimits.segmentBytes + 1 } }],
    [/limit chunkBytes/u, { snapshotLimits: { ...snapshotLimits, chunkBytes: -1 } }],
    [/in one record/u, { limits: { ...limits, commandBytesMax: COMMAND_BYTES_MAX + 1 } }],
  ];
  for (const [message, ...cases] of invalid)
    for (const own of cases)
      assert.throws(() => checkOptions(optionsOf(own)), { code: "BAD_OPTION", message }, JSON.stringify(own));
});

test("the initial members ascend by node", () => {
  assert.deepEqual(
    initialMembers([10, 2, 3]).voters.map(({ node }) => node),
    [2, 3, 10],
  );
});
