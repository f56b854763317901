import {
  ACTOR_RULE,
  ActorCaller,
  type ActorDefinition,
  type AnyActor,
  CALL_TIMEOUT_MS,
  KEY_RULE,
  type Send,
  serviceOf,
  type WorkerList,
} from "@quorate/actor";
import { argument, onAbort, refuseIdempotencyKey } from "@quorate/base";
import { type CallOptions, callOptionsOf, clusterOf, defaultTimeoutOf } from "@quorate/machine";
import { type KvConnection, partsOf } from "../connection-parts.ts";
import { CALL_MARKS, refuseMisplacedOptions } from "../misplaced-options.ts";
import { followService } from "../recipes/service-keys.ts";
import { sendByFetch } from "./http.ts";

/** Options of `Quorate.actor`. */
export interface ActorClientOptions {
  /** Added to each HTTP request to a worker, for instance for a proxy. Every announced worker sees them, so do not put a token of the cluster here. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Replaces `fetch`, for client certificates or another transport. The other end is `ActorWorker.receive`. */
  readonly send?: Send;
}

/** The client of one actor. */
export interface ActorKeyClient<Message, Result> {
  readonly key: string;
  /**
   * Sends a message, and returns the result of `handle`. The state changes once, even if the call must be repeated at
   * another worker. The default `timeoutMs` is 30,000, which covers a takeover, unless `connect` has a `defaultTimeoutMs`.
   *
   * @throws QuorateError `REFUSED`, `ACTOR_FAILED`, `NO_WORKER`, `DEADLINE` and others. `outcome` says whether the state changed.
   */
  call(message: Message, options?: CallOptions): Promise<Result>;
}

/** The client of one kind of actor. */
export interface ActorClient<Message, Result> {
  /**
   * Returns the client of one actor, and sends nothing.
   *
   * @param key - 1 to 440 UTF-16 code units.
   */
  at(key: string): ActorKeyClient<Message, Result>;
}

const headersRule: argument.ArgumentRule = (value) => {
  const isPlain = argument.fields({})(value) === "" && !(Symbol.iterator in (value as object));
  const isHeader = ([name, text]: [string, unknown]): boolean =>
    /^[\w!#$%&'*+.^`|~-]+$/.test(name) && typeof text === "string" && /^[\t -~\x80-\xff]*$/.test(text);
  return isPlain && Object.entries(value as object).every(isHeader) ? "" : "a plain object of valid HTTP headers";
};
const optionsRule: argument.ArgumentRule = (value) => {
  const { headers, send } = (value ?? {}) as ActorClientOptions;
  if (headers !== undefined && send !== undefined) return "an object with headers or with send, not with both";
  return argument.options({ headers: headersRule, send: argument.callback })(value);
};
const CALL_ARGUMENTS = {
  message: argument.anything,
  options: argument.options({ timeoutMs: argument.duration, signal: argument.abortSignal }),
};

const callers = new WeakMap<KvConnection["client"], ActorCaller>();

export function actorClient<State, Message, Result, Resource>(
  quorate: KvConnection,
  ...values: [definition: ActorDefinition<State, Message, Result, Resource>, options?: ActorClientOptions | undefined]
): ActorClient<Message, Result> {
  argument.checkArguments("q.actor", { definition: ACTOR_RULE, options: optionsRule }, values);
  const [definition, options = {}] = values;
  const { headers = {}, send = sendByFetch(headers) } = options;
  const caller = callers.getOrInsertComputed(quorate.client, () => createCaller(quorate));
  return {
    at(key) {
      argument.checkArguments("at", { key: KEY_RULE }, arguments);
      return {
        key,
        async call(message, callOptions = {}) {
          refuseIdempotencyKey("call", callOptions);
          argument.checkArguments("call", CALL_ARGUMENTS, arguments);
          refuseMisplacedOptions("call(", message, arguments[1], CALL_MARKS);
          const { timeoutMs = defaultTimeoutOf(quorate.client, CALL_TIMEOUT_MS) } = callOptions;
          const limits = { ...callOptionsOf(callOptions), timeoutMs };
          return (await caller.call(definition as AnyActor, key, message, send, limits)) as Result;
        },
      };
    },
  };
}

function createCaller(quorate: KvConnection): ActorCaller {
  const { clock, seed, newId } = partsOf(quorate);
  const lists = new Map<string, Promise<WorkerList>>();
  const workersOf = (actor: string): Promise<WorkerList> => {
    return lists.getOrInsertComputed(actor, () => followWorkers(quorate, actor, () => lists.delete(actor)));
  };
  return new ActorCaller({
    clock,
    seed,
    id: newId(),
    workersOf,
    clusterId: () => clusterOf(quorate.client)?.id,
    askAnyNode: (topic, content, timeoutMs) => quorate.client.askNode(null, topic, content, { timeoutMs }),
  });
}

/** @param onEnded - called if the list cannot be read, or is no longer kept up to date. */
async function followWorkers(quorate: KvConnection, actor: string, onEnded: () => void): Promise<WorkerList> {
  const withdrawals = new Map<string, AbortController>();
  const list = { urls: [] as readonly string[], withdrawn: (url: string) => withdrawals.get(url)!.signal };
  const onChange = (urls: readonly string[]): void => {
    list.urls = urls;
    for (const url of urls) if (!withdrawals.has(url)) withdrawals.set(url, new AbortController());
    const announced = new Set(urls);
    for (const [url, withdrawal] of withdrawals) if (!announced.has(url) && withdrawals.delete(url)) withdrawal.abort();
  };
  try {
    const { ended } = await followService(quorate, serviceOf(actor), onChange);
    onAbort(ended, () => {
      onEnded();
      onChange([]);
    });
    return list;
  } catch (error) {
    onEnded();
    throw error;
  }
}
