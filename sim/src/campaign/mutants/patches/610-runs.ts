/** Bugs in the handling of runs (rule 77 of docs/internals/protocol-paxos.md). */
import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const LEADER = "log/src/replica/requests";

export const runBugs: readonly Mutant[] = [
  bug("610", "models", ["J3", "K3"], "The parts of a proposed run count as never proposed.", [
    `${LEADER}/pending-run.ts`,
    "isProposed: this.isProposed,",
    "isProposed: false,",
  ]),
  bug("611", "models", ["F4", "K3"], "A node gives each reply of a split run to its first call.", [
    "net/src/server/client-connection.ts",
    "this.#answer(frames[index + at]!, null, replies[at]!)",
    "this.#answer(frames[at]!, null, replies[at]!)",
  ]),
  bug("612", "models", ["F4", "X1"], "A call that a client detaches from its run loses its place in the order.", [
    "client/src/requests/requests.ts",
    "if (run.stage !== null) this.#order.noteDetached(request);",
    "",
  ]),
  bug("613", "halts", ["F5"], "A leader without memory admits a run by its last call.", [
    `${LEADER}/admission.ts`,
    "if (directory.hasFullMemory || composite.rows?.isWhole === false) return false;",
    "if (composite.rows?.isWhole === false) return false;",
  ]),
  bug("614", "halts", ["F5"], "A leader takes a whole run, however slow its machine is.", [
    `${LEADER}/command-gate.ts`,
    "this.#hasRoom(aheadCount, aheadBytes, aheadMs)",
    "this.#hasRoom(aheadCount, aheadBytes, 0 * aheadMs)",
  ]),
];
