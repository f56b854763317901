import { DISK_DAMAGE } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

const file = "packages/log/src/wal/recovered-groups.ts";

export const rosterWrong: readonly Mutant[] = [
  {
    id: "74a",
    what: "A group that has lost all its records counts as newer than the damage.",
    patches: [{ file, anchor: "    if (hasLostRecords) for (", replacement: "    if (openSlots < 0) for (" }],
    expects: ["A1", "M2"],
    revealedBy: DISK_DAMAGE,
  },
  {
    id: "74b",
    what: "A disk that has lost a part of its log votes in no group that is created later.",
    patches: [{ file, anchor: "hasLostRecords && roster === null;", replacement: "hasLostRecords;" }],
    expects: ["M1"],
    revealedBy: DISK_DAMAGE,
  },
];
