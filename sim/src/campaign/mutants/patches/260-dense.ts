import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

/** These bugs change no result. They only waste time. */
export const denseBugs: readonly Mutant[] = [
  bug(
    "260",
    "workloads",
    ["K10", "R6"],
    "A driver leaves its commit to the clean-up, so the keys stay held for a second.",
    [
      "cluster/src/transactions/driver.ts",
      "if (participants.length > 0) return cleanUp.finishCommit(",
      "if (participants.length < 0) return cleanUp.finishCommit(",
    ],
  ),
  bug("261", "models", ["K11"], "A leader sends each new entry twice.", [
    "paxos/src/leader/accept-phase.ts",
    "this.core.send(to, accept);",
    "for (const copy of [accept, { ...accept }]) this.core.send(to, copy);",
  ]),
  bug("262", "models", ["K11"], "The transfer of a snapshot begins anew when a chunk is late.", [
    "log/src/transfer/receive.ts",
    "if (!incoming.isBusy) this.#requestNextChunk(incoming);",
    "if (!incoming.isBusy) this.#requestNextChunk(Object.assign(incoming, { position: 0 }));",
  ]),
  bug("263", "models", ["K23"], "A heartbeat overtakes the entries that a thrifty leader has withheld.", [
    "paxos/src/leader/heartbeat-rounds.ts",
    "    accepts.sendToAll();\n",
    "",
  ]),
  bug("264", "workloads", ["X1", "X2"], "A follower leaves a postponed entry until its disk answers, however late.", [
    "log/src/replica/engine-rounds.ts",
    "if (this.#mustRunAgain || this.hasPostponed) return nowMs;",
    "if (this.#mustRunAgain) return nowMs;",
  ]),
];
