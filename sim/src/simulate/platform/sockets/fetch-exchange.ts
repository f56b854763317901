/** One request of `fetch` and its reply, with the headers, time limits and errors of Node's own dispatcher (undici). */
import { once } from "node:events";
import http from "node:http";
import type net from "node:net";
import { type ParsedUrlQueryInput, stringify } from "node:querystring";
import { findProcess } from "../context.ts";
import { groupHeaders, type Handler } from "./fetch-handler.ts";

type Chunk = string | Uint8Array;

export interface Dispatch {
  readonly origin: string | URL;
  readonly path: string;
  readonly method: string;
  readonly headers?: Readonly<Record<string, string>> | string[] | null;
  readonly body?: Chunk | AsyncIterable<Chunk> | null;
  readonly upgrade?: string | null;
  /** These come from the package undici, which shares Node's dispatcher. A timeout of 0 means none. */
  readonly query?: ParsedUrlQueryInput;
  readonly headersTimeout?: number;
  readonly bodyTimeout?: number;
}

const LIMITS_MS = { Connect: 10_000, Headers: 300_000, Body: 300_000 };

export function targetOf({ hostname, port, protocol }: URL): { readonly host: string; readonly port: number } {
  return { host: hostname.replace(/^\[|\]$/gu, ""), port: Number(port || (protocol === "https:" ? 443 : 80)) };
}

export class Exchange {
  readonly #body: Dispatch["body"];
  readonly #handler: Handler;
  readonly #request: http.ClientRequest;
  readonly #tcp = findProcess()!.tcp!;
  readonly #limitsMs: typeof LIMITS_MS;
  #cancelLimit: (() => void) | undefined;
  #isOver = false;

  constructor(options: Dispatch, handler: Handler, agent: http.Agent) {
    const { origin, path, query, method, headers, body, upgrade } = options;
    const { headersTimeout = LIMITS_MS.Headers, bodyTimeout = LIMITS_MS.Body } = options;
    const url = new URL(origin);
    const connection = upgrade ? { connection: "upgrade", upgrade } : { connection: "keep-alive" };
    this.#limitsMs = { ...LIMITS_MS, Headers: headersTimeout, Body: bodyTimeout };
    this.#body = body;
    this.#handler = handler;
    this.#request = new http.ClientRequest({
      ...targetOf(url),
      path: query ? `${path}?${stringify(query)}` : path,
      method,
      agent,
      headers: { host: url.host, ...connection, ...(Array.isArray(headers) ? groupHeaders(headers) : headers) },
    });
    // Otherwise a DELETE would send a stream without framing.
    if (body) this.#request.useChunkedEncodingByDefault = true;
    if (upgrade) this.#request.on("upgrade", (reply, socket, head) => this.#upgrade(reply, socket, head));
  }

  start(): void {
    const request = this.#request;
    request.on("error", (error) => this.#fail(translate(error)));
    request.on("response", (reply) => this.#receive(reply));
    request.on("socket", (socket) => {
      this.#limit(socket.connecting ? "Connect" : "Headers");
      if (socket.connecting) socket.once("connect", () => this.#limit("Headers"));
    });
    this.#handler.onConnect((reason) => {
      // The garbage collector also aborts unread replies, from outside of any process.
      if (findProcess() !== undefined) this.#fail(reason ?? createError("AbortError", "ABORTED", "Request aborted"));
    });
    this.#send().catch((error: unknown) => this.#fail(error));
  }

  async #send(): Promise<void> {
    const body = this.#body;
    const request = this.#request;
    if (!body || typeof body === "string" || ArrayBuffer.isView(body)) return void request.end(body);
    for await (const chunk of body) {
      if (request.destroyed) return;
      if (!request.write(chunk)) await once(request, "drain");
    }
    request.end();
  }

  #receive(reply: http.IncomingMessage): void {
    const handler = this.#handler;
    const resume = (): void => {
      if (!reply.isPaused() || findProcess() === undefined) return;
      this.#limit("Body");
      reply.resume();
    };
    this.#limit("Body");
    reply.on("error", (error) => this.#fail(translate(error)));
    handler.onHeaders(reply.statusCode!, toBuffers(reply.rawHeaders), resume, reply.statusMessage!);
    reply.on("data", (chunk: Buffer) => {
      if (this.#isOver) return;
      if (handler.onData(chunk) !== false) return this.#limit("Body");
      this.#cancelLimit?.();
      reply.pause();
    });
    reply.on("end", () => this.#end(() => handler.onComplete(toBuffers(reply.rawTrailers))));
  }

  #upgrade(reply: http.IncomingMessage, socket: net.Socket, head: Buffer): void {
    socket.setTimeout(0);
    if (head.length > 0) socket.unshift(head);
    this.#end(() => this.#handler.onUpgrade(reply.statusCode!, toBuffers(reply.rawHeaders), socket));
  }

  #limit(phase: keyof typeof LIMITS_MS): void {
    this.#cancelLimit?.();
    if (this.#isOver || !this.#limitsMs[phase]) return;
    this.#cancelLimit = this.#tcp.after(this.#limitsMs[phase], () =>
      this.#fail(createError(`${phase}TimeoutError`, `${phase.toUpperCase()}_TIMEOUT`, `${phase} Timeout Error`)),
    );
  }

  #fail(error: unknown): void {
    this.#end(() => {
      this.#request.destroy();
      this.#handler.onError(error);
    });
  }

  #end(tell: () => void): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelLimit?.();
    tell();
  }
}

function toBuffers(texts: readonly string[]): Buffer[] {
  return texts.map((text) => Buffer.from(text, "latin1"));
}

function createError(name: string, code: string, message: string): Error {
  return Object.assign(new Error(message), { name, code: `UND_ERR_${code}` });
}

/** `node:http` reports an early FIN as a reset too, but without a system call. */
function translate(error: NodeJS.ErrnoException): Error {
  const isEarlyFin = error.code === "ECONNRESET" && error.syscall === undefined;
  return isEarlyFin ? createError("SocketError", "SOCKET", "other side closed") : error;
}
