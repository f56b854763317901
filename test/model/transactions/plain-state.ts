/** Rooms, keyspaces and stored results as maps, and transactions that run on them one at a time. */
import { isDeepStrictEqual } from "node:util";
import { DELETE_STATE } from "@quorate/machine";
import { findRefusal } from "../../../packages/machine/src/contract/refuse.ts";
import { isIn, type Keys, PlainStep, select, unlessRefused } from "../kv/plain-store.ts";
import { KEYS, SPACES } from "./commands.ts";
import { REDUCERS } from "./machines.ts";

export interface State {
  rooms: Record<string, unknown>;
  spaces: Record<string, Keys>;
  /** By idempotency key. */
  results: Record<string, unknown>;
}

export const EMPTY: State = {
  rooms: {},
  spaces: Object.fromEntries(SPACES.map((name) => [name, new Map()])),
  results: {},
};

export type Part = readonly [target: string, method: string, ...parameters: unknown[]];

/** Why a part stops its transaction. */
interface Failure {
  readonly cause: "REFUSED" | "MACHINE_FAULT" | "unmet";
  readonly reason?: string;
}

/** The revision of the keys that a draft has written. Between transactions, it is 0: the model of keyspaces has the real ones. */
const DRAFTED = 1;

/** The changes of one transaction. */
export class Draft {
  readonly #state: State;
  readonly #rooms: State["rooms"];
  readonly #steps: Record<string, PlainStep> = {};

  constructor(state: State) {
    this.#state = state;
    this.#rooms = { ...state.rooms };
    for (const name of SPACES)
      this.#steps[name] = new PlainStep(state.spaces[name]!, { revision: DRAFTED, session: 0, beganMs: 0 });
  }

  read([target, method, range, options = {}]: Part) {
    if (method === "read") return this.#rooms[target] ?? reducerOf(target).initial;
    const { keys } = this.#steps[target]!;
    if (method === "get") return keys.get(range) ?? null;
    const all = select(keys, range, options);
    if (method === "count") return { count: all.length };
    const entries = all.slice(0, options.limit || Infinity);
    return { entries, next: entries.length < all.length ? entries.at(-1)!.key : "" };
  }

  holds([target, ...condition]: Part): boolean {
    return this.#steps[target]!.transaction([condition], [], []).succeeded;
  }

