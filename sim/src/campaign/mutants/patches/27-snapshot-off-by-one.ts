import type { Mutant } from "../mutant.ts";

const file = "packages/log/src/replica/checkpoints/checkpoints.ts";
const anchor = "return { group: context.group, slot: appliedTo, membership,";

export const snapshotOffByOne: readonly Mutant[] = [
  {
    id: "27a",
    what: "The slot number of a snapshot is too low by one, so an entry is applied twice.",
    patches: [{ file, anchor, replacement: "return { group: context.group, slot: appliedTo - 1, membership," }],
    expects: ["D1", "D3", "E1"],
    revealedBy: "contention",
  },
  {
    id: "27b",
    what: "The slot number of a snapshot is too high by one, so an entry is skipped.",
    patches: [{ file, anchor, replacement: "return { group: context.group, slot: appliedTo + 1, membership," }],
    expects: ["D1", "D3", "E1", "E2"],
    revealedBy: "contention",
  },
];
