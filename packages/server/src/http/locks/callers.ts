/** Decides who may send a request for locks, by the same rules as for WebSockets. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";

import {
  type CertificateOwner,
  isNodeHost,
  isWelcomeOrigin,
  readCertificateOwner,
  toCountedAddress,
} from "@quorate/net/node";
import type { ClientAccess } from "../../security/client-access.ts";
import { readBearerToken } from "../../security/tokens.ts";
import { refusal } from "./failures.ts";

/** What stays the same for all requests on one connection. */
export interface Connection {
  /** As a person would write it. */
  readonly address: string;
  /** The address by which requests are counted. */
  readonly countedAddress: string;
  readonly owner: CertificateOwner | null;
  readonly closed: AbortSignal;
}

export interface CallerRules {
  /** Undefined if everybody may do everything. */
  readonly access: ClientAccess | undefined;
  /** The addresses of all nodes. */
  readonly endpoints: ReadonlyMap<number, string>;
  readonly origins: readonly string[];
}

const connections = new WeakMap<Socket, Connection>();

export function connectionOf(socket: Socket): Connection {
  const known = connections.get(socket);
  if (known !== undefined) return known;
  const controller = new AbortController();
  socket.once("close", () => controller.abort());
  const connection = {
    address: (socket.remoteAddress ?? "").replace(/^::ffff:(?=\d+\.)/u, ""),
    countedAddress: toCountedAddress(socket),
    owner: readCertificateOwner(socket),
    closed: controller.signal,
  };
  connections.set(socket, connection);
  return connection;
}

/** Refuses a foreign web page, and lets a welcome one read the reply (CORS). */
export function admitPage(
  { access, endpoints, origins }: CallerRules,
  { method, headers: { origin, host } }: IncomingMessage,
  response: ServerResponse,
): void {
  if (origin !== undefined) {
    if (!isWelcomeOrigin(origin, host, origins, endpoints.values()))
      throw refusal(403, "DENIED", `Pages of ${origin} may not use locks. Add this origin to the node's --origins.`);
    response.setHeader("access-control-allow-origin", origin);
    response.setHeader("access-control-expose-headers", "retry-after");
    response.setHeader("vary", "origin");
    return;
  }
  // After DNS rebinding, a page sends its GETs without an origin. It has no token, and its POSTs always have an origin.
  const isRead = method === "GET" || method === "HEAD";
  if (isRead && access === undefined && !isNodeHost(host, [...endpoints.values(), ...origins])) {
    const message = `${host} is not a name of this node. Use its address in --peers, or add http://${host} to its --origins.`;
    throw refusal(403, "DENIED", message);
  }
}

/** Throws unless the caller may use all `locks` now. Returns the name of its token; empty if it has none. */
export function authorize(
  { access }: CallerRules,
  { headers: { authorization } }: IncomingMessage,
  { owner }: Connection,
  locks: readonly string[],
): string {
  if (access === undefined) return "";
  const credential = readBearerToken(authorization);
  // A caller whose token got lost on the way must not get the wider rights of its certificate.
  const verdict = access.admitToLocks(credential, authorization === undefined ? owner : null, locks);
  if (verdict.kind === "admitted") return verdict.tokenName;
  if (verdict.kind === "forbidden")
    throw refusal(403, "DENIED", `The ${verdict.why}. Use a token whose --lock covers it.`);
  const why = credential === "" ? "A token or a certificate is needed here" : "This token is not known here";
  throw refusal(401, "DENIED", `${why}. Send the header "Authorization: Bearer TOKEN" with a token of this cluster.`);
}
