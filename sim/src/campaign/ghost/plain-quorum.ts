/** The quorum rules, written a second time. With the production code, the checks would share its mistakes. */
import type { Members, Quorum } from "@quorate/paxos";

export type PlainQuorum = Pick<Quorum, "voters" | "bit" | "isPrepareQuorum" | "isAcceptQuorum">;

export function plainQuorumOf({ voters, quorum: rule }: Members): PlainQuorum {
  // Without the rule `zones`, all voters are in one zone.
  const zoneOf = (index: number): number => (rule.kind === "zones" ? voters[index]!.zone : 0);
  const indexes = [...voters.keys()];
  const zones = [...new Set(indexes.map(zoneOf))].map((zone) => indexes.filter((index) => zoneOf(index) === zone));
  const isQuorum = (votes: number, flexibleSize: number): boolean => {
    if (rule.kind === "flexible") return countAmong(indexes, votes) >= flexibleSize;
    let wonZones = 0;
    for (const zone of zones) if (countAmong(zone, votes) > zone.length / 2) wonZones++;
    return wonZones > zones.length / 2;
  };
  return {
    voters,
    bit: (node, incarnation) => {
      const index = voters.findIndex((voter) => voter.node === node && voter.incarnation === incarnation);
      return index < 0 ? 0 : 1 << index;
    },
    isPrepareQuorum: (votes) => isQuorum(votes, rule.prepare),
    isAcceptQuorum: (votes) => isQuorum(votes, rule.accept),
  };
}

function countAmong(indexes: readonly number[], votes: number): number {
  let count = 0;
  for (const index of indexes) count += (votes >>> index) & 1;
  return count;
}
