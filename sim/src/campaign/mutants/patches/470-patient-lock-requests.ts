import type { Mutant } from "../mutant.ts";

const FILE = "packages/cluster/src/patient-lock-requests.ts";

export const patientLockRequestBugs: readonly Mutant[] = [
  {
    id: "470",
    what: "A command overtakes the lock requests that the leader has deferred.",
    patches: [
      {
        file: FILE,
        anchor: "    this.#submitDeferred();\n    this.#served.submit(request,",
        replacement: "    this.#served.submit(request,",
      },
    ],
    expects: ["I4"],
    revealedBy: "contention",
  },
  {
    id: "471",
    what: "The reply that reports a later grant has the revision of the `acquire`, so the holder may read an older state.",
    patches: [
      {
        file: FILE,
        anchor: "const revision = status.token;",
        replacement: "const { revision } = this.#storedReply;",
      },
    ],
    expects: ["F2"],
    revealedBy: "contention",
  },
  {
    id: "472",
    what: "A reply reports the grant of the lock request that its session made before.",
    patches: [
      {
        file: FILE,
        anchor: 'kind: "claim", session, claim: status.claim }',
        replacement: 'kind: "claim", session, claim: Math.max(1, status.claim - 1) }',
      },
    ],
    expects: ["F2", "I1"],
    revealedBy: "contention",
  },
];
