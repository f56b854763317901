/**
 * The phrases with which error messages name requests, sessions and machines, and the functions that replace them for
 * users who know only rooms. Nodes of all releases send these phrases, and logs store some of them. Never change them.
 */
import { nameRequest, type RequestId } from "./errors.ts";

/** Matches the result of `nameRequest`. */
const REQUEST = String.raw`\d+ of session \d+(?: of group \d+)?`;
const INNER_REQUEST = new RegExp(String.raw` \(request ${REQUEST}\)|(?<=: )Request ${REQUEST}: `, "gu");
const LEADING_REQUEST = new RegExp(`^Request ${REQUEST}(?=: )`, "u");
const UNKNOWN_SESSION = /session \d+(?= has ended, or this client)/gu;
const BEFORE_MACHINE = /(?:(?:the )?(?:state )?[mM]achine |(?<=The (?:call to|read from|watch of) |groups of ))/u;

/** Returns the subject of a sentence about a call or a read. */
export function describeRequest(kind: "call" | "read", machine: string, id: RequestId | null = null): string {
  const subject = `${kind === "call" ? "The call to" : "The read from"} "${machine}"`;
  return id === null ? subject : `${subject} (request ${nameRequest(id)})`;
}

export function describeSettlement(id: RequestId, words: string): string {
  return `Request ${nameRequest(id)}: ${words}`;
}

export function describeUnknownSession(session: number): string {
  return `session ${session} has ended, or this client did not open it`;
}

/** Removes the ids that the functions above have written. `subject` replaces a request that begins the message. */
export function removeRequestIds(message: string, subject: () => string): string {
  return message.replace(INNER_REQUEST, "").replace(LEADING_REQUEST, subject).replace(UNKNOWN_SESSION, "the session");
}

/** Replaces each mention of `machine`, such as `the state machine "kv"`. */
export function replaceMachineName(message: string, machine: string, name: () => string): string {
  return message.replace(new RegExp(`${BEFORE_MACHINE.source}"${machine}"`, "gu"), name);
}
