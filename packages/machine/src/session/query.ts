import { checkInt, checkList, checkNumber, checkTuple, tupleCodec } from "@quorate/base";
import type { SessionTable } from "./table.ts";

/** Maximum number of sessions in one page of the list. */
export const SESSION_LIST_MAX = 1_000;

const NUMBER_MAX = Number.MAX_SAFE_INTEGER;

/** A living session. Its times are log times: compare them with the `logTimeMs` of the reply. */
export interface ListedSession {
  /** The id of the session: the revision of the step that opened it. */
  readonly id: number;
  /** Lifetime in milliseconds, counted from the last renewal. */
  readonly ttlMs: number;
  readonly openedMs: number;
  /** Log time of the last renewal, or of the opening if there was none. */
  readonly renewedMs: number;
  /** Number of results that the client has not released. */
  readonly results: number;
}

type SessionTuple = readonly [id: number, ttlMs: number, openedMs: number, renewedMs: number, results: number];

const checkNatural = checkInt(0, NUMBER_MAX);
const checkMs = checkNumber(0, NUMBER_MAX);
const queryCodec = tupleCodec(checkTuple(checkNatural));
const answerCodec = tupleCodec(
  checkList(checkTuple(checkNatural, checkMs, checkMs, checkMs, checkNatural), SESSION_LIST_MAX),
);

/**
 * Encodes the query that lists the sessions of a log, and decodes its answer. Send the query to the
 * machine named `SESSION_MACHINE`.
 */
export const sessionListQuery: {
  /**
   * Encodes a query for the sessions whose ids are above `after`. The answer lists them in
   * ascending order of ids, and has at most `SESSION_LIST_MAX` sessions.
   */
  encodeQuery(after: number): Uint8Array;
  /** Throws `TypeError` for invalid bytes. */
  decodeAnswer(bytes: Uint8Array): readonly ListedSession[];
} = {
  encodeQuery: (after) => queryCodec.encode([after]),
  decodeAnswer: (bytes) =>
    answerCodec
      .decode(bytes)
      .map(([id, ttlMs, openedMs, renewedMs, results]) => ({ id, ttlMs, openedMs, renewedMs, results })),
};

/** Answers a query that `sessionListQuery` encoded. Throws `TypeError` for anything else. */
export function listSessions(table: SessionTable, query: Uint8Array): Uint8Array {
  const [after] = queryCodec.decode(query);
  const sessions: SessionTuple[] = [];
  for (const { id, ttlMs, openedMs, renewedMs, requests } of table.living()) {
    if (id <= after) continue;
    if (sessions.length === SESSION_LIST_MAX) break;
    sessions.push([id, ttlMs, openedMs, renewedMs, requests.count]);
  }
  return answerCodec.encode(sessions);
}
