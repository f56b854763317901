import {
  ACTOR_RULE,
  ACTORS_MACHINE,
  type AnyActor,
  type CallRequest,
  replyCodec,
  REQUEST_BYTES_MAX,
  requestCodec,
  serviceOf,
  Worker,
} from "@quorate/actor";
import { argument, type AsyncClosable, leasedRunsOf, onAbort, QuorateError, reasonOf, warn } from "@quorate/base";
import { clusterOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { CONNECTION_RULE, partsOf } from "../connection-parts.ts";
import { announce, type Announcement } from "../recipes/discovery.ts";
import { announcementKey, readService } from "../recipes/service-keys.ts";
import { answerHttp, type HttpRequest, type HttpResponse, refuseClearText, URL_RULE } from "./http.ts";

/** Options of {@link serveActors}. */
export interface ServeActorsOptions {
  /** The URL at which callers reach `handler` of this worker, and no other worker. Beyond loopback, it must begin with `https://`. */
  readonly url: string;
  /** An actor without messages is released after this many milliseconds. The default is 300,000. */
  readonly idleMs?: number;
  /**
   * Gets the errors of `handle`, `load` and `unload`, whose `cause` is what they threw, and the errors that no caller
   * waits for. By default, they go to `process.emitWarning`.
   */
  readonly onError?: (error: QuorateError) => void;
}

/** A worker. `await using` closes it at the end of the block. */
export interface ActorWorker extends AsyncClosable {
  /** The listener for `node:https`, `node:http` or Express. It refuses plain HTTP from other machines. */
  readonly handler: (request: HttpRequest, response: HttpResponse) => void;
  /**
   * Takes the body of a request and returns that of the response, for other servers and transports. Like `handler`, it
   * checks the rights of the caller. The transport must keep the request secret.
   *
   * @throws QuorateError `BAD_COMMAND` or `TOO_LARGE` if it is no request of a caller.
   */
  readonly receive: (request: Uint8Array) => Promise<Uint8Array>;
  /**
   * Finishes the messages that the worker is handling, releases its actors and withdraws it, so that other workers
   * take over at once. Call it before you close the connection.
   */
  close(): Promise<void>;
}

const IDLE_MS = 300_000;
/** A redirect waits at most this long for the main group. */
const ANNOUNCEMENT_READ_MS = 1_000;

const SERVE_ARGUMENTS: argument.Signature = {
  quorate: CONNECTION_RULE,
  actors: (value) =>
    argument.listOf(ACTOR_RULE, 1)(value) ||
    (new Set((value as AnyActor[]).map(({ name }) => name)).size < (value as AnyActor[]).length
      ? "a list of actors with different names"
      : ""),
  options: argument.knownFields({
    url: URL_RULE,
    idleMs: argument.optional(argument.wholeNumber(100)),
    onError: argument.optional(argument.callback),
  }),
};
const WORKER_ARGUMENTS = {
  receive: { request: (value: unknown) => (value instanceof Uint8Array ? "" : "bytes") },
  close: null,
};

/**
 * Makes this process a worker for some kinds of actors, and announces it to their callers.
 *
 * @throws QuorateError `UNKNOWN_MACHINE` if the nodes run without `--actors`; `BAD_OPTION` for plain HTTP beyond loopback.
 * @example
 * ```ts
 * import { createServer } from "node:http";
 * import { actor, connect, serveActors } from "quorate";
 *
 * const counters = actor({ name: "counters", initial: 0, handle: (count, by: number) => [count + by, count + by] });
 * const worker = await serveActors(connect(), [counters], { url: "http://127.0.0.1:8080/" });
 * createServer(worker.handler).listen(8080, "127.0.0.1");
 * ```
 */
export async function serveActors(
  quorate: Quorate,
  actors: readonly AnyActor[],
  options: ServeActorsOptions,
): Promise<ActorWorker> {
  argument.checkArguments("serveActors", SERVE_ARGUMENTS, arguments);
  const { url, idleMs = IDLE_MS } = options;
  refuseClearText(url);
  const { client, kv } = quorate;
  const { clock, newId } = partsOf(quorate);
  const onError = guarded(options.onError ?? warn);
  await requireMachine(quorate);
  const { ttlMs: leaseMs } = await client.session();
  const worker = new Worker(
    {
      clock,
      id: newId(),
      url,
      leaseMs,
      idleMs,
      runs: leasedRunsOf(client),
      clusterId: () => clusterOf(client)?.id,
      callerOf: (key) => client.groups.callerOf(ACTORS_MACHINE, key, { endsWithClient: true }),
      isAnnounced: async (actor, other) =>
        (await kv.get(announcementKey(serviceOf(actor), other), { timeoutMs: ANNOUNCEMENT_READ_MS })) !== null,
      readWorkers: (actor, signal) => readService(quorate, serviceOf(actor), { signal, timeoutMs: leaseMs }),
      askAnyNode: (topic, content, timeoutMs) => client.askNode(null, topic, content, { timeoutMs }),
      onError,
    },
    actors,
  );
  const withdraw = await announceAll(quorate, actors, url, onError);
  const receive = async (bytes: Uint8Array): Promise<Uint8Array> =>
    replyCodec.encode(await worker.serve(decodeRequest(bytes)));
  let closing: Promise<void> | null = null;
  // In this order, callers do not give up on messages that are about to be answered.
  const close = (): Promise<void> => (closing ??= worker.close().then(withdraw));
  return {
    handler: (request, response) => void answerHttp(request, response, receive).catch(onError),
    ...argument.withCheckedArguments("worker", { receive, close }, WORKER_ARGUMENTS),
    [Symbol.asyncDispose]: close,
  };
}

async function requireMachine({ client }: Quorate): Promise<void> {
  try {
    await client.groups.callersOf(ACTORS_MACHINE);
  } catch (cause) {
    if (!(cause instanceof QuorateError) || cause.code !== "UNKNOWN_MACHINE") throw cause;
    const message = "serveActors: the cluster does not store actors. Start all its nodes with --actors.";
    throw new QuorateError("UNKNOWN_MACHINE", message, {
      outcome: "not-applied",
      detail: { machine: ACTORS_MACHINE },
      cause,
    });
  }
}

/** Returns the function that withdraws all announcements. It reports its errors: the keys also end with the session. */
async function announceAll(
  quorate: Quorate,
  actors: readonly AnyActor[],
  url: string,
  onError: (error: unknown) => void,
): Promise<() => Promise<void>> {
  const announcements: Announcement[] = [];
  const report = (error: unknown): void => {
    if (!(error instanceof QuorateError) || error.code !== "CLOSED") onError(error);
  };
  const withdraw = async (): Promise<void> => {
    await Promise.all(announcements.map((announcement) => announcement.close().catch(report)));
  };
  try {
    for (const { name } of actors) announcements.push(await announce(quorate, serviceOf(name), url));
  } catch (error) {
    await withdraw();
    throw error;
  }
  for (const { ended } of announcements) onAbort(ended, () => report(ended.reason));
  return withdraw;
}

function decodeRequest(bytes: Uint8Array): CallRequest {
  if (bytes.length > REQUEST_BYTES_MAX)
    throw new QuorateError("TOO_LARGE", `A request may have at most ${REQUEST_BYTES_MAX} bytes.`, {
      outcome: "not-applied",
    });
  try {
    return requestCodec.decode(bytes);
  } catch (cause) {
    const message = `This is no call of an actor: ${reasonOf(cause)}. Send it by q.actor(…).at(key).call(message).`;
    throw new QuorateError("BAD_COMMAND", message, { outcome: "not-applied", cause });
  }
}

/** The user's callback may throw or reject, too. */
function guarded(onError: (error: QuorateError) => unknown): (error: unknown) => void {
  const toError = (cause: unknown): QuorateError =>
    cause instanceof QuorateError
      ? cause
      : new QuorateError("ACTOR_FAILED", `A worker failed: ${reasonOf(cause)}`, { outcome: "unknown", cause });
  return (error) =>
    void (async () => await onError(toError(error)))().catch((thrown: unknown) => warn(toError(thrown)));
}
