import { argument, type Clock, type Code, QuorateError } from "@quorate/base";
import { type Client, retryWithin } from "@quorate/client";
import { NAMES_TOPIC, namesCodecs, type NamesPage, type NamesRequest } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, defaultTimeoutOf } from "@quorate/machine";
import { POSITIONS } from "@quorate/ranges";

const ARGUMENTS = { options: argument.options(CALL_OPTIONS) };

/** Errors that another node would give, too. */
const FINAL: ReadonlySet<Code> = new Set<Code>([
  "ABORTED",
  "BAD_COMMAND",
  "CLOSED",
  "DENIED",
  "NOT_ACTIVE",
  "WRONG_CLUSTER",
]);

/** Implements `Quorate.keyspaces`. */
export async function listKeyspaces(
  client: Client,
  clock: Clock,
  ...values: [options?: CallOptions | undefined]
): Promise<string[]> {
  argument.checkArguments("keyspaces", ARGUMENTS, values);
  const [options = {}] = values;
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
  const ask = (limit: { readonly timeoutMs: number }): Promise<Uint8Array> => {
    // The node gives up earlier, so that its reason arrives.
    const content = namesCodecs.request.encode({ ...request, timeoutMs: Math.ceil(0.75 * limit.timeoutMs) });
    return client.askNode(null, NAMES_TOPIC, content, limit);
  };
  const limits = { ...options, timeoutMs: options.timeoutMs ?? defaultTimeoutOf(client) };
  try {
    return namesCodecs.answer.decode(await retryWithin(clock, limits, ask, ({ code }) => !FINAL.has(code)));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(error.code, error.message, { outcome: "not-applied", detail: error.detail, cause: error });
  }
}
