/** Users know rooms by name. They know neither the machine that has them all, nor sessions and request numbers. */
import { APP_MACHINE, JOB_ROOMS, nameRoom, splitRoomKey } from "@quorate/app";
import { describeRequest, QuorateError, refusalOf, removeRequestIds, replaceMachineName } from "@quorate/base";
import { COMMIT_ADDRESS } from "@quorate/keyed";

const NO_APPLICATION =
  "The cluster has no application. Start all nodes with --allow-deploy, and run: quorate deploy FILE";

/** Like `nameRoom`. A key without an id stands for all rooms of a name, and a room that adds a job for its queue. */
export function nameTarget(key: string): string {
  const [name, id] = splitRoomKey(key);
  if (name === JOB_ROOMS) return `queue ${splitRoomKey(id)[0]}`;
  return id === "" ? `the rooms ${name}` : nameRoom(key);
}

/** @param key - the room of the call; null for a transaction. */
export function explainRoomError(error: unknown, key: string | null): never {
  if (!(error instanceof QuorateError) || error.reason !== "no-application") throw inUsersWords(error, key);
  throw new QuorateError(error.code, NO_APPLICATION, {
    outcome: error.outcome,
    detail: error.detail,
    request: error.request,
    cause: error,
  });
}

/** For lists and watches. */
export async function* withRoomErrors<T>(items: AsyncIterable<T>, key: string): AsyncGenerator<T> {
  try {
    yield* items;
  } catch (error) {
    throw inUsersWords(error, key);
  }
}

/** Returns an error that differs only in its message. */
export function inUsersWords(error: unknown, key: string | null): unknown {
  if (!(error instanceof QuorateError) || error.constructor !== QuorateError) return error;
  const { code, outcome, detail, request, reason, innerReason, cause } = error;
  // A refusal begins with the user's own words.
  const words = refusalOf(error)?.reason ?? "";
  const own = error.message.startsWith(words) ? words : "";
  const rest = replaceInternalNames(error.message.slice(own.length), key);
  const message = reason === "no-application" ? NO_APPLICATION : own + rest;
  if (message === error.message) return error;
  return new QuorateError(code, message, { outcome, detail, request, cause, reason, innerReason });
}

function replaceInternalNames(message: string, key: string | null): string {
  const subject = (): string => (key === null ? "The transaction" : `The call to ${nameTarget(key)}`);
  const target = (): string => (key === null ? "the application" : nameTarget(key));
  const withoutIds = removeRequestIds(message, subject);
  const withoutCommit = withoutIds.replace(describeRequest("call", COMMIT_ADDRESS), "The transaction");
  return replaceMachineName(withoutCommit, APP_MACHINE, target);
}
