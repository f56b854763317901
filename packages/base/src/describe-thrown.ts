import { hideCredentials } from "./text/hide-credentials.ts";

/**
 * Returns a thrown value as text for an error message, without credentials. Never throws: programs can throw any value,
 * and `String()` fails for some, such as objects without a prototype.
 */
export function describeThrown(thrown: unknown): string {
  try {
    return hideCredentials(String(thrown));
  } catch {
    return "a value that cannot be converted to text";
  }
}

/** Sessions keep a reason for each unreleased fault, so its length is limited. */
const REASON_LENGTH_MAX = 1_000;

/** Returns what a machine threw as a short, well-formed text for the caller, without credentials. Never throws. */
export function reasonOf(thrown: unknown): string {
  // The margin keeps a URL whole that the limit would cut before its "@".
  const text = hideCredentials(messageOf(thrown).slice(0, 4 * REASON_LENGTH_MAX));
  const short = text.length > REASON_LENGTH_MAX ? `${text.slice(0, REASON_LENGTH_MAX)}…` : text;
  // Splitting also copies the characters: a slice would keep the whole text in memory.
  return short
    .split("")
    .join("")
    .replace(/[\uD800-\uDFFF]/gu, "\uFFFD");
}

function messageOf(thrown: unknown): string {
  try {
    if (typeof thrown !== "object" || thrown === null) return String(thrown);
    const { message } = thrown as { readonly message?: unknown };
    if (typeof message === "string" && message !== "") return message;
    return Object.getPrototypeOf(thrown) === Object.prototype ? JSON.stringify(thrown) : describeThrown(thrown);
  } catch {
    return describeThrown(thrown);
  }
}
