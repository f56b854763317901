/**
 * Serves leases over HTTP, through a client of the node itself.
 *
 * 1. The node reads the body, and checks the web page, the fields, the caller's rights and the quotas.
 * 2. Its client makes the call. That client has all rights, and all callers share its session.
 * 3. A wait ends early if the caller disconnects or loses its right, or if the node stops.
 * 4. Before the reply, the node checks the rights again.
 *
 * Invariants:
 * - A lease is given back here only if no byte of the reply was written. It stays if another copy of its request has got it.
 * - Each kind of request has its own quota. So waiters cannot keep out the release for which they wait, nor observers the waiters.
 * - The node never closes the connection of a request that a quota has admitted, in order to accept another.
 */
import type { IncomingMessage, ServerResponse } from "node:http";

import { type Clock, onAbort, type QuorateError } from "@quorate/base";
import { OwnClient } from "@quorate/cluster";
import type { HttpConnection, PortHandler } from "@quorate/net/node";
import type { Quorate } from "@quorate/sdk";
import { type HttpHandler, send } from "../pages.ts";
import { admitPage, authorize, type CallerRules, type Connection, connectionOf } from "./callers.ts";
import { HttpFailure, refusal, toFailure } from "./failures.ts";
import { LEASE_OPERATIONS } from "./lease-operations.ts";
import { LockObservers } from "./observers.ts";
import type { CallResult, LockCall, Operation } from "./operation.ts";
import { parseBody, parseQuery, readBody } from "./read-input.ts";
import { READ_OPERATIONS } from "./read-operations.ts";
import { createQuotas, type QuotaLimits, type RequestKind, type RequestQuota } from "./request-quota.ts";

/** If this node dies, its waiters stay in their queues for this long, and may be granted locks that nobody uses. */
const SESSION_TTL_MS = 5_000;
/**
 * An unused client is closed, because its session costs writes. Until then, it withdraws the lock requests of failed
 * calls.
 */
const IDLE_MS = 60_000;
/** A node that stops waits at most this long for the calls in flight, and for the end of its session. */
const STOP_MS = 250;

export const OPERATIONS: ReadonlyMap<string, Operation> = new Map([...LEASE_OPERATIONS, ...READ_OPERATIONS]);

const HOLDER_PATHS: ReadonlySet<string> = new Set(["/v1/lock/extend", "/v1/lock/release", "/v1/lock/withdraw"]);

const PREFLIGHT_HEADERS = {
  "access-control-allow-headers": "authorization, content-type",
  "access-control-max-age": "600",
};

export interface LockApiOptions extends CallerRules {
  readonly clock: Clock;
  readonly limits: QuotaLimits;
  /** Returns why the node does not serve yet; empty if it does. */
  readonly waitsFor: () => string;
  readonly connect: (sessionTtlMs: number) => Quorate;
  /** See `Bugs.triage`. */
  readonly triage: (error: unknown) => QuorateError;
}

/** What the URL of a request names. */
interface Target {
  readonly operation: Operation;
  readonly path: string;
  readonly query: string;
}

/** A request that waits for a lock, or for another holder. */
interface Waiter {
  readonly controller: AbortController;
  /** Throws if the caller has lost its right. */
  readonly authorize: () => unknown;
}

export class LockApi {
  /** The number of replies, by status. */
  readonly replies: Map<number, number> = new Map([[200, 0]]);
  readonly #options: LockApiOptions;
  readonly #client: OwnClient;
  readonly #observers: LockObservers;
  readonly #quotas: Readonly<Record<RequestKind, RequestQuota>>;
  readonly #waiters = new Set<Waiter>();
  /** The responses to the requests that a quota has admitted, until their calls end. */
  readonly #open = new Set<ServerResponse>();
  #onDrained: () => void = () => undefined;
  #stopping: Promise<void> | null = null;

  constructor(options: LockApiOptions) {
    this.#options = options;
    this.#client = new OwnClient(options.clock, () => options.connect(SESSION_TTL_MS));
    this.#observers = new LockObservers(options.clock);
    this.#quotas = createQuotas(options.limits);
    options.access?.onTokensChanged(() => this.#dismissRefusedWaiters());
  }

  /** Returns a handler that serves the paths of locks, and passes all others on. */
  before(otherwise: HttpHandler): PortHandler {
    return (request, response, httpConnection) => {
      const url = request.url ?? "";
      const [path] = url.split("?", 1) as [string];
      const operation = OPERATIONS.get(path);
      if (operation === undefined) return otherwise(request, response);
      const target = { operation, path, query: url.slice(path.length + 1) };
      this.#serve(target, request, response, httpConnection).catch((error: unknown) =>
        this.#fail(request, response, this.#toFailure(error, "")),
      );
    };
  }

