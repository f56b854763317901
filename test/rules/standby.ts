import type { Removal } from "./removal.ts";

function bug(rule: number, without: string, file: string, anchor: string, replacement: string): Removal {
  const patches = [{ file: `packages/cluster/src/standby/${file}`, anchor, replacement }];
  return { rule, without, patches, test: "test/rules/standby-model.ts" };
}

/** The standby's rules have their own numbers, so these removals have the ids of planted bugs. */
export const STANDBY: readonly Removal[] = [
  bug(
    310,
    "a replacement opens although its claim is refused (standby rule 19)",
    "node-failover.ts",
    'if (obstacle !== "") return obstacle;',
    "void obstacle;",
  ),
  bug(
    311,
    "a claim overrides the other site's failover if that has a lower number (standby rule 19)",
    "claim.ts",
    "if (!isKnown && !isRetry)",
    "if (!isKnown && !isRetry && number < 0)",
  ),
  bug(
    312,
    "an arbiter that has missed a failover never learns of it (standby rule 20)",
    "timeline-keeper.ts",
    "if (!this.#leads) return;",
    "if (!this.#leads || recorded.number < own.number) return;",
  ),
  bug(
    313,
    "both timelines of a tie go on (standby rule 21)",
    "timeline-keeper.ts",
    "return timelines.yieldTo(own.number);",
    "return;",
  ),
];
