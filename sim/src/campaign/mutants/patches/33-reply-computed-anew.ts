import type { Mutant } from "../mutant.ts";

export const replyComputedAnew: readonly Mutant[] = [
  {
    id: "33",
    what: "A repeated request changes nothing, but gets a new result instead of its first one.",
    patches: [
      {
        file: "packages/machine/src/step/requests.ts",
        anchor: "  if (firstSettlement !== undefined) return firstSettlement;\n",
        replacement: `    if (firstSettlement !== undefined) {
      if (machine !== "kv" || firstSettlement.error !== "") return firstSettlement;
      const active = step.machines.find(machine)!;
      const asked = { ...step.at(active, session.id), revision: step.position.revision + 1, repeated: true };
      const again = active.machine.apply(active.definition.codecs.command.decode(command.command), asked);
      return { ...firstSettlement, bytes: active.definition.codecs.result.encode(again) };
    }
`,
      },
      {
        file: "packages/kv/src/machine/machine.ts",
        anchor: 'if (result.kind === "refused") this.#step.rollBack();',
        replacement: 'if (result.kind === "refused" || "repeated" in at) this.#step.rollBack();',
      },
    ],
    expects: ["F2"],
    revealedBy: "contention",
  },
];
