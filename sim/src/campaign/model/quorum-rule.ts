import { MAJORITY, type QuorumRule } from "@quorate/paxos";
import type { RunConfig } from "../facts/config.ts";

/** Number of failure domains for the quorum rule `zones`. */
const ZONE_COUNT = 3;

/** Returns the failure domain of a node; always 0 unless the quorum rule is `zones`. */
export function quorumZoneOf({ quorum }: Pick<RunConfig, "quorum">, node: number): number {
  return quorum === "zones" ? node % ZONE_COUNT : 0;
}

/** Returns the quorum rule of the configuration for this number of voters. */
export function ruleOf({ quorum }: Pick<RunConfig, "quorum">, voters: number): QuorumRule {
  if (quorum === "majority") return MAJORITY;
  if (quorum === "zones") return { kind: "zones", prepare: 0, accept: 0 };
  // With flexible quorums, the accept quorum is smaller than the prepare quorum, so that a write
  // waits for fewer nodes.
  const accept = Math.max(1, Math.floor(voters / 2));
  return { kind: "flexible", prepare: voters + 1 - accept, accept };
}
