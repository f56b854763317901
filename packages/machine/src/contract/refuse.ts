import {
  decodeStoredFailure,
  type Detail,
  errorWithReason,
  QuorateError,
  type Refusal,
  STORED_WORDS,
} from "@quorate/base";

/** A machine's file may import another copy of this package, so a class cannot identify refusals. */
const REASON = Symbol.for("quorate.refusal");
const CODE_AND_DATA = Symbol.for("quorate.refusal-code");
const CODE = /^[\w.-]{1,64}$/u;
const LACK = Symbol.for("quorate.not-ready");
const PASSING = Symbol.for("quorate.passing-refusal");
export const REASON_LENGTH_MAX = 1_000;

/**
 * Ends a command, a named query or a method without changing the state. A call then fails with `REFUSED`, and a transaction aborts.
 *
 * @param reason - for the caller, who gets up to 1,000 characters. Like a result, it must be the same on
 * all replicas.
 * @param refusal - a code and data, which the caller finds in `error.refused`. They count against the 1,000 characters.
 * @example
 * ```ts
 * import { refuse, room } from "quorate";
 *
 * export const seats = room({
 *   name: "seats",
 *   state: { owner: "" },
 *   methods: { book: (c, name: string) => (c.state.owner === "" ? (c.state.owner = name) : refuse("taken")) },
 * });
 * ```
 */
export function refuse(reason: string, refusal?: Refusal): never {
  if (typeof reason !== "string") throw new TypeError(`refuse: the reason must be a string, not ${typeof reason}.`);
  const error = Object.assign(createRefusal(reason), { [CODE_AND_DATA]: refusal ?? null });
  // A unit test reads it here, as a client does.
  throw refusal === undefined ? error : Object.assign(error, { refused: refusal });
}

/** Refuses with a text that `refusalTextOf` has returned, in another process or step. */
export function repeatRefusal(text: string): never {
  throw createRefusal(text);
}

function createRefusal(reason: string): Error {
  return Object.assign(new Error(`refused: ${reason}`), { [REASON]: clipReason(reason) });
}

/**
 * Returns the second argument of the `refuse` that has thrown `thrown`: null if there was none, and undefined if the
 * text is complete already.
 *
 * @throws TypeError if the argument is invalid. `refuse` itself does not check it, because 0.8.0 stored such refusals.
 */
export function findCodeAndData(thrown: unknown): Refusal | null | undefined {
  const given = (thrown as { readonly [CODE_AND_DATA]?: Refusal | null })[CODE_AND_DATA];
  if (given === undefined || given === null) return given;
  const { code, data, ...others } = given;
  if (typeof code === "string" && CODE.test(code) && Object.keys(others).length === 0) return { code, data };
  throw new TypeError(
    `refuse: the second argument must be { code, data }, with a code of 1 to 64 letters, digits and "_.-".`,
  );
}

/** Replaces the data of a refusal by a copy, for a caller whose objects are valid only during the call. */
export function copyRefusalData(thrown: unknown, copy: (data: unknown) => unknown): void {
  const given = findRefusal(thrown) === null ? null : findCodeAndData(thrown);
  if (given?.data !== undefined)
    Object.assign(thrown as object, { [CODE_AND_DATA]: { ...given, data: copy(given.data) } });
}

/** Returns the reason if `refuse` has thrown `thrown`; otherwise null. */
export function findRefusal(thrown: unknown): string | null {
  return findMarked(thrown, REASON);
}

/** Refuses a command because of a state of the log that will pass. Its idempotency key stays unused. */
export function refuseForNow(reason: string): never {
  throw Object.assign(new Error(`refused: ${reason}`), { [REASON]: reason, [PASSING]: reason });
}

/** Returns the reason if `refuseForNow` has thrown `thrown`; otherwise null. */
export function findPassingRefusal(thrown: unknown): string | null {
  return findMarked(thrown, PASSING);
}

/** Ends a call of a reducer because its log lacks what it needs, but will get it. A timer then fires again later. */
export function notReady(lack: string): never {
  throw Object.assign(new Error(lack), { [LACK]: lack });
}

/** Returns what the log lacks if `notReady` has thrown `thrown`; otherwise null. */
export function findUnreadiness(thrown: unknown): string | null {
  return findMarked(thrown, LACK);
}

/** Returns the error of a read that has ended with `notReady(lack)`. Deployed bundles report a lack only in words. */
export function notReadyError(lack: string, detail: Detail = {}): QuorateError {
  const { reason, innerReason } = decodeStoredFailure("NOT_ACTIVE", lack);
  return new QuorateError("NOT_ACTIVE", lack, { outcome: "not-applied", detail, reason, innerReason });
}

/** What a command throws if the leader has made it for another state. The log stores no result for it (deploy rule 14). */
export const OUTDATED: Error = /* @__PURE__ */ new Error("the room has changed while its method ran");

/** The text of the `OVERLOADED` refusal of a reserved key. Clients retry this code. */
export const RESERVED_WORDS: string = STORED_WORDS["key-reserved"];
/** What a query throws if it must wait. One object serves all, because the replica catches it. */
export const KEY_RESERVED: QuorateError = /* @__PURE__ */ createKeyReserved();

/** A function, so that bundlers can drop the error from clients. */
function createKeyReserved(): QuorateError {
  return errorWithReason("key-reserved", `Cannot read yet: ${RESERVED_WORDS}.`);
}

function findMarked(thrown: unknown, mark: symbol): string | null {
  try {
    const reason = (thrown as Readonly<Record<symbol, unknown>> | null | undefined)?.[mark];
    return typeof reason === "string" ? reason : null;
  } catch {
    // A machine can throw anything, also a proxy that throws.
    return null;
  }
}

/** Shortens a text, and replaces what UTF-8 cannot represent. */
export function clipReason(reason: string): string {
  return reason.slice(0, REASON_LENGTH_MAX).replace(/[\uD800-\uDFFF]/gu, "\uFFFD");
}
