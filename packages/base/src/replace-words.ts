/** Replaces the phrases of `request-words.ts`, for users who know only rooms. */

/** Matches the result of `nameRequest`. */
const REQUEST = String.raw`\d+ of session \d+(?: of group \d+)?`;
const INNER_REQUEST = new RegExp(String.raw` \(request ${REQUEST}\)|(?<=: )Request ${REQUEST}: `, "gu");
const LEADING_REQUEST = new RegExp(`^Request ${REQUEST}(?=: )`, "u");
const UNKNOWN_SESSION = /session \d+(?= has ended, or this client)/gu;
const BEFORE_MACHINE = /(?:(?:the )?(?:state )?[mM]achine |(?<=The (?:call to|read from|watch of) |groups of ))/u;

/** Removes the ids that `request-words.ts` has written. `subject` replaces a request that begins the message. */
export function removeRequestIds(message: string, subject: () => string): string {
  return message.replace(INNER_REQUEST, "").replace(LEADING_REQUEST, subject).replace(UNKNOWN_SESSION, "the session");
}

/** Replaces each mention of `machine`, such as `the state machine "kv"`. */
export function replaceMachineName(message: string, machine: string, name: () => string): string {
  return message.replace(new RegExp(`${BEFORE_MACHINE.source}"${RegExp.escape(machine)}"`, "gu"), name);
}
