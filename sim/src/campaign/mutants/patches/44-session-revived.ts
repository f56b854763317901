import type { Mutant } from "../mutant.ts";

export const sessionRevived: readonly Mutant[] = [
  {
    id: "44",
    what: "A renewal revives a session that has ended.",
    patches: [
      {
        file: "packages/machine/src/step/requests.ts",
        anchor: "  const session = table.getForUpdate(request.session);\n",
        replacement: `    let session = table.getForUpdate(request.session);
    if (session === undefined && machine === SESSION_MACHINE && request.session <= step.position.revision) {
      session = table.add(request.session, -request.session, 3000, step.position.logTimeMs, step.position.logTimeMs);
    }
`,
      },
      {
        file: "packages/machine/src/session/table.ts",
        anchor: "    return [...this.#sessions.values()];",
        replacement: "    return [...this.#sessions.values()].sort((one, other) => one.id - other.id);",
      },
    ],
    expects: ["F3", "I3"],
    revealedBy: "contention",
  },
];
