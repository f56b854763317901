import type { Mutant } from "../mutant.ts";
import { SYNC_ERRORS } from "../../faults/fault-effects.ts";

export const syncErrorSwallowed: readonly Mutant[] = [
  {
    id: "24a",
    what: "A failed write or sync of the log counts as successful.",
    patches: [
      {
        file: "packages/log/src/wal/group-commit.ts",
        anchor: "      if (error !== null) return this.#options.onFailed(error);\n",
        replacement: "",
      },
    ],
    expects: ["M3", "A2"],
    revealedBy: SYNC_ERRORS,
  },
  {
    id: "24b",
    what: "A failed sync of a snapshot counts as successful.",
    originalBug: "repeating a failed sync until it succeeds: the simulated disk refuses every later sync of that file",
    patches: [
      {
        file: "packages/log/src/store/snapshot-file.ts",
        anchor: "const error = syncError ?? closeError;",
        replacement: "const error = syncError === null ? closeError : null;",
      },
    ],
    expects: ["M3", "E2", "M4"],
    revealedBy: SYNC_ERRORS,
  },
];
