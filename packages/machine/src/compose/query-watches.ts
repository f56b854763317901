/**
 * Follows queries of reducers and of their rooms.
 *
 * A watch of the state, whose events are never encoded, says when the answer may have changed, or the room has moved.
 * The query runs only when the reader pulls, so it is never part of a step, and counts against the budget of watches.
 *
 * A watch may repeat an answer, as it does on each new replica. The client drops repetitions.
 */
import { QuorateError, reasonOf, sameBytes } from "@quorate/base";
import { decodeQueryWatch, type QueryWatchRequest } from "../contract/query-watch.ts";
import { notUnderstood, refusedRequest } from "../contract/refusals.ts";
import type { Watcher } from "../contract/state-machine.ts";
import { needsOf } from "../reducer/room.ts";
import { ROWS_MISSING } from "../rows/stored-rows.ts";
import type { ActiveMachine, ActiveMachines } from "../step/active-machines.ts";
import { requireWatchable } from "../step/answers.ts";
import { keyOf } from "../step/command-decoding.ts";

/** The watches of a log keep this much of their last answers. The others send theirs after each change of the state. */
const KEPT_BYTES_MAX = 16 << 20;

type Ask = (machine: string, query: Uint8Array) => Uint8Array;

export class QueryWatches {
  readonly #machines: ActiveMachines;
  readonly #ask: Ask;
  #keptBytes = 0;

  constructor(machines: ActiveMachines, ask: Ask) {
    this.#machines = machines;
    this.#ask = ask;
  }

  /** Returns null unless `bytes` ask to follow a query. */
  open(active: ActiveMachine, bytes: Uint8Array, wake: () => void, waitsUpTo: number): Watcher<Uint8Array> | null {
    const { definition, machine } = active;
    if (definition.reducer === undefined || machine.watch === undefined) return null;
    const request = decodeQueryWatch(bytes);
    if (request === null || isOwnRequest(active, bytes)) return null;
    checkRequest(active, request);
    if (request.prefix !== undefined) requireWatchable(this.#machines, definition, request.prefix, waitsUpTo);
    return this.#follow(active, request.read, machine.watch(request.prefix ?? null, wake));
  }

  #follow({ definition }: ActiveMachine, query: Uint8Array, states: Watcher<unknown>): Watcher<Uint8Array> {
    const { datedQueries } = needsOf(definition);
    let kept: Uint8Array | null = null;
    let answeredDateMs: number | null = null;
    // It outlasts a pull that has to wait for the disk.
    let isOutdated = true;
    return {
      pull: (bytesMax) => {
        const dateMs = datedQueries ? (this.#machines.date?.nowMs ?? null) : null;
        if (states.pull(bytesMax).length > 0 || dateMs !== answeredDateMs) isOutdated = true;
        if (!isOutdated) return [];
        const answer = this.#answer(definition.name, query);
        isOutdated = false;
        answeredDateMs = dateMs;
        if (kept !== null && sameBytes(kept, answer)) return [];
        kept = this.#keep(answer, kept);
        return [answer];
      },
      close: () => {
        kept = this.#keep(null, kept);
        states.close();
      },
    };
  }

  #answer(machine: string, query: Uint8Array): Uint8Array {
    try {
      return this.#ask(machine, query);
    } catch (error) {
      if (!(error instanceof QuorateError) || error === ROWS_MISSING || ["TOO_LARGE", "REFUSED"].includes(error.code))
        throw error;
      // The query has thrown it. With most codes, the client would try again for ever.
      throw refusedRequest(machine, `it threw an error for this query: ${reasonOf(error)}`, error);
    }
  }

  /** Returns `answer`, or null if it does not fit. */
  #keep(answer: Uint8Array | null, replaced: Uint8Array | null): Uint8Array | null {
    this.#keptBytes -= replaced?.length ?? 0;
    if (answer === null || this.#keptBytes + answer.length > KEPT_BYTES_MAX) return null;
    this.#keptBytes += answer.length;
    return answer;
  }
}

/** A definition that wraps a reducer may have watches of its own. */
function isOwnRequest({ definition }: ActiveMachine, bytes: Uint8Array): boolean {
  try {
    definition.codecs.watch.decode(bytes);
    return true;
  } catch {
    // Codecs refuse by throwing.
    return false;
  }
}

/** Avoids the words of `decodeRequest`, by which an old client recognizes a node that cannot follow queries. */
function checkRequest(active: ActiveMachine, { read, prefix }: QueryWatchRequest): void {
  const { name, codecs, positions } = active.definition;
  let key: string;
  try {
    key = keyOf(active, codecs.query.decode(read));
  } catch (cause) {
    throw notUnderstood(name, `the query to follow is invalid: ${reasonOf(cause)}`, cause);
  }
  // The rights of the client were checked only for `prefix`.
  if (positions === undefined && prefix !== undefined) throw refusedRequest(name, "it has no rooms");
  if (positions !== undefined && (key === "" || key !== prefix))
    throw refusedRequest(name, 'the query to follow must ask one room, and "prefix" must be its key');
}
