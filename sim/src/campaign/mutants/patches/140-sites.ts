import type { Mutant } from "../mutant.ts";

const common = { needs: "sites", revealedBy: "contention" } as const;

export const siteBugs: readonly Mutant[] = [
  {
    ...common,
    id: "140",
    what: "The placement controllers do not count the voters that a site has already.",
    patches: [
      { file: "packages/placement/src/crowding.ts", anchor: "2 * others.length", replacement: "0 * others.length" },
    ],
    expects: ["Z1"],
  },
  {
    ...common,
    id: "141",
    what: "The placement controllers leave the leader of the main group in any site.",
    patches: [
      {
        file: "packages/placement/src/rules/sites.ts",
        anchor: "nodes.isInLeaderSite(group.leader) ||",
        replacement: "nodes.isInLeaderSite(group.leader) || group.group === MAIN_GROUP ||",
      },
    ],
    expects: ["Z2"],
  },
  {
    ...common,
    id: "142",
    what: "The status of the sites leaves out the main group.",
    patches: [
      {
        file: "packages/placement/src/forecast/forecast.ts",
        anchor: "if (spares < 0)",
        replacement: "if (group.group !== 1 && spares < 0)",
      },
    ],
    expects: ["Z3"],
  },
  {
    ...common,
    id: "143",
    what: "The placement controllers copy the replicas of a lost site that has less than a third of the nodes.",
    patches: [
      { file: "packages/placement/src/outage.ts", anchor: "other.site === site", replacement: "other.site !== site" },
    ],
    expects: ["Z4"],
  },
];
