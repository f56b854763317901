import type { Mutant } from "../mutant.ts";

const file = "packages/net/src/server/routed-replica.ts";

export const passedOnWrongly: readonly Mutant[] = [
  {
    id: "50a",
    what: "A node that loses its connection to the leader reports the calls that it has passed on as not applied.",
    patches: [
      {
        file,
        anchor: 'const outcome = this.#request === null ? "not-applied" : "unknown";',
        replacement: 'const outcome = "not-applied";',
      },
    ],
    expects: ["J3"],
    revealedBy: "contention",
  },
  {
    id: "50b",
    what: "A node passes a call on again if its outcome is unknown, and reports only the outcome of the last copy.",
    patches: [
      {
        file,
        anchor: '    const call = { kind: "call", ...request, releasedTo, machine, command } as const;\n',
        replacement: `    const call = { kind: "call", ...request, releasedTo, machine, command } as const;
    const answer = done;
    done = (error, reply) => {
      if (error?.outcome === "unknown") this.submit(request, releasedTo, machine, command, answer);
      else answer(error, reply);
    };
`,
      },
    ],
    expects: ["J3"],
    revealedBy: "contention",
  },
  {
    id: "50c",
    what: "A leader handles a passed-on call again if its message is repeated between the nodes.",
    patches: [
      {
        file: "packages/net/src/server/relay-sockets.ts",
        anchor: "    if (number <= this.#lastReceived) return;\n",
        replacement: "",
      },
    ],
    expects: ["J9"],
    revealedBy: ["duplicate"],
  },
];
