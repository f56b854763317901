import { argument, encodeWithMaps, type LiteralHint, type Refusal, type Uninferred } from "@quorate/base";
import { mayPass } from "@quorate/keyed";
import type { CallOptions, Exact, PlannedCommand, Replying, ReplyTo, Transactional } from "@quorate/machine";
import { PART_MARKS, refuseMisplacedOptions } from "../misplaced-options.ts";
import { CALL_ARGUMENTS, COMMIT_ARGUMENTS, misuse, participantOf } from "./arguments.ts";
import { Contest, type TransactionContext } from "./contest.ts";
import { abortError, type TryAbort } from "./errors.ts";
import { accessOf, requireFewParts, type Step, type Tried, tryCommit } from "./try-commit.ts";

export type AtomicResult<Results extends readonly unknown[]> =
  /** `results` has one item for each `call`, and for each operation of `do`. */
  | { readonly succeeded: true; readonly results: Results }
  | {
      readonly succeeded: false;
      /** Counts calls, conditions and operations in the order in which they were added, from 0. */
      readonly failedPart: number;
      /** The argument of `refuse`, "the condition is false", or "the result is not the expected one". */
      readonly reason: string;
      /** The code and data that were passed to `refuse`, if any. */
      readonly refused?: Refusal;
      /** The results of `otherwise`; empty if it did not run. */
      readonly results: readonly unknown[];
    };

/**
 * A transaction over rooms and keyspaces in any groups. It applies all its parts or none.
 *
 * @example
 * await q.atomic().call(players.at("ann"), { take: "sword" }).call(players.at("ben"), { give: "sword" }).commit();
 */
export interface Atomic<Results extends readonly unknown[] = []> {
  /** Adds a command that declares its result by `WithReply`. */
  call<Command, Result, Sent extends Replying<Command>>(
    room: Transactional<Command, Result, unknown>,
    command: (Sent & Exact<Sent, Command>) | LiteralHint<Sent>,
    options?: {
      readonly expect?: Uninferred<ReplyTo<Command, Sent, Result>> & (string | number | boolean | bigint | null);
    },
  ): Atomic<[...Results, ReplyTo<Command, Sent, Result>]>;
  /** Adds a command for a room. With `expect`, any other result aborts the transaction. */
  call<Command, Result>(
    room: Transactional<Command, Result, unknown>,
    command: Uninferred<Command>,
    options?: { readonly expect?: Uninferred<Result> & (string | number | boolean | bigint | null) },
  ): Atomic<[...Results, Result]>;
  /** Adds conditions on a keyspace. They see the state before all calls and operations. */
  when<Condition>(
    keyspace: Transactional<never, unknown, unknown, Condition>,
    ...conditions: readonly Uninferred<Condition>[]
  ): this;
  /** Adds operations on a keyspace. Each sees the changes of those before it. */
  do<Command, Result>(
    keyspace: Transactional<Command, Result, unknown>,
    ...operations: readonly Uninferred<Command>[]
  ): Atomic<[...Results, ...Result[]]>;
  /** Adds operations, or commands for a room, that run instead of all others if a condition is false. */
  otherwise<Command>(
    target: Transactional<Command, unknown, unknown>,
    ...operations: readonly Uninferred<Command>[]
  ): this;
  /**
   * Retries conflicts until `timeoutMs`. On a QuorateError, `outcome` says whether the transaction was
   * applied.
   */
  commit(options?: CallOptions): Promise<AtomicResult<Results>>;
}

interface AddedPart {
  readonly command: PlannedCommand<unknown>;
  /** See `AtomicResult.failedPart`. */
  readonly place: number;
}

interface Plan {
  readonly conditions: readonly AddedPart[];
  readonly commands: readonly AddedPart[];
  readonly otherwise: readonly AddedPart[];
  readonly throwsRefusals: boolean;
}

