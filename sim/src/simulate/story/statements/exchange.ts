import { NO_CLUES } from "../clues.ts";
import type { Result, Statement } from "./decoder.ts";

/** A statement on its way, at the server, or answered. */
export interface Exchange {
  readonly client: string;
  readonly statement: Statement;
  readonly sentAtMs: number;
  arrivedAtMs?: number;
  /** The connections whose locks it has waited for, if it has waited. */
  blockers?: readonly { readonly name: string }[];
  /** Whether it has arrived behind a statement that waits. */
  isQueued?: boolean;
  /** Whether the server has taken time for it, as for the sync of its commit. */
  hasTakenTime?: boolean;
  /** Whether a statement of another connection has arrived before its end. */
  isOverlapped?: boolean;
  result?: Result;
  answeredAtMs?: number;
  receivedAtMs?: number;
}

/** Names the first statement that got different replies in two runs. Returns null if the statements themselves differ first. */
export function describeOtherReply(first: readonly Exchange[], second: readonly Exchange[]): string | null {
  const replyOf = ({ result }: Exchange): string | undefined => result?.show(NO_CLUES);
  for (const [index, one] of first.entries()) {
    const other = second[index];
    const text = one.statement.show(NO_CLUES);
    if (other?.statement.show(NO_CLUES) !== text) return null;
    const [before, after] = [replyOf(one), replyOf(other)];
    if (before !== after && before !== undefined && after !== undefined)
      return `${one.client}'s ${text}\n  first: ${before}\n  then:  ${after}`;
  }
  return null;
}
