import { argument, type Clock, type Code, QuorateError } from "@quorate/base";
import { type Client, CLIENT_LIMITS, pause } from "@quorate/client";
import { NAMES_TOPIC, namesCodecs, type NamesPage, type NamesRequest } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, callOptionsOf } from "@quorate/machine";
import { POSITIONS } from "@quorate/ranges";
import { needsNewerNodes } from "./room-pages.ts";

const ARGUMENTS = { options: argument.options(CALL_OPTIONS) };

/** After this time, another node is asked. Each further one gets twice as long. */
const FIRST_ATTEMPT_MS = 2_000;
const ATTEMPT_MS_MAX = 60_000;
const PAUSE_MS = 50;
/** Errors that another node would give, too. */
const FINAL: ReadonlySet<Code> = new Set<Code>(["ABORTED", "CLOSED", "DENIED", "NOT_ACTIVE", "WRONG_CLUSTER"]);

/** Implements `Quorate.keyspaces`. */
export async function listKeyspaces(client: Client, clock: Clock, options: CallOptions = {}): Promise<string[]> {
  argument.checkArguments("keyspaces", ARGUMENTS, [options]);
  const names = new Set<string>();
  for await (const name of listNames(client, clock, "", options)) names.add(name);
  return [...names].sort();
}

/** Yields the tenants of `keyspace`; if it is empty, the names of all keyspaces, which may repeat. */
export async function* listNames(
  client: Client,
  clock: Clock,
  keyspace: string,
  options: CallOptions,
): AsyncGenerator<string, void, undefined> {
  for (let position = 0; position < POSITIONS;) {
    const page = await readPage(client, clock, { keyspace, position, readable: [""] }, options);
    yield* page.names;
    position = page.next;
  }
}

async function readPage(
  client: Client,
  clock: Clock,
  request: Omit<NamesRequest, "timeoutMs">,
  options: CallOptions,
): Promise<NamesPage> {
  const endMs = clock.nowMs() + ((options.timeoutMs ?? CLIENT_LIMITS.timeoutMs) || Infinity);
  let failure: QuorateError | undefined;
  for (let attemptMs = FIRST_ATTEMPT_MS; ; attemptMs = Math.min(2 * attemptMs, ATTEMPT_MS_MAX)) {
    const timeoutMs = Math.max(1, Math.min(attemptMs, endMs - clock.nowMs()));
    // The node gives up earlier, so that its reason arrives.
    const content = namesCodecs.request.encode({ ...request, timeoutMs: Math.ceil(0.75 * timeoutMs) });
    try {
      const limit = { ...callOptionsOf(options), timeoutMs };
      return namesCodecs.answer.decode(await client.askNode(null, NAMES_TOPIC, content, limit));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code === "BAD_COMMAND") throw needsNewerNodes("Listing keyspaces or tenants", error);
      // The last attempt may be too short for any answer.
      if (failure === undefined || error.code !== "DEADLINE") failure = error;
      if (FINAL.has(error.code) || clock.nowMs() + PAUSE_MS >= endMs)
        throw new QuorateError(failure.code, "not-applied", failure.message, failure.detail, null, failure);
    }
    await pause(clock, PAUSE_MS, options.signal);
  }
}
