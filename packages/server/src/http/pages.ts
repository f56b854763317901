import type { IncomingMessage, ServerResponse } from "node:http";

import type { Permission } from "../security/permission.ts";

/** A request handler for `http.createServer`. */
export type HttpHandler = (request: IncomingMessage, response: ServerResponse) => void;

/** The response to an HTTP request. */
export interface HttpReply {
  readonly status: number;
  /** The value of the `Content-Type` header. */
  readonly type: string;
  readonly body: string | Uint8Array;
}

/** A page that a node serves over HTTP next to its WebSockets. */
export interface HttpPage {
  /**
   * The permissions that a client must have to read the page. If there are none, everybody who can
   * reach the port may read it, so it must reveal nothing about the data or the cluster.
   */
  readonly permissions: readonly Permission[];
  /** Responds to a GET or HEAD request. Requests with other methods never reach this function. */
  readonly reply: (request: IncomingMessage) => HttpReply | Promise<HttpReply>;
}

/** Options of {@link servePages}. */
export interface PagesOptions {
  /** The pages by URL path, such as `/livez`. */
  readonly pages: Readonly<Record<string, HttpPage>>;
  /**
   * Returns whether a `Host` header names this node: by an IP address, as `localhost`, or by a host
   * name that the operator configured. Requests with another `Host` header cannot read pages that
   * require permissions. This prevents DNS rebinding: a hostile web site can make its own host name
   * resolve to this node, but its requests then have that name in the `Host` header.
   */
  readonly isOwnHost: (host: string | undefined) => boolean;
  /** Returns whether the sender of a request may read a page that requires these permissions. */
  readonly mayRead: (permissions: readonly Permission[], request: IncomingMessage) => boolean;
  /** Handles requests for all other paths. By default, the node replies with 404. */
  readonly otherwise?: HttpHandler | undefined;
}

/** Returns a handler that serves pages by their path. */
export function servePages({ pages, isOwnHost, mayRead, otherwise = notFound }: PagesOptions): HttpHandler {
  return (request, response) => {
    const path = (request.url ?? "").split("?")[0]!;
    const page = Object.hasOwn(pages, path) ? pages[path]! : null;
    if (page === null) return otherwise(request, response);
    if (request.method !== "GET" && request.method !== "HEAD") {
      response.setHeader("allow", "GET, HEAD");
      return send(response, plainText(405, `${path} is read with GET`));
    }
    const { host } = request.headers;
    if (page.permissions.length > 0 && !isOwnHost(host)) {
      return send(
        response,
        plainText(403, `${host} is not a name of this node: use its address in --peers, or add this name to --origins`),
      );
    }
    if (page.permissions.length > 0 && !mayRead(page.permissions, request)) {
      response.setHeader("www-authenticate", "Bearer");
      return send(response, plainText(401, `${path} needs a token: send the header "Authorization: Bearer TOKEN"`));
    }
    void replyOf(page, request).then((reply) => send(response, reply));
  };
}

/** Returns a reply of one line of text. */
export function plainText(status: number, line: string): HttpReply {
  return { status, type: "text/plain; charset=utf-8", body: `${line}\n` };
}

async function replyOf(page: HttpPage, request: IncomingMessage): Promise<HttpReply> {
  try {
    return await page.reply(request);
  } catch (error) {
    return plainText(500, `this page could not be made: ${error instanceof Error ? error.message : String(error)}`);
  }
}

export function send(response: ServerResponse, { status, type, body }: HttpReply): void {
  response.writeHead(status, {
    "content-type": type,
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
  });
  response.end(body);
}

function notFound(_request: IncomingMessage, response: ServerResponse): void {
  send(response, plainText(404, "not found"));
}
