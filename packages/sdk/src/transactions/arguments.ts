import { argument, asWrite, QuorateError, type Signature } from "@quorate/base";
import { PARTICIPANT, type Participant, type Transactional } from "@quorate/machine";
import type { TransactionContext } from "./contest.ts";

const { abortSignal, anything, duration, options } = argument;
const callOptions = options({ timeoutMs: duration, signal: abortSignal });

function primitive(value: unknown): string {
  return value === null || !["object", "function", "symbol"].includes(typeof value) ? "" : "a primitive value";
}

export const CALL_ARGUMENTS: Signature = asWrite({
  room: anything,
  command: anything,
  options: options({ expect: primitive }),
});
export const COMMIT_ARGUMENTS: Signature = asWrite({ options: callOptions });

export function participantOf<Command, Result, View, Condition>(
  { connection }: Pick<TransactionContext, "connection">,
  method: string,
  target: Transactional<Command, Result, View, Condition>,
): Participant<Command, Result, View, Condition> {
  const participant = (target as typeof target | null | undefined)?.[PARTICIPANT];
  if (participant?.connection === connection) return participant;
  if (participant !== undefined)
    throw misuse(`${method}: the target stems from another connection. Get it from the one that runs the transaction.`);
  throw misuse(
    `${method}: the target must be a keyspace, or a room of a keyed machine. For the rooms and tables of an application, use tx.room and tx.table in transact. q.kv, locks and machines without keys cannot take part.`,
  );
}

export function misuse(words: string): QuorateError {
  return new QuorateError("BAD_OPTION", `${words} Nothing was sent.`, { outcome: "not-applied" });
}
