import type { StandbyRisk } from "./forecast.ts";

const SENTENCES: Readonly<Record<StandbyRisk, string>> = {
  "no-standby": "Data has no standby replicas, so it would be lost with the primary site.",
  "standby-down":
    "Too few nodes of the standby site answer and store writes for a safe failover. Start them, or mend their link, disk or memory.",
  "out-of-sync": "The standby is out of sync, so a failover may lose writes.",
  "no-arbiter": "Nodes cannot use the arbiter, which a failover and a fall-back need. Start it, or mend the link.",
  "writes-wait": "Writes wait for the standby. If it is gone, quorate site fall-back lets the primary continue alone.",
};

export function describeRisk(risk: StandbyRisk): string {
  return SENTENCES[risk];
}
