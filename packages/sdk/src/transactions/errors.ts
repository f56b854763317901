import { APP_MACHINE } from "@quorate/app";
import { type Code, decodeStoredFailure, decodeStoredStop, type FailureFields, QuorateError } from "@quorate/base";
import { KEYSPACE_MACHINE, parseRoutingKey } from "@quorate/kv";
import type { Abort, MachineSpan } from "@quorate/keyed";
import { refusedError } from "@quorate/machine";
import { isOneKey, roomOfRoutingKey } from "@quorate/ranges";
import { nameTarget } from "../app/room-errors.ts";

const KEYS_NAMED_MAX = 5;
const WORDS: Readonly<Record<string, string>> = {
  blocked: "its keys were reserved or claimed by others",
  moved: "its keys had moved",
  changed: "what it had read had changed",
  late: "it took too long",
  silent: "a group did not answer",
  unmet: "a part did not have the expected result",
};

/** An abort as the client knows it. */
export interface TryAbort extends Abort {
  /** The decoded `reason`. Absent if the client itself has aborted. */
  readonly fields?: FailureFields;
  /** The keys that may have caused it, the likeliest first. */
  readonly suspects: readonly MachineSpan[];
}

/** Decodes the text of an abort that a group has stored or sent. */
export function decodeAbortFields({ cause, reason }: Abort): FailureFields {
  return decodeStoredFailure(cause === "refused" ? "REFUSED" : cause, reason);
}

/** Whether other requests for the same keys have caused an abort that the client retries. */
export function isConflict({ cause }: Abort): boolean {
  return cause === "blocked" || cause === "changed" || cause === "unmet";
}

/** Returns the error for an abort that another try would meet again. */
export function abortError(abort: TryAbort): QuorateError {
  const { cause, part, fields } = abort;
  const [failed] = abort.suspects;
  const room = failed?.machine === APP_MACHINE ? ` (${describeSpan(failed)})` : "";
  const options = { outcome: "not-applied", reason: fields?.reason, innerReason: fields?.innerReason } as const;
  if (fields?.refusal)
    return refusedError(fields.refusal, `Part ${part} of the transaction${room}`, { ...options, detail: { part } });
  return new QuorateError(
    cause === "unmet" ? "REFUSED" : (cause as Code),
    `The transaction has aborted at part ${part}${room}, and nothing was applied: ${describe(abort)}`,
    { ...options, detail: { part, reason: abort.reason, ...decodeStoredStop(cause, abort.reason) } },
  );
}

/** Returns the end of the sentence that reports a time-out, and the advice. */
export function describeTries(tries: number, conflicts: number, last: TryAbort): string {
  if (!isConflict(last)) return `after ${tries} ${tries === 1 ? "try" : "tries"}. In the last one, ${describe(last)}.`;
  const keys = [...new Set(last.suspects.map(describeSpan))];
  const more = keys.length > KEYS_NAMED_MAX ? `, or ${keys.length - KEYS_NAMED_MAX} more` : "";
  const count = `${conflicts} ${conflicts === 1 ? "conflict" : "conflicts"}`;
  const where = `${keys.slice(0, KEYS_NAMED_MAX).join(", or ")}${more}`;
  return `after ${count}. In the last one, ${WORDS[last.cause]}: ${where}. Raise timeoutMs, or let fewer callers use the same keys.`;
}

/** Whatever became of a claim or a check, the writes of the transaction were not applied. */
export function throwNotApplied(error: unknown): never {
  if (!(error instanceof QuorateError)) throw error;
  const message =
    error.outcome === "not-applied"
      ? error.message
      : "The transaction ended while a group had not answered a check or claim of its keys. Nothing was applied.";
  throw new QuorateError(error.code, message, { outcome: "not-applied", detail: error.detail, cause: error });
}

function describe({ cause, reason }: Abort): string {
  if (cause === "MACHINE_STOPPED") return `${reason}. See: quorate status`;
  const words = WORDS[cause];
  return words === undefined ? reason : reason === "" ? words : `${words} (${reason})`;
}

function describeSpan({ machine, span }: MachineSpan): string {
  if (machine === APP_MACHINE) return nameTarget(roomOfRoutingKey(span.from));
  const parsed = machine === KEYSPACE_MACHINE ? parseRoutingKey(span.from) : null;
  if (parsed === null) return `room ${JSON.stringify(roomOfRoutingKey(span.from))} of machine "${machine}"`;
  const [key, tenant, name] = [parsed.key, parsed.tenant, parsed.name].map((text) => JSON.stringify(text));
  return `${isOneKey(span) ? "key" : "the range from"} ${key} of ${parsed.tenant === "" ? "" : `tenant ${tenant} in `}keyspace ${name}`;
}
