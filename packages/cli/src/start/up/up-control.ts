import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { isNodeOrigin } from "@quorate/net/node";
import type { UpCluster } from "./up-cluster.ts";
import { performAction } from "./up-standby.ts";

/** Options of {@link serveControl}. */
export interface ControlOptions {
  /**
   * The addresses of all replicas, as `ws://host:port`. Only the live pages at these addresses may
   * send requests.
   */
  readonly endpoints: readonly string[];
  readonly cluster: () => UpCluster;
}

/**
 * Starts the HTTP server behind the buttons of the live page that kill, freeze, cut off or restart
 * a replica. Returns the URL of this server, which listens on a free port of the loopback
 * interface. A GET request returns the states of all replicas, or at `URL/sites` the `LiveSites`. A
 * POST request to `URL/ACTION/TARGET` performs an action (see `performAction`).
 *
 * Two things keep other web sites out. The URL contains a secret, which the nodes send only to
 * clients that may do everything. And the `Origin` header must name the live page of a replica.
 */
export async function serveControl(options: ControlOptions): Promise<string> {
  const secret = randomBytes(16).toString("hex");
  const server = createServer((request, response) => void reply(options, `/${secret}`, request, response));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/${secret}`;
}

async function reply(
  options: ControlOptions,
  base: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { origin } = request.headers;
  const send = (status: number, body: unknown): void => {
    response.writeHead(status, { "content-type": "application/json", "cache-control": "no-store" });
    response.end(JSON.stringify(body));
  };
  const path = request.url ?? "";
  if (origin === undefined || !isNodeOrigin(origin, options.endpoints) || !path.startsWith(base)) {
    return send(403, { error: "only the live page of these replicas may do this" });
  }
  response.setHeader("access-control-allow-origin", origin);
  const cluster = options.cluster();
  const [, action = "", target = ""] = path.slice(base.length).split("/");
  if (request.method === "POST") {
    const error = await performAction(cluster, action, target);
    if (error !== "") return send(400, { error });
  }
  send(
    200,
    action === "sites" ? cluster.sites : Object.fromEntries(cluster.replicas.map(({ id, state }) => [id, state])),
  );
}
