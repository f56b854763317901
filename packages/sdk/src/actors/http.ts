/** Actors over HTTP: a POST with a request in CBOR gets the status 200 and a reply in CBOR. */
import { REQUEST_BYTES_MAX, type Send } from "@quorate/actor";
import { argument, concatenate, QuorateError, reasonOf } from "@quorate/base";
import { isLoopbackHost } from "../endpoint.ts";

const CONTENT_TYPE = "application/cbor";
/** After these errors, no connection existed. */
const NOT_CONNECTED: ReadonlySet<unknown> = new Set([
  "EAI_AGAIN",
  "ECONNREFUSED",
  "ENOTFOUND",
  "UND_ERR_CONNECT_TIMEOUT",
]);

/** The parts of Node's `IncomingMessage` that a worker uses. */
export interface HttpRequest extends AsyncIterable<Uint8Array> {
  readonly method?: string | undefined;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** Set by middleware that has read the body. */
  readonly body?: unknown;
  readonly socket?: { readonly remoteAddress?: string | undefined; readonly encrypted?: boolean };
}

/** The parts of Node's `ServerResponse` that a worker uses. */
export interface HttpResponse {
  writeHead(status: number, headers: Record<string, string | number>): unknown;
  end(body: Uint8Array): unknown;
}

export const URL_RULE: argument.ArgumentRule = (value) => {
  const url = argument.text(1, 512)(value) === "" && URL.canParse(value as string) ? new URL(value as string) : null;
  const isValid = url !== null && /^https?:$/.test(url.protocol) && url.username + url.password === "";
  return isValid ? "" : "an http:// or https:// URL of at most 512 characters, without a user name";
};

const USE_TLS =
  "Serve the worker with node:https, or behind a proxy with TLS on the same machine, and give it an https:// URL";

/** Over plain HTTP, others on the network could read the messages, and call actors with the passes in them. */
export function refuseClearText(url: string): void {
  const { protocol, hostname } = new URL(url);
  if (protocol === "https:" || isLoopbackHost(hostname.replace(/^\[|\]$/g, ""))) return;
  const message = `serveActors: ${hostname} can be reached from other machines, and without TLS everybody there could read and forge calls. ${USE_TLS}.`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** A server may listen on more addresses than its URL names. */
function isClearText({ socket = {} }: HttpRequest): boolean {
  // A Unix socket has no address.
  if (socket.encrypted === true || socket.remoteAddress === undefined) return false;
  return !isLoopbackHost(socket.remoteAddress.replace(/^::ffff:/i, ""));
}

/** Answers one HTTP request. Rejects only if the response cannot be written. */
export async function answerHttp(
  request: HttpRequest,
  response: HttpResponse,
  receive: (request: Uint8Array) => Promise<Uint8Array>,
): Promise<void> {
  const answer = (status: number, type: string, body: Uint8Array): void => {
    const headers = { "content-type": type, "content-length": body.length, "x-content-type-options": "nosniff" };
    response.writeHead(status, status === 405 ? { ...headers, allow: "POST" } : headers);
    response.end(body);
  };
  const refuse = (status: number, why: string): void =>
    answer(status, "text/plain; charset=utf-8", new TextEncoder().encode(`${why}\n`));
  if (isClearText(request)) return refuse(403, `This worker takes no plain HTTP from other machines. ${USE_TLS}.`);
  if (request.method !== "POST") return refuse(405, "This is a worker for Quorate's actors. It takes only POST.");
  // A page of another origin cannot send this type without asking first.
  if (String(request.headers["content-type"]).split(";")[0]!.trim().toLowerCase() !== CONTENT_TYPE)
    return refuse(415, `The content type must be ${CONTENT_TYPE}.`);
  let reply: Uint8Array;
  try {
    reply = await receive(request.body instanceof Uint8Array ? request.body : await readBody(request));
  } catch (error) {
    return refuse(error instanceof QuorateError && error.code === "TOO_LARGE" ? 413 : 400, reasonOf(error));
  }
  answer(200, CONTENT_TYPE, reply);
}

/** Keeps only enough of a large body to refuse it. Leaving the loop would close the socket before the response. */
async function readBody(request: HttpRequest): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of request) {
    if (length > REQUEST_BYTES_MAX) continue;
    chunks.push(chunk);
    length += chunk.length;
  }
  return concatenate(chunks);
}

export function sendByFetch(headers: Readonly<Record<string, string>>): Send {
  return async (url, body, signal) => {
    if (URL_RULE(url) !== "")
      throw new QuorateError("NO_WORKER", "that is no HTTP address", { outcome: "not-applied" });
    let response: Response;
    try {
      // A redirect could lead the message and the headers to a server that is not announced.
      const options = { method: "POST", body: body as Uint8Array<ArrayBuffer>, signal, redirect: "manual" } as const;
      response = await fetch(url, { ...options, headers: { ...headers, "content-type": CONTENT_TYPE } });
    } catch (error) {
      const { cause = error } = error as { readonly cause?: unknown };
      const outcome = NOT_CONNECTED.has((cause as { readonly code?: unknown }).code) ? "not-applied" : "unknown";
      throw new QuorateError("NO_WORKER", reasonOf(cause), { outcome, cause: error });
    }
    if (response.status === 200) return new Uint8Array(await response.arrayBuffer());
    throw statusError(response.status, (await response.text()).slice(0, 200).trim());
  };
}

function statusError(status: number, text: string): QuorateError {
  const message = `HTTP status ${status}${text === "" ? "" : `: ${text}`}`;
  if (status === 401 || status === 403) return new QuorateError("DENIED", message, { outcome: "not-applied" });
  if (status === 413) return new QuorateError("TOO_LARGE", message, { outcome: "not-applied" });
  if (status === 400 || status === 415) return new QuorateError("BAD_COMMAND", message, { outcome: "not-applied" });
  // A proxy may have passed the request on before it gave up.
  return new QuorateError("NO_WORKER", message, {
    outcome: status === 404 || status === 429 ? "not-applied" : "unknown",
  });
}
