/**
 * The phrases with which error messages name requests, sessions and machines. Nodes of all releases send them, logs
 * store some of them, and `replace-words.ts` looks for them. Never change them.
 */
import { nameRequest, type RequestId } from "./errors.ts";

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
