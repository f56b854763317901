/** The acceptor of single-decree Paxos, by which the stores of a ring choose the next layout. */
import type { Layout } from "./ring.ts";

export interface Vote {
  /** Ballots compare as strings. */
  readonly promised: string;
  readonly accepted?: { readonly ballot: string; readonly layout: Layout };
}

const ROUND_DIGITS = 10;

/** @param id - makes the ballot unique. */
export function ballotAbove(vote: Vote | undefined, id: string): string {
  const round = Number(vote?.promised.slice(0, ROUND_DIGITS) ?? 0) + 1;
  return String(round).padStart(ROUND_DIGITS, "0") + id;
}

/** Returns the vote after a promise or proposal. A lower ballot changes nothing. */
export function voteAfter(vote: Vote | undefined, request: Vote): Vote {
  return vote !== undefined && vote.promised > request.promised ? vote : { ...vote, ...request };
}

/** Returns the highest promise, with the highest accepted proposal. */
export function highestVote(markers: readonly { readonly vote?: Vote | undefined }[]): Vote | undefined {
  const votes = markers.flatMap(({ vote }) => vote ?? []);
  const promised = votes
    .map((vote) => vote.promised)
    .sort()
    .at(-1);
  if (promised === undefined) return undefined;
  const proposals = votes.flatMap((vote) => vote.accepted ?? []);
  const [accepted] = proposals.sort((one, other) => (one.ballot > other.ballot ? -1 : 1));
  return accepted === undefined ? { promised } : { promised, accepted };
}
