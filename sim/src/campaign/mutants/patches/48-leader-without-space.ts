import type { Mutant } from "../mutant.ts";

export const leaderWithoutSpace: readonly Mutant[] = [
  {
    id: "48",
    what: "A leader with a full disk does not hand over its leadership.",
    patches: [
      {
        file: "packages/log/src/replica/requests/full-disk.ts",
        anchor: "    if (!avoidsLeading || !isLeader || nowMs - this.#lastAttemptMs < HANDOVER_RETRY_MS) return;\n",
        replacement:
          "    if (nowMs >= 0 || !avoidsLeading || !isLeader || nowMs - this.#lastAttemptMs < HANDOVER_RETRY_MS) return;\n",
      },
    ],
    expects: ["K7"],
    revealedBy: ["disk-full"],
  },
];
