import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const groupsCreatedWrongly: readonly Mutant[] = [
  {
    id: "65a",
    what: "The leader creates the keyed groups on the voters that have registered so far, without waiting for the others.",
    patches: [
      {
        file: "packages/cluster/src/groups/catalog-steps.ts",
        anchor: "  const mayCreateGroups =",
        replacement: `  main = { ...main, voters: main.voters.filter((voter) => findEntry(catalog, voter) !== undefined) };
  const mayCreateGroups =`,
      },
    ],
    expects: ["N1"],
    revealedBy: "contention",
  },
  {
    id: "65b",
    what: "A node does not register again after a restart, so it stays drained.",
    patches: [
      {
        file: "packages/cluster/src/groups/catalog-steps.ts",
        anchor: "entry.life === self.life && ",
        replacement: "",
      },
    ],
    expects: ["N4"],
    revealedBy: "contention",
  },
  {
    id: "65c",
    what: "A node whose replica has left a keyed group never opens this group again.",
    patches: [
      {
        file: "packages/cluster/src/groups/group-replicas.ts",
        anchor: "      onLeft: () => this.#replicas.delete(group),\n",
        replacement: "",
      },
    ],
    expects: ["K1", "P5"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
