/** What happens to the rows and the files of the groups. */
import * as fc from "fast-check";
import { NAMES } from "./rows.ts";

const store = fc.constantFrom("kv", "keyspace", "keyspace", "rooms", "rooms");
const keys = fc.constantFrom("kv", "keyspace", "keyspace");
const name = fc.constantFrom(...NAMES);
const place = fc.nat(NAMES.length - 1);
const bytes = fc.constantFrom(20, 20, 100, 400);
const node = fc.nat(2);
const group = fc.constantFrom(1, 2, 2, 3, 3);
const flag = fc.boolean();
const faultMs = fc.constantFrom(30, 200, 600);
/** The longest pause is longer than a transfer keeps its files. */
const pace = fc.record(
  {
    pauseMs: fc.constantFrom(0, 30, 200, 600),
    abandonsAfter: fc.option(fc.integer({ min: 1, max: 6 }), { freq: 2, nil: undefined }),
  },
  { requiredKeys: ["pauseMs"] },
);
const readFault = fc.record({
  kind: fc.constantFrom("error", "error", "stall"),
  share: fc.constantFrom(0.2, 1),
  omitsPrefetch: flag,
});

export const COMMANDS = {
  write: [40, store, name, bytes],
  remove: [16, store, name],
  writeMany: [6, store, place, fc.integer({ min: 2, max: 12 }), bytes],
  deleteRange: [3, keys, place, fc.integer({ min: 1, max: 12 })],
  expire: [2, keys, name, fc.constantFrom(20, 300)],
  read: [14, store, name],
  scan: [5, store, fc.record({ after: name, descending: flag }, { requiredKeys: [] })],
  setBudget: [6, node, fc.constantFrom(0, 0, 2_000, 20_000, Infinity)],

  backUp: [2, pace],
  backUpDuringMove: [1, fc.constantFrom(30, 200), fc.nat(3)],
  download: [6, node, group, flag, pace],
  inspect: [1, node, flag],
  salvage: [1, flag],

  restartAt: [
    3,
    fc.constantFrom("create", "write", "sync", "rename", "remove", "open", "read"),
    fc.nat(3),
    fc.constantFrom("power", "power", "kill", "stop"),
    flag,
  ],
  fallBehind: [3, node, fc.constantFrom("none", "cut", "receiver", "peer")],
  replaceReplica: [4, node, fc.constantFrom(2, 3), fc.constantFrom(true, true, false)],
  fillDisk: [1, fc.oneof(node, fc.constant("all")), fc.constantFrom(0, 1_000, 10_000), flag, faultMs],
  fillMemory: [1, node, faultMs],
  spoilReads: [1, node, readFault, faultMs],
  lackDescriptors: [1, node, flag, faultMs],
  failSync: [1, node],
  rotEverywhere: [1, fc.nat(), fc.option(fc.nat(40), { nil: undefined })],
  rot: [3, node, fc.nat(), fc.nat(), fc.constantFrom("flip", "flip", "unreadable", "vanish")],
} as const;
