import type { Mutant } from "../mutant.ts";
import { POWER_LOSSES } from "../../faults/fault-effects.ts";

export const blockDestroyed: readonly Mutant[] = [
  {
    id: "75a",
    what: "A write to the log shares a physical sector with records that were synced before.",
    patches: [
      {
        file: "packages/log/src/wal/limits.ts",
        anchor: "return physicalSectorBytes > SECTOR_BYTES;",
        replacement: "return physicalSectorBytes < SECTOR_BYTES;",
      },
    ],
    expects: ["M1", "M2"],
    revealedBy: POWER_LOSSES,
  },
  {
    id: "75b",
    what: "Recovery takes the block that a power cut has destroyed for damage to synced records.",
    patches: [
      {
        file: "packages/log/src/wal/torn-block.ts",
        anchor: "if (bad === null) return done(null, null);",
        replacement: "if (bad === null || bad.offset >= 0) return done(null, null);",
      },
    ],
    expects: ["M1"],
    revealedBy: POWER_LOSSES,
  },
];
