import type { Mutant } from "../mutant.ts";

export const mainGroupNeeded: readonly Mutant[] = [
  {
    id: "59",
    what: "The other groups do nothing while group 1 has no leader.",
    patches: [
      {
        file: "packages/log/src/host/host.ts",
        anchor: "        replica?.turn(nowMs, ",
        replacement: "        if (group === 1 || groups.replicas.get(1)?.state().leader !== 0) replica?.turn(nowMs, ",
      },
    ],
    expects: ["W4", "W2"],
    revealedBy: "contention",
  },
];
