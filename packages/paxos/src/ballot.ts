/**
 * A ballot number: a pair (counter, node), ordered by counter and then by node. It is packed into one
 * safe integer, `counter * 1024 + node`, so ballots compare as numbers. `NO_BALLOT` (0) is lower than
 * every ballot.
 *
 * Source: L. Lamport, *Paxos Made Simple*, section 2.2 (no two proposers use the same number).
 */
export type Ballot = number;

/** Means "no ballot". It is lower than every real ballot, and belongs to no node. */
export const NO_BALLOT: Ballot = 0;

/** The greatest node id. Ids are 1 … 1023. */
export const NODE_MAX = 1023;

const BALLOTS_PER_COUNTER = NODE_MAX + 1;

/**
 * Returns the ballot of `node` with `counter`. `counter` is at least 1, `node` is in 1 … {@link
 * NODE_MAX}.
 */
export function ballotOf(counter: number, node: number): Ballot {
  return counter * BALLOTS_PER_COUNTER + node;
}

/** Returns the counter of a ballot; 0 for {@link NO_BALLOT}. */
export function counterOf(ballot: Ballot): number {
  return Math.floor(ballot / BALLOTS_PER_COUNTER);
}

/** Returns the node that owns a ballot; 0 for {@link NO_BALLOT}. */
export function nodeOf(ballot: Ballot): number {
  return ballot % BALLOTS_PER_COUNTER;
}

/** Whether `node` owns `ballot`. Only the owner may campaign or lead in a ballot. */
export function isOwner(node: number, ballot: Ballot): boolean {
  return nodeOf(ballot) === node;
}

/** Returns the lowest ballot of `node` that is higher than `above`. */
export function nextBallot(above: Ballot, node: number): Ballot {
  const sameCounter = ballotOf(counterOf(above), node);
  return sameCounter > above && counterOf(above) > 0 ? sameCounter : ballotOf(counterOf(above) + 1, node);
}

/** Formats a ballot for people as `counter.node`, for example `7.2`. */
export function showBallot(ballot: Ballot): string {
  return `${counterOf(ballot)}.${nodeOf(ballot)}`;
}
