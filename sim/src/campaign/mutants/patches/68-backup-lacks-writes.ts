import type { Mutant } from "../mutant.ts";

export const backupLacksWrites: readonly Mutant[] = [
  {
    id: "68",
    what: "For a backup, a keyed group sends its last snapshot, although writes were acknowledged since.",
    patches: [
      {
        file: "packages/cluster/src/groups/group-replicas.ts",
        anchor: "Math.max(minRevision, replica.status().revision)",
        replacement: "minRevision",
      },
    ],
    expects: ["S1"],
    revealedBy: "contention",
  },
];
