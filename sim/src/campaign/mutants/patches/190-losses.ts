import type { Mutant } from "../mutant.ts";

const RELEASES = "packages/cluster/src/transactions/releases.ts";

function bug(id: string, what: string, file: string, anchor: string, replacement: string): Mutant {
  const patches = [{ file, anchor, replacement }];
  return { id, what, patches, expects: ["Y10", "Y16"], needs: "losses", revealedBy: "contention" };
}

export const lossBugs: readonly Mutant[] = [
  bug(
    "190",
    "Transactions and effects do not wait for the standby.",
    "packages/cluster/src/standby/wait-for-standby.ts",
    "const WAIT_MS_MAX = 500;",
    "const WAIT_MS_MAX = 0;",
  ),
  bug(
    "191",
    "Receipts are deleted before the standby has the commits of the participants.",
    RELEASES,
    "[MAIN_GROUP, coordinator, ...groups]",
    "[MAIN_GROUP, coordinator]",
  ),
  bug(
    "192",
    "A kept slice is deleted before the standby has its import.",
    RELEASES,
    "[source, target]",
    "[source ?? target]",
  ),
];
