import { CUT_LINKS, RESTARTS } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const silenceUnnoticed: readonly Mutant[] = [
  {
    id: "57",
    what: "The followers of an idle group do not notice that the node of their leader has fallen silent.",
    patches: [
      {
        file: "packages/log/src/host/node-watch.ts",
        anchor: "if (heardProcess.checkSilence(nowMs, this.stalledMs)) hasChanged = true;",
        replacement: "heardProcess.checkSilence(nowMs, this.stalledMs);",
      },
    ],
    expects: ["W2"],
    revealedBy: [...RESTARTS, ...CUT_LINKS],
  },
];
