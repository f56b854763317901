import type { FaultKind } from "../../../world/facts/fault.ts";
import type { Mutant } from "../mutant.ts";

/**
 * Faults after which nodes run different releases. Some of these faults add spare machines as
 * members. Spare machines run the next release from the start.
 */
const MIXED_RELEASES = [
  "upgrade",
  "members-add",
  "members-replace",
  "members-many",
  "members-crash",
] as const satisfies readonly FaultKind[];

export const versionsForgotten: readonly Mutant[] = [
  {
    id: "45a",
    what: "A new version of a machine comes into force as soon as the leader supports it.",
    patches: [
      {
        file: "packages/log/src/replica/apply/upgrades.ts",
        anchor:
          "    return findCommonVersions(composite(), [...voters.map((voter) => machinesOf(voter) ?? []), ...others]);\n",
        replacement: "    return findCommonVersions(composite(), [...voters, ...others].slice(0, 0).map(() => []));\n",
      },
    ],
    expects: ["G7", "D5"],
    revealedBy: MIXED_RELEASES,
  },
  {
    id: "45b",
    what: "Each node applies entries with the newest version of a machine that it supports, instead of the one in force.",
    patches: [
      {
        file: "packages/machine/src/step/step.ts",
        anchor: "    at.version = active.version;\n",
        replacement: "    at.version = active.definition.version;\n",
      },
    ],
    expects: ["D3", "D5", "E1"],
    revealedBy: MIXED_RELEASES,
  },
  {
    id: "45c",
    what: "A snapshot does not store the versions in force, so a restored state machine uses the newest one.",
    patches: [
      {
        file: "packages/machine/src/step/active-machines.ts",
        anchor: "        this.#add(definition, machine, version);\n",
        replacement: "        this.#add(definition, machine, definition.version);\n",
      },
    ],
    expects: ["D3", "D5", "E1", "G7"],
    revealedBy: MIXED_RELEASES,
  },
];
