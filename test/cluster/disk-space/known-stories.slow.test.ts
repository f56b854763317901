/** Stories of full disks that break rule 65 unless the node takes care, and that random draws rarely reach. */
import { test } from "node:test";
import { releaseTest, sampleRows } from "../../abridged.ts";
import { tell } from "./story.ts";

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

test("the log of a follower with a small disk leaves the space for the snapshot that frees it", () =>
  tell({
    seed: 179_601,
    diskBytes: [7_519_445, 1_745_565, 3_430_994],
    groups: 4,
    isCold: false,
    kinds: ["keyspace"],
    valueBytes: 15_005,
    writers: 4,
    traffic: ["expiries", "absentDeletes", "shortLivedClients", "elections", "powerCuts", "moreData"],
    waitMs: 80_826,
  }));

test("a full cluster moves to larger disks, also if the node of the placement controller goes first", () =>
  tell({
    seed: 665_128,
    diskBytes: [3_064_004, 3_064_004, 3_064_004],
    groups: 1,
    isCold: false,
    kinds: ["kv", "keyspace"],
    valueBytes: 40_080,
    writers: 1,
    traffic: [],
    waitMs: 1_000,
    remedy: "move",
  }));

test("overwrites of a store wait for its snapshot, also once no more data is said to fit", () =>
  tell({
    seed: 111_485,
    diskBytes: [2_537_421, 2_537_421, 2_537_421],
    groups: 1,
    isCold: false,
    kinds: ["store"],
    valueBytes: 43_174,
    writers: 1,
    traffic: [],
    waitMs: 1_000,
    overwrites: true,
  }));

releaseTest("the status says which full node must move first, because it no longer stores entries", () =>
  tell({
    seed: 18_871,
    diskBytes: [4_960_042, 2_966_917, 7_161_117],
    groups: 4,
    isCold: false,
    kinds: ["kv", "keyspace", "rooms"],
    valueBytes: 16_658,
    writers: 40,
    traffic: ["expiries", "absentDeletes", "shortLivedClients", "elections", "moreData"],
    waitMs: 62_823,
    remedy: "move",
  }),
);

test("a full node that starts again takes no data before it has measured its disk", () =>
  tell({
    seed: 677_017,
    diskBytes: [3_353_771],
    groups: 1,
    isCold: true,
    kinds: ["reducer", "jobs"],
    valueBytes: 37_206,
    writers: 40,
    traffic: ["expiries", "shortLivedClients", "powerCuts", "moreData"],
    waitMs: 29_985,
    overwrites: true,
    checkpointBytesPerMs: 313,
    remedy: "move",
  }));

test("small checkpoints on a tight, slow disk delay no write by rewriting the shared reserve", () =>
  tell({
    seed: 573_331,
    diskBytes: [7_007_929],
    groups: 1,
    isCold: true,
    kinds: ["reducer", "jobs", "store"],
    valueBytes: 38_443,
    writers: 40,
    traffic: [],
    waitMs: 1_000,
    overwrites: true,
    checkpointBytesPerMs: 1_297,
    isPunctual: true,
    hasOldLogs: true,
    remedy: "grow",
    hasBudgets: true,
  }));

releaseTest("on slow disks of half the planned size, a write is late only while checkpoints keep them busy", () =>
  tell({
    seed: 713_717,
    diskBytes: [7_939_290, 7_939_290, 7_939_290],
    groups: 2,
    isCold: true,
    kinds: ["kv", "rooms", "reducer", "jobs", "store"],
    valueBytes: 23_372,
    writers: 4,
    traffic: [],
    waitMs: 1_000,
    overwrites: true,
    checkpointBytesPerMs: 697,
    remedy: "grow",
  }),
);

for (const hasBudgets of sampleRows([false, true]))
  test(`backups that vanish stop no write on a small ${hasBudgets ? "budget" : "disk"}`, () =>
    tell({
      seed: 1,
      diskBytes: [4_000_000],
      groups: 1,
      isCold: false,
      kinds: ["kv"],
      valueBytes: 25_000,
      writers: 40,
      traffic: [],
      waitMs: 1_000,
      overwrites: true,
      hasBudgets,
      backups: "vanishes",
    }));