  /** A part that fails changes nothing. */
  apply([target, method, ...parameters]: Part, real?: unknown): { result?: unknown; failure?: Failure } {
    if (method !== "call") {
      const result = unlessRefused(() => this.#steps[target]![method](...parameters, real));
      return result.refusal
        ? { failure: { cause: "REFUSED", reason: `${result.refusal}: ${String(parameters[0])}` } }
        : { result };
    }
    try {
      const [next, result] = reducerOf(target).apply(this.read([target, "read"]), parameters[0]);
      this.#rooms[target] = next === DELETE_STATE ? undefined : next;
      return { result };
    } catch (error) {
      const reason = findRefusal(error);
      return { failure: reason === null ? { cause: "MACHINE_FAULT" } : { cause: "REFUSED", reason } };
    }
  }

  commit(): void {
    this.#state.rooms = this.#rooms;
    for (const name of SPACES) {
      const entries = [...this.#steps[name]!.keys].sort(([one], [other]) => one.localeCompare(other));
      this.#state.spaces[name] = new Map(
        entries.map(([key, entry]) => [key, { ...entry, createRevision: 0, modRevision: 0 }]),
      );
    }
  }
}

const reducerOf = (room: string) => REDUCERS[room.split("/")[0]!];

/**
 * Returns the failure that a transaction must report. Each group checks its parts at its own time, so while others write,
 * that may be any.
 */
function chooseFailure(failures, real, isSerial: boolean) {
  return (!isSerial && failures.find(({ part }) => part === (real?.failedPart ?? real?.part))) || failures[0];
}

/** Runs `atomic`. An addition is `[method, part, options]`. */
export function runAtomic(state: State, additions, real, isSerial: boolean) {
  const numbered = additions.map(([method, part, options], place) => ({ method, part, options, place }));
  const having = (...methods: string[]) => numbered.filter(({ method }) => methods.includes(method));
  const run = (parts) => {
    const [draft, results, failures] = [new Draft(state), [], []];
    for (const { part, options, place } of parts) {
      const { result, failure } = draft.apply(part, real?.results?.[results.length]);
      results.push(result);
      if (failure !== undefined) failures.push({ ...failure, part: place });
      else if (result !== (options?.expect ?? result))
        failures.push({ cause: "unmet", reason: "the result is not the expected one", part: place });
    }
    return { draft, results, failures };
  };
  if (having("when").length === 0 && having("otherwise").length > 0) return { code: "BAD_OPTION" };
  const untrue = having("when")
    .filter(({ part }) => !new Draft(state).holds(part))
    .map(({ place }) => ({ cause: "unmet", reason: "the condition is false", part: place }));
  const [main, instead] = [run(having("call", "do")), run(having("otherwise"))];
  const mayRunOtherwise =
    !isSerial && real?.code !== undefined && having("otherwise").some(({ place }) => place === real.part);
  if (mayRunOtherwise && instead.failures.length > 0) return errorOf(chooseFailure(instead.failures, real, isSerial));
  const failure = chooseFailure([...untrue, ...main.failures], real, isSerial);
  if (failure === undefined) {
    main.draft.commit();
    return { succeeded: true, results: main.results };
  }
  if (failure.cause === "MACHINE_FAULT") return errorOf(failure);
  const failed = { succeeded: false, failedPart: failure.part, reason: failure.reason };
  if (!untrue.includes(failure)) return { ...failed, results: [] };
  if (instead.failures.length > 0) return errorOf(instead.failures[0]);
  instead.draft.commit();
  return { ...failed, results: instead.results };
}

/** What one run of the function of `transact` has done. */
export interface Trace {
  readonly reads: { readonly part: Part; readonly found: unknown }[];
  readonly writes: Part[];
  /** What the function has returned or thrown; undefined while it runs. */
  end?: { readonly value: unknown } | { readonly thrown: string };
}

interface Once {
  readonly idempotencyKey: string;
  readonly request: number;
}

const OTHER_REQUEST = {
  code: "REFUSED",
  reason:
    "an earlier transaction with this idempotencyKey was applied with another request. Repeat it unchanged, or use a new key for a new operation",
};

/** Runs `transact`, whose function has last done `trace`. All that it has read must hold now. */
export function runTransact(state: State, trace: Trace, once: Once | null, real, isSerial: boolean) {
  const first = once === null ? undefined : state.results[once.idempotencyKey];
  if (first !== undefined) return first.request === once!.request ? first.end : OTHER_REQUEST;
  if (trace.end === undefined) return "a function that has not ended";
  const draft = new Draft(state);
  const outdated = trace.reads.filter(({ part, found }) => !isDeepStrictEqual(found, plainOf(draft.read(part))));
  if (outdated.length > 0) return { outdated };
  if ("thrown" in trace.end) return trace.end;
  const failures = trace.writes.flatMap((part, index) => {
    const { failure } = draft.apply(part);
    return failure === undefined ? [] : [{ ...failure, part: index }];
  });
  if (failures.length > 0) return errorOf(chooseFailure(failures, real, isSerial));
  draft.commit();
  if (once !== null) state.results[once.idempotencyKey] = { request: once.request, end: trace.end };
  return trace.end;
}

function errorOf({ cause, part, reason }) {
  return { code: cause, part, ...(cause === "REFUSED" && { reason }) };
}

/** Whether a read would have to show a write of its own transaction. */
export function overlaps(read: Part, [target, method, written]: Part): boolean {
  if (read[0] !== target || method === "call") return read[0] === target;
  const rangeOf = (keys) => (typeof keys === "string" ? { key: keys } : keys);
  // With one key in each gap.
  const probes = new Map(["0", ...KEYS, ...KEYS.map((key) => `${key}0`)].map((key) => [key, { key }]));
  return select(probes, rangeOf(read[2]), read[3]).some(({ key }) => isIn(rangeOf(written), key));
}

/** Gives real entries and those of the model one form. */
export function plainOf(value: unknown) {
  return JSON.parse(
    JSON.stringify(value, (_, each) => {
      if (each?.modRevision === undefined) return each;
      const { key, text, version, expiresAtMs, expiresAfterMs } = each;
      return { key, text, version, expires: (expiresAtMs ?? expiresAfterMs) > 0 };
    }),
  );
}
