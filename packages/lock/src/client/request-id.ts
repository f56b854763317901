/** Two callers with one `requestId` may share a lease. So an id that somebody else may choose too is refused (lock rule 13). */
import { type argument, QuorateError } from "@quorate/base";

const UUID = /^[\da-f]{8}(-?[\da-f]{4}){4}[\da-f]{8}$/iu;
/** The beginnings of the UUIDs that manuals and API browsers show as examples. */
const EXAMPLE = /^(3fa85f645717|497f6eca6276|046b6c7f0b8a|123e4567e89b|550e8400e29b|f47ac10b58cc|f81d4fae7dec)/u;
/** The beginnings of what an unset variable gives: the MD5 of nothing, the MD5 of a line break, and the SHA-256 of nothing. */
const EMPTY_HASH = /^(d41d8cd98f00|68b329da9893|e3b0c44298fc)/u;
const PADDING = /0{12}/u;
/** Twelve digits that occur again, perhaps overlapping. */
const REPEATED_BLOCK = /(?=(.{12})).+\1/u;
const VARIETY_MIN = 6;

/** Of a hundred billion random ids, less than one is refused. */
export const requestIdRule: argument.ArgumentRule = (given) => {
  const expected = "a new random UUID, or 32 random hexadecimal digits";
  if (typeof given !== "string" || !UUID.test(given)) return expected;
  return looksRandom(normalize(given)) ? "" : `${expected}, not an unset UUID, a counter, a pattern or an example`;
};

function looksRandom(digits: string): boolean {
  const values = Array.from(digits, (digit) => parseInt(digit, 16));
  const steps = values.slice(1).map((value, index) => (value - values[index]!) & 15);
  const variety = Math.min(new Set(values).size, new Set(steps).size);
  return (
    variety >= VARIETY_MIN && ![EXAMPLE, EMPTY_HASH, PADDING, REPEATED_BLOCK].some((pattern) => pattern.test(digits))
  );
}

/** @throws QuorateError `BAD_OPTION` if a name has the id, so that all who compete for this lock know it. */
export function secretOfRequestId(requestId: string, locks: readonly string[]): string {
  const secret = normalize(requestId);
  if (!locks.some((name) => normalize(name).includes(secret))) return secret;
  const message =
    "The requestId is part of the lock's name, so another caller may use it too, and share the lock. Draw a new random UUID for each request.";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function normalize(text: string): string {
  return text.replaceAll("-", "").toLowerCase();
}
