import type { Mutant } from "../mutant.ts";

const file = "packages/paxos/src/acceptor/follower.ts";

export const votesOfAnyBallot: readonly Mutant[] = [
  {
    id: "15",
    what: "A follower reports a slot as accepted if it has any vote there, even for another value in another ballot.",
    patches: [
      {
        file,
        anchor: "      acceptedTo: durable.acceptedTo,\n",
        replacement: "      acceptedTo: this.heldTo(durable.acceptedTo),\n",
      },
      {
        file,
        anchor: "  private promiseBallot(ballot: Ballot): boolean {",
        replacement: `  private heldTo(slot: number): number {
    let heldTo = slot;
    while (this.core.votes.get(heldTo + 1) !== null) heldTo++;
    return heldTo;
  }

  private promiseBallot(ballot: Ballot): boolean {`,
      },
    ],
    expects: ["A2", "B4", "C2", "C1"],
    revealedBy: "contention",
  },
];
