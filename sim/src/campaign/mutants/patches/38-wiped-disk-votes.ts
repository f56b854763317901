import type { Mutant } from "../mutant.ts";
import { DISK_REPLACEMENTS } from "../../faults/fault-effects.ts";

export const wipedDiskVotes: readonly Mutant[] = [
  {
    id: "38",
    what: "A node with a wiped disk returns under its old identity, and votes.",
    patches: [
      {
        file: "packages/log/src/host/data-folder.ts",
        anchor: 'const incarnation = random48Bits(seed, "incarnation");',
        replacement: "const incarnation = id;",
      },
      {
        file: "packages/log/src/host/forming.ts",
        anchor: "if (formedPeer !== null) return { nextIdentity: null, error: this.#alreadyFormedError(formedPeer) };",
        replacement:
          'if (formedPeer !== null) return { nextIdentity: { cluster, node, incarnation, state: "formed", members: formedPeer.members }, error: null };',
      },
      {
        file: "packages/paxos/src/peers.ts",
        anchor: "if (sender.unitAtStart < peer.unit) {",
        replacement: "if (sender.unit < 0) {",
      },
    ],
    expects: ["G5", "A1", "C3"],
    revealedBy: DISK_REPLACEMENTS,
  },
];
