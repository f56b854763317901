/** Formats arguments, results, messages and records. A long one keeps its start, and the parts that the violation names. */
import { readableText, showData } from "@quorate/base";
import { KvEntry } from "@quorate/kv";
import { HeldLock, type Lease } from "@quorate/lock";
import { type Clues, findMention, NO_CLUES, UUID } from "./clues.ts";

const START_LENGTH = 160;
const SEARCHED_LENGTH = 1_000_000;
const EXCERPTS_MAX = 4;
/** The characters that an excerpt may have on each side of its clue. */
const MARGIN = 50;
/** Deeper values may be cyclic. */
const DEPTH_MAX = 16;

export function showResult(value: unknown, clues: Clues = NO_CLUES): string {
  if (value === undefined) return "done";
  return abridge(showWhole(value, clues, clues === NO_CLUES ? START_LENGTH : SEARCHED_LENGTH), clues);
}

export function showWhole(value: unknown, clues: Clues = NO_CLUES, lengthMax: number = SEARCHED_LENGTH): string {
  return showData(simplify(value, [], { clues, partsLeft: lengthMax }), lengthMax);
}

export function abridge(text: string, { ids, words }: Clues, startLength: number = START_LENGTH): string {
  if (text.length <= startLength) return text;
  const wholes = words.flatMap((word) => (/^\d/u.test(word) ? [word] : [`${word}: `, `"${word}"`, `"${word}\\"`]));
  const excerpts = [...ids, ...wholes]
    .map((clue) => ({ index: findMention(text, clue), length: clue.length }))
    .filter(({ index, length }) => index >= 0 && index + length >= startLength)
    .slice(0, EXCERPTS_MAX)
    .map(({ index, length }) => widen(text, index, index + length))
    .sort((one, other) => one.from - other.from);
  let shown = text.slice(0, startLength);
  let shownEnd = startLength;
  for (const { from, end } of excerpts) {
    shown += from > shownEnd ? ` … ${text.slice(from, end)}` : text.slice(shownEnd, end);
    shownEnd = Math.max(shownEnd, end);
  }
  return shownEnd < text.length ? `${shown}…` : shown;
}

/** Extends a part of a text to the nearest braces, within the margin. */
function widen(text: string, from: number, end: number): { from: number; end: number } {
  const closing = text.indexOf("}", end);
  return {
    from: Math.max(0, from - MARGIN, text.lastIndexOf("{", from)),
    end: Math.min(end + MARGIN, closing < 0 ? text.length : closing + 1),
  };
}

/** Leaves out the bookkeeping of keys and locks, and cuts cycles. */
function simplify(value: unknown, parents: readonly object[], search: { clues: Clues; partsLeft: number }): unknown {
  search.partsLeft -= 1;
  if (typeof value === "string") return value.replace(UUID, "$1…");
  if (value instanceof AbortSignal || typeof value === "function") return "…";
  if (typeof value !== "object" || value === null) return value;
  if (search.partsLeft < 0 || parents.length > DEPTH_MAX || parents.includes(value)) return "…";
  const path = [...parents, value];
  const inner = (part: unknown): unknown => simplify(part, path, search);
  if (value instanceof KvEntry)
    return parents.length === 0 ? inner(value.value) : { [String(inner(value.key))]: inner(value.value) };
  if (value instanceof HeldLock) return { token: value.token };
  if (isLease(value)) return { id: value.id, token: value.token, validMs: value.validMs };
  if (value instanceof Uint8Array) return simplifyBytes(value, search.clues);
  if (Array.isArray(value)) return value.slice(0, search.partsLeft).map(inner);
  if (value instanceof Set) return new Set(Array.from(value, inner));
  if (value instanceof Map) return new Map(Array.from(value, ([key, part]) => [inner(key), inner(part)]));
  if (value instanceof Error) return String(value);
  if (Symbol.iterator in value || "toISOString" in value) return value;
  const fields = Object.entries(value).filter(
    ([name, field]) => field !== null || (name !== "previous" && name !== "found"),
  );
  return Object.fromEntries(fields.map(([name, field]) => [name, inner(field)]));
}

function isLease(value: object): value is Lease {
  return "id" in value && "token" in value && "validMs" in value && "remainingMs" in value;
}

/** Binary formats such as Protobuf keep texts as they are, and hexadecimal digits would hide them. */
function simplifyBytes(bytes: Uint8Array, clues: Clues): unknown {
  if (clues === NO_CLUES) return bytes;
  const readable = readableText(bytes);
  if (readable !== null) return readable.replace(UUID, "$1…");
  const text = new TextDecoder().decode(bytes);
  const named = clues.ids.filter((id) => text.includes(id));
  // The bytes around an id may look like letters.
  return named.length === 0 ? bytes : { mentions: named, bytes: text.replaceAll(/[^\P{C}\n]|\uFFFD/gu, "·") };
}