  /** Refuses further requests, and takes the waiters out of their queues. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    const { promise: timeIsOver, resolve: giveUp } = Promise.withResolvers<void>();
    const cancelTimer = this.#options.clock.after(STOP_MS, giveUp);
    const drained = new Promise<void>((resolve) => (this.#onDrained = resolve));
    for (const { controller } of this.#waiters) controller.abort(stoppingFailure());
    if (this.#open.size > 0) await Promise.race([drained, timeIsOver]);
    // The port closes next, and these callers would get no reply at all.
    for (const response of this.#open)
      this.#fail(response.req, response, new HttpFailure(503, { ...stoppingFailure().body, outcome: "unknown" }));
    await Promise.race([this.#client.close(), timeIsOver]);
    cancelTimer();
  }

  async #serve(
    target: Target,
    request: IncomingMessage,
    response: ServerResponse,
    httpConnection: HttpConnection,
  ): Promise<void> {
    const { operation, query } = target;
    const options = this.#options;
    const connection = connectionOf(request.socket);
    const body = await readBody(request);
    if (body === null) return;
    admitPage(options, request, response);
    if (request.method === "OPTIONS" && request.headers.origin !== undefined)
      return void response.writeHead(204, PREFLIGHT_HEADERS).end();
    const methods = operation.method === "GET" ? ["GET", "HEAD"] : [operation.method];
    if (!methods.includes(request.method ?? "")) {
      response.setHeader("allow", methods.join(", "));
      throw refusal(405, "BAD_OPTION", `This path needs the method ${operation.method}, not ${request.method}.`);
    }
    const tokenName = authorize(options, request, connection, []);
    const call = operation.parse(
      operation.method === "GET" ? parseQuery(body, query) : parseBody(body, query, request),
    );
    const authorizeCall = (): unknown => authorize(options, request, connection, call.locks);
    authorizeCall();
    this.#requireService();

    const quota = this.#quotas[classify(target, call)];
    const leaveQuota = quota.add(httpConnection, connection.countedAddress, tokenName);
    this.#open.add(response);
    try {
      const { body: reply, decline } = await this.#run(call, connection, tokenName, authorizeCall);
      const failure = this.#findFailure(authorizeCall);
      if (failure === null && canReply(response)) return this.#reply(response, 200, reply);
      // If this fails, the lease ends at its deadline, as after a reply that the network has lost.
      await decline?.().catch(options.triage);
      // The call has taken effect, unless this node has undone it.
      if (failure !== null && decline === undefined)
        throw new HttpFailure(failure.status, { ...failure.body, outcome: "unknown" });
      if (failure !== null) throw failure;
    } finally {
      leaveQuota();
      this.#open.delete(response);
      if (this.#open.size === 0) this.#onDrained();
    }
  }

  #requireService(): void {
    if (this.#stopping !== null) throw stoppingFailure();
    const waitsFor = this.#options.waitsFor();
    if (waitsFor !== "")
      throw refusal(503, "NOT_FORMED", `This node does not serve yet: it ${waitsFor}. Ask another node.`);
  }

  async #run(call: LockCall, connection: Connection, tokenName: string, check: () => unknown): Promise<CallResult> {
    const defaultOwner = tokenName === "" ? connection.address : `${tokenName} at ${connection.address}`;
    // A signal is costly, and a call that does not wait ends soon anyway.
    const waiter = call.waits ? { controller: new AbortController(), authorize: check } : null;
    const signal = waiter?.controller.signal;
    const stopListening = waiter && onAbort(connection.closed, () => waiter.controller.abort());
    if (waiter !== null) this.#waiters.add(waiter);
    try {
      const context = { defaultOwner, tokenName, signal, observers: this.#observers };
      return await this.#client.use((quorate) => call.run(quorate, context), IDLE_MS);
    } catch (error) {
      const failure = this.#toFailure(error, call.repeatAdvice);
      const cause: unknown = failure.body.code === "CLOSED" ? stoppingFailure() : signal?.reason;
      if (!(cause instanceof HttpFailure)) throw failure;
      throw new HttpFailure(cause.status, { ...cause.body, outcome: failure.body.outcome });
    } finally {
      stopListening?.();
      if (waiter !== null) this.#waiters.delete(waiter);
    }
  }

  #dismissRefusedWaiters(): void {
    for (const waiter of this.#waiters) {
      const failure = this.#findFailure(waiter.authorize);
      if (failure !== null) waiter.controller.abort(failure);
    }
  }

  #findFailure(check: () => unknown): HttpFailure | null {
    try {
      check();
      return null;
    } catch (error) {
      return this.#toFailure(error, "");
    }
  }

  #toFailure(error: unknown, repeatAdvice: string): HttpFailure {
    return error instanceof HttpFailure ? error : toFailure(this.#options.triage(error), repeatAdvice);
  }

  #fail(request: IncomingMessage, response: ServerResponse, { status, body }: HttpFailure): void {
    if (!canReply(response)) return;
    // Otherwise Node would go on reading a body that is too large or too slow.
    if (!request.complete) response.setHeader("connection", "close");
    if (status === 401) response.setHeader("www-authenticate", "Bearer");
    if (status === 429 || status === 503) response.setHeader("retry-after", "1");
    this.#reply(response, status, body);
  }

  #reply(response: ServerResponse, status: number, body: object): void {
    this.replies.set(status, (this.replies.get(status) ?? 0) + 1);
    send(response, { status, type: "application/json", body: `${JSON.stringify(body)}\n` });
  }
}

function canReply(response: ServerResponse): boolean {
  return response.req.socket.writable && !response.headersSent;
}

function classify({ operation, path }: Target, { waits }: LockCall): RequestKind {
  if (waits) return operation.method === "GET" ? "observer" : "waiter";
  return HOLDER_PATHS.has(path) ? "holder" : "other";
}

function stoppingFailure(): HttpFailure {
  return refusal(503, "CLOSED", "This node stops. Repeat the request at another node.");
}
