import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const APPENDER = "sdk/src/logs/appender.ts";

/** In the order of the log rules. */
export const logBugs: readonly Mutant[] = [
  {
    ...bug("340", "logs", ["Q13"], "A connection sends a batch of appends while the last one is under way.", [
      APPENDER,
      "if (!this.#isSending) void this.#sendAll();\n    return",
      "void this.#sendAll();\n    return",
    ]),
    guarantee: "Order of appends",
  },
  bug("341", "logs", ["Q13"], "An append that gives up within a batch is reported as not applied.", [
    APPENDER,
    'isSent ? "unknown" : "not-applied"',
    '"not-applied"',
  ]),
  {
    ...bug("342", "logs", ["Q16"], "A reader does not check the link of an entry.", [
      "sdk/src/logs/entries.ts",
      " && (revision === null || (entry.link || entry.revision) === revision)",
      "",
    ]),
    guarantee: "Readers of a log",
  },
  bug("343", "logs", ["X1", "Q15"], "A reader takes a seam for a lost entry.", [
    "sdk/src/logs/stored-log.ts",
    "|| entry.link !== 0) return false;",
    "|| entry.link >= 0) return false;",
  ]),
  bug("344", "logs", ["Q14", "Q15"], "A follower takes the entries of two groups in the order of their arrival.", [
    "sdk/src/logs/follow.ts",
    "if (!isNext(entry, last)) return;",
    "if (entry.index <= last.index) return;",
  ]),
  {
    ...bug("345", "logs", ["Q15", "Q16"], "A barrier does not wait for the last entry.", [
      "sdk/src/stores/store-replica.ts",
      "await this.#reach(end.index, remaining());",
      "await this.#reach(end.index - 1, remaining());",
    ]),
    guarantee: "Replicas of a store",
  },
  bug("346", "logs", ["Q15"], "A new upload deletes the chunks of the published snapshots.", [
    "sdk/src/stores/snapshots/snapshots.ts",
    "from = number + 1;",
    "from = number;",
  ]),
];
