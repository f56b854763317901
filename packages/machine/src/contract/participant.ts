/** How a typed client, such as that of a room, takes part in `atomic` and `transact`. */
import type { Span } from "@quorate/ranges";
import type { ReadOptions } from "./caller.ts";

/** A command that is cut at the bounds of ranges, and encoded anew for each try. */
export interface PlannedCommand<Result> {
  /** The name of the machine, with the version that the command needs (`machineAddress`). */
  readonly address: string;
  /** Covers all keys of the command. */
  readonly span: Span;
  /** Returns the command for the part of `span` that one group owns. */
  encode(piece: Span): Uint8Array;
  /** @param results - one for each piece, in the order of the keys. */
  decode(results: readonly Uint8Array[]): Result;
  /** The encoded result that each piece must have. With another one, the transaction aborts. */
  readonly expected?: Uint8Array;
  /** Whether the command changes nothing. */
  readonly onlyReads?: boolean;
  /** Set for an append to a log, which must run in one piece, and preferably at the coordinator (log rule 21). */
  readonly shared?: {
    /** Whether the transaction should run again without shared commands, after it has failed with `error`. */
    needsFallback(error: unknown): boolean;
  };
}

/** What one read has found in one group. */
export interface ReadCheck {
  readonly span: Span;
  /** The number of keys in the span. */
  readonly keys: number;
  /** `Reply.revision` of the read. */
  readonly revision: number;
}

/** One run of the function of `transact`. */
export interface TransactionScope {
  /**
   * Runs a read within `span`, and remembers its checks for the commit. `run` must use the options that
   * it gets.
   *
   * @throws QuorateError `BAD_OPTION` if the transaction has written in `span`.
   */
  read<T>(
    machine: string,
    span: Span,
    run: (options: ReadOptions) => Promise<{ readonly value: T; readonly checks: readonly ReadCheck[] }>,
  ): Promise<T>;
  /** Buffers a command until the commit. */
  write(command: PlannedCommand<unknown>): void;
}

/** The key under which a typed client offers its {@link Participant}. */
export const PARTICIPANT: unique symbol = Symbol.for("quorate.participant");

export interface Participant<Command, Result, View, Condition = never> {
  /** Identifies the connection that the target stems from. Only its transactions may use the target. */
  readonly connection: object;
  plan(command: Command): PlannedCommand<Result>;
  /** Returns a command that changes nothing, and has the result `expected` if the condition holds. */
  planCondition?(condition: Condition): PlannedCommand<unknown> & { readonly expected: Uint8Array };
  /** Returns what `tx.in` returns. */
  view(scope: TransactionScope): View;
}

/** A room or a keyspace. */
export interface Transactional<Command, Result, View, Condition = never> {
  /** Optional, so that a mock of a client need not have it. */
  readonly [PARTICIPANT]?: Participant<Command, Result, View, Condition>;
}
