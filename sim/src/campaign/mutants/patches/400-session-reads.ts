import type { Mutant } from "../mutant.ts";

export const sessionReadBugs: readonly Mutant[] = [
  {
    id: "400",
    guarantee: "Session reads",
    what: "A session read does not name the revision that its client has seen.",
    patches: [
      {
        file: "packages/client/src/requests/request.ts",
        anchor: 'minRevision: content.level === "session" ? minRevision : 0,',
        replacement: "minRevision: 0,",
      },
    ],
    expects: ["J5"],
    revealedBy: "contention",
  },
];
