import { joinRefusal, type QuorateError, refusalOf } from "@quorate/base";
import { clipReason, type Settlement } from "@quorate/machine";
import type { Abort, AbortCause } from "./commands.ts";

const PASSING_CAUSES: ReadonlySet<AbortCause> = new Set(["blocked", "moved", "changed", "stale", "late", "silent"]);
const utf8Encoder = new TextEncoder();

/** Whether another attempt may succeed. */
export function mayPass({ cause }: Abort): boolean {
  return PASSING_CAUSES.has(cause);
}

/** Returns the abort of the earlier part, which a transaction in one group would have met first. */
export function earlierAbort<A extends Abort>(one: A | null, other: A | null): A | null {
  return one === null || (other !== null && other.part < one.part) ? other : one;
}

/** An abort as a replica sees it. `thrown` may differ between replicas, so it is never stored. */
export interface LocalAbort extends Abort {
  readonly thrown?: string;
}

/** An abort is a refusal, so that `settle` reports its request as not applied. */
export function abortSettlement({ cause, part, reason, thrown }: LocalAbort, logTimeMs: number): Settlement {
  const bytes = utf8Encoder.encode(`${cause} ${part} ${reason}`);
  const error = cause === "stale" ? "TOO_STALE" : "REFUSED";
  return { error, bytes, revision: 0, logTimeMs, ...(thrown === undefined ? {} : { reason: thrown }) };
}

/** Returns the abort if `error` stems from `abortSettlement`; otherwise null. */
export function readAbort(error: QuorateError): Abort | null {
  const refusal = refusalOf(error);
  const match = refusal === null ? null : /^(\S+) (\d+) (.*)$/su.exec(joinRefusal(refusal));
  return match === null
    ? null
    : { cause: match[1] as AbortCause, part: Number(match[2]), reason: clipReason(match[3]!) };
}
