import { DISK_DAMAGE } from "../../facts/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const damagedLogBugs: readonly Mutant[] = [
  {
    id: "300",
    what: "A witness also clears the groups that have written to the lost part of the log.",
    patches: [
      {
        file: "packages/log/src/wal/group-facts.ts",
        anchor: "last.sector >= doubt.fromSector",
        replacement: "last.sector < 0",
      },
    ],
    expects: ["A1", "M2"],
    revealedBy: DISK_DAMAGE,
  },
];
