/**
 * What the explorer needs for a node that loses its promise and regains its vote (rule 5): a view of the engine's survey and
 * read, and the checks of what the node may forget.
 */
import { type Ballot, type Engine, type Message, showBallot } from "@quorate/paxos";
import type { Violation } from "./explorer.ts";

/** The highest ballots of the process that loses its promise. The observer remembers them for the next process. */
export interface FirstLife {
  /** The highest ballot of another node that it has promised durably. */
  readonly owed: Ballot;
  readonly prepared: Ballot;
  readonly led: Ballot;
}

export const NO_BALLOTS: FirstLife = { owed: 0, prepared: 0, led: 0 };

/** The requests that a node waits for. 0 means none. */
export interface Awaited {
  /** The token of its survey's read, until that is answered. */
  readonly token: number;
  readonly poll: Ballot;
  /** The token of the read that it must confirm as leader. */
  readonly confirming: number;
}

export const NOTHING_AWAITED: Awaited = { token: 0, poll: 0, confirming: 0 };

/** The private state that the explorer reads, or changes in place of a timer. */
interface Insides {
  readonly core: {
    readonly reads: { readonly waiting: readonly { readonly token: number; readonly round: number }[] };
  };
  readonly voteRecovery: {
    readonly readNumber: number;
    readonly readToken: number;
    readonly pollBallot: Ballot;
    readonly survey: { readonly bound: number; askedMs: number };
  } | null;
}

const insidesOf = (engine: Engine): Insides => engine as unknown as Insides;

export function awaitedBy(engine: Engine): Awaited {
  const { core, voteRecovery } = insidesOf(engine);
  const confirming = core.reads.waiting[0]?.token ?? 0;
  if (voteRecovery === null) return confirming === 0 ? NOTHING_AWAITED : { ...NOTHING_AWAITED, confirming };
  return {
    token: voteRecovery.survey.bound < 0 ? voteRecovery.readToken : 0,
    poll: voteRecovery.pollBallot,
    confirming,
  };
}

/** Returns how many reads the engine's recovery has begun. */
export function readsBegunBy(engine: Engine): number {
  return insidesOf(engine).voteRecovery?.readNumber ?? 0;
}

/** Lets the recovery repeat its request, as if an election timeout had passed. */
export function expireRequest(engine: Engine): void {
  const { voteRecovery } = insidesOf(engine);
  if (voteRecovery !== null) voteRecovery.survey.askedMs = -Infinity;
}

/**
 * Rounds are counters, which the explorer leaves out. But only a round that began after a read may confirm it. So while a read
 * waits, the leader's heartbeats also travel with the read's token in place of the round. This turns the answer back.
 */
export function withRealRound(engine: Engine, message: Message): Message {
  if (message.kind !== "heartbeat-answer" || message.round === 0) return message;
  const [read] = insidesOf(engine).core.reads.waiting;
  return { ...message, round: read?.token === message.round ? read.round : 0 };
}

/** Whether a message belongs to a read or poll that has ended. The search loses such messages. */
export function isLate(message: Message, receiver: Awaited, sender: Awaited): boolean {
  switch (message.kind) {
    case "read-request":
      return message.token !== sender.token;
    case "read-bound":
      return message.token !== receiver.token || message.bound < 0;
    case "pre-vote":
      return message.ballot !== sender.poll;
    case "pre-vote-answer":
      return message.ballot !== receiver.poll;
    case "heartbeat":
      return message.round !== 0 && message.round !== sender.confirming;
    case "heartbeat-answer":
      return message.round !== 0 && message.round !== receiver.confirming;
    default:
      return false;
  }
}

/** Checks A1 for a node that regains its vote with `promised`: it keeps each promise that it has given to another node. */
export function brokenPromise({ owed }: FirstLife, promised: Ballot): Violation | null {
  if (promised >= owed) return null;
  return {
    invariant: "A1",
    why: `the vote is regained with ${showBallot(promised)}, but ${showBallot(owed)} was promised`,
  };
}

/** Checks B1 for a `prepare` after the loss. A ballot may be used again only if it has never led. */
export function wrongReuse({ led }: FirstLife, ballot: Ballot): Violation | null {
  if (ballot > led) return null;
  return {
    invariant: "B1",
    why: `${showBallot(ballot)} is prepared, but an earlier process has led in ${showBallot(led)}`,
  };
}
