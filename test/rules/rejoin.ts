import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const TEST = "test/cluster/standby/rejoin-guards.slow.test.ts";

/** Removals of standby rule 66, by which a superseded node returns. */
export const REJOIN: readonly Removal[] = [
  removal(66, "a node gives up its folder after a failover with a loss", TEST, [
    "cluster/src/standby/prove-failover.ts",
    "const isLossy = start.isLossy ||",
    "const isLossy = start.isLossy &&",
  ]),
  removal(66, "a node gives up the writes of a forced fall-back", TEST, [
    "log/src/host/invitation.ts",
    "names.includes(FORCED_FILE)",
    "names.length === 0",
  ]),
  removal(66, "a copy is deleted while a node of its timeline is away", TEST, [
    "catalog/src/rejoin.ts",
    "leftIn !== old.number",
    "leftIn >= 0",
  ]),
  removal(66, "a copy is deleted before the standby is in sync", TEST, [
    "cluster/src/standby/node-rejoin.ts",
    "copy === undefined || !(await this.#isInSync())",
    "copy === undefined",
  ]),
];