/** @param throwsRefusals - whether a refusal is the error `REFUSED`, rather than a result. */
export function createAtomic(context: TransactionContext, throwsRefusals: boolean = false): Atomic {
  const conditions: AddedPart[] = [];
  const commands: AddedPart[] = [];
  const otherwise: AddedPart[] = [];
  const add = (parts: AddedPart[], planned: readonly PlannedCommand<unknown>[]): never => {
    for (const command of planned)
      parts.push({ command, place: conditions.length + commands.length + otherwise.length });
    return atomic as never;
  };
  const plan = <Command>(
    method: string,
    target: Transactional<Command, unknown, unknown>,
    added: readonly Command[],
  ): PlannedCommand<unknown>[] => {
    const participant = participantOf(context, `atomic.${method}`, target);
    return added.map((command) => participant.plan(command));
  };
  const atomic: Atomic = {
    call(room: Transactional<unknown, unknown, unknown>, command: unknown, options?: { readonly expect?: unknown }) {
      argument.checkArguments("atomic.call", CALL_ARGUMENTS, arguments);
      refuseMisplacedOptions("atomic.call(room, ", command, options, PART_MARKS);
      if (options !== undefined && "expect" in options && options.expect === undefined)
        throw misuse("atomic.call: expect is undefined. To accept any result, leave the option out.");
      const expected = options?.expect === undefined ? {} : { expected: encodeWithMaps(options.expect) };
      return add(commands, [{ ...plan("call", room, [command])[0]!, ...expected }]);
    },
    when(keyspace, ...added) {
      const participant = participantOf(context, "atomic.when", keyspace);
      if (participant.planCondition === undefined)
        throw misuse("atomic.when: a room has no conditions. Use refuse or expect.");
      return add(
        conditions,
        added.map((condition) => participant.planCondition!(condition)),
      );
    },
    do: (keyspace, ...operations) => add(commands, plan("do", keyspace, operations)),
    otherwise: (target, ...operations) => add(otherwise, plan("otherwise", target, operations)),
    async commit(options = {}) {
      argument.checkArguments("atomic.commit", COMMIT_ARGUMENTS, arguments);
      requireFewParts(conditions.length + commands.length + otherwise.length);
      if (otherwise.length > 0 && conditions.length === 0) throw misuse("atomic.commit: otherwise needs a condition.");
      if (conditions.length + commands.length === 0) return { succeeded: true, results: [] };
      const contest = new Contest(context, options);
      const fixed = { conditions: [...conditions], commands: [...commands], otherwise: [...otherwise], throwsRefusals };
      return (await contest.run(() => commitPlan(contest, fixed))) as AtomicResult<[]>;
    },
  };
  return atomic;
}

async function commitPlan(
  contest: Contest,
  { conditions, commands, otherwise, throwsRefusals }: Plan,
): Promise<AtomicResult<readonly unknown[]>> {
  const parts = [...conditions, ...commands];
  const awaitRetry = (abort: TryAbort): Promise<void> =>
    contest.awaitRetry(
      abort,
      [...parts, ...otherwise].map(({ command }) => accessOf(command)),
      true,
    );
  for (;;) {
    const tried = await tryCommit(contest, parts, true);
    if (tried.abort === undefined) return { succeeded: true, results: tried.results.slice(conditions.length) };
    const { abort, span } = tried;
    if (mayPass(abort)) {
      await awaitRetry(abort);
      continue;
    }
    const { command, place } = parts[abort.part]!;
    const isResult = abort.cause === "unmet" || (abort.cause === "refused" && !throwsRefusals);
    if (!isResult) throw abortError({ ...abort, part: place });
    const isFalse = abort.cause === "unmet" && abort.part < conditions.length;
    const unmet = isFalse ? "the condition is false" : "the result is not the expected one";
    const { reason, refused } = abort.fields?.refusal ?? { reason: unmet, refused: null };
    if (!isFalse || otherwise.length === 0)
      return { succeeded: false, failedPart: place, reason, ...(refused !== null && { refused }), results: [] };
    const instead = await tryOtherwise(contest, { ...command, span }, otherwise);
    if (instead.abort === undefined) return { succeeded: false, failedPart: place, reason, results: instead.results };
    await awaitRetry(instead.abort);
  }
}

/** Runs `otherwise` if the condition is still false. After an abort, the transaction must start again. */
async function tryOtherwise(
  contest: Contest,
  condition: PlannedCommand<unknown>,
  otherwise: readonly AddedPart[],
): Promise<Tried> {
  const negated: Step = { command: condition, isNegated: true };
  const tried: Tried = await tryCommit(contest, [negated, ...otherwise], true);
  if (tried.abort === undefined) return { results: tried.results.slice(1) };
  const { abort } = tried;
  if (!mayPass(abort) && abort.cause !== "unmet")
    throw abortError({ ...abort, part: otherwise[abort.part - 1]?.place ?? 0 });
  return tried;
}
