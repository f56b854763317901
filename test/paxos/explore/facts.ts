import { type Ballot, type Entry, showBallot } from "@quorate/paxos";
import { type Epochs, isChosen } from "./epochs.ts";
import type { Violation } from "./explorer.ts";

/** A vote: on disk now or earlier, or the value that a leader asked others to vote for. */
export interface Vote {
  readonly slot: number;
  readonly ballot: Ballot;
  readonly value: string;
}

/** What an omniscient observer learns about one node in a step. */
export interface News {
  readonly votes: readonly Vote[];
  /** The entries that the node considered chosen. */
  readonly known: readonly { readonly slot: number; readonly value: string }[];
  /** The entries that the node proposed as leader of `ballot`. */
  readonly asked: readonly Vote[];
}

export const NO_NEWS: News = { votes: [], known: [], asked: [] };

/** Everything learned about one node so far. A crash does not remove any of it. */
export interface Facts extends News {
  /** The highest ballot that the node has promised on its disk, even if it has lost that promise. */
  readonly promised: Ballot;
}

/** Merges two observations, without duplicates and in a canonical order. */
export function together(one: News, other: News): News {
  return {
    votes: different([...one.votes, ...other.votes]),
    known: different([...one.known, ...other.known]),
    asked: different([...one.asked, ...other.asked]),
  };
}

function different<T>(items: readonly T[]): T[] {
  const byKey = new Map(items.map((item) => [JSON.stringify(item), item]));
  return [...byKey.keys()].sort().map((key) => byKey.get(key)!);
}

/**
 * Returns the proposed value as text: origin, kind, anchor and bytes. The ballot of the vote is not
 * part of it.
 */
export function valueOf(entry: Entry): string {
  return `${showBallot(entry.origin)} ${entry.kind}${entry.anchored ? " anchored" : ""} ${entry.bytes.join()}`;
}

/**
 * Checks the histories of all nodes. Returns the first violation, or null.
 *
 * The simulator's checkers cannot do this, because they follow one run event by event. The explorer
 * joins all runs that lead to the same state, so only the set of facts is left.
 *
 * - A4: no node votes for two values in one slot and ballot.
 * - B2: no ballot proposes two values in one slot.
 * - B3: every proposed value is safe; see {@link notSafe}.
 * - C1: at most one value is chosen in a slot.
 * - C2: no node takes an entry as chosen without a quorum. This includes leaders (B4).
 */
export function checkFacts(nodes: readonly Facts[], epochs: Epochs): Violation | null {
  for (const [index, { votes }] of nodes.entries()) {
    const cast = new Map<string, string>();
    for (const { slot, ballot, value } of votes) {
      const before = cast.get(`${slot} ${ballot}`);
      if (before !== undefined && before !== value)
        return wrong("A4", `node ${index + 1} voted twice for slot ${slot} in ballot ${showBallot(ballot)}`);
      cast.set(`${slot} ${ballot}`, value);
    }
  }

  const asked = new Map<string, string>();
  for (const one of nodes.flatMap((node) => node.asked)) {
    const key = `${one.slot} ${one.ballot}`;
    const before = asked.get(key);
    if (before !== undefined && before !== one.value)
      return wrong(
        "B2",
        `ballot ${showBallot(one.ballot)} asks for two values in slot ${one.slot}: ${before}; ${one.value}`,
      );
    asked.set(key, one.value);
  }

  const chosen = new Map<number, Set<string>>();
  for (const vote of nodes.flatMap((node) => node.votes))
    if (isChosen(vote, epochs)) chosen.set(vote.slot, (chosen.get(vote.slot) ?? new Set()).add(vote.value));
  for (const [slot, values] of chosen)
    if (values.size > 1) return wrong("C1", `slot ${slot}: two values are chosen: ${[...values].join("; ")}`);

  for (const one of nodes.flatMap((node) => node.asked)) {
    const unsafe = notSafe(nodes, one, epochs);
    if (unsafe !== null) return unsafe;
  }

  for (const [index, { known }] of nodes.entries())
    for (const { slot, value } of known)
      if (!chosen.get(slot)?.has(value))
        return wrong("C2", `node ${index + 1} takes ${value} as chosen in slot ${slot}: no quorum has it durably`);
  return null;
}

/**
 * Checks B3 as Lamport's *safe at*: for each lower ballot there is a quorum in which each member
 * either voted for this value in that ballot, or did not vote in it and never will. A safe value
 * stays safe, so the check may come later than the proposal.
 *
 * Source: L. Lamport, *Paxos* in TLA+, `SafeAt`; *Fast Paxos*, section 2.2.
 */
function notSafe(nodes: readonly Facts[], asked: Vote, { votersAt, floorAt }: Epochs): Violation | null {
  const { slot, ballot, value } = asked;
  const voters = votersAt(slot);
  const floor = floorAt(slot);
  if (ballot < floor) return null;
  const lower = new Set(
    nodes.flatMap(({ votes }) => votes.filter((vote) => vote.slot === slot)).map((vote) => vote.ballot),
  );
  for (const one of nodes.flatMap((node) => node.asked)) if (one.slot === slot) lower.add(one.ballot);
  for (const below of [...lower].filter((one) => one >= floor && one < ballot).concat(ballot - 1)) {
    const safe = voters.filter(({ promised, votes }) => {
      const vote = votes.find((one) => one.slot === slot && one.ballot === below);
      return vote === undefined ? promised > below : vote.value === value;
    });
    if (2 * safe.length <= voters.length)
      return wrong(
        "B3",
        `ballot ${showBallot(ballot)} asks for ${value} in slot ${slot}: another value may be chosen in ${showBallot(below)} or below`,
      );
  }
  return null;
}

function wrong(invariant: string, why: string): Violation {
  return { invariant, why };
}
