import { isLoopback } from "./loopback.ts";

/**
 * Returns whether a web page from `origin` may connect: either `origins` contains `origin`, or this
 * node served the page at `localhost` or at an IP address.
 *
 * @param host - the `Host` header of the request.
 */
export function isAllowedOrigin(origin: string, host: string | undefined, origins: readonly string[]): boolean {
  if (origins.includes(origin)) return true;
  if (host === undefined || !URL.canParse(origin)) return false;
  const page = new URL(origin);
  return page.host === host && isLocalOrNumeric(page.hostname);
}

/** Returns whether a web page from `origin` may act as a client, over a WebSocket or plain HTTP. */
export function isWelcomeOrigin(
  origin: string,
  host: string | undefined,
  origins: readonly string[],
  endpoints: Iterable<string>,
): boolean {
  return isAllowedOrigin(origin, host, origins) || isNodeOrigin(origin, endpoints);
}

/**
 * Returns whether a node of the cluster served the web page from `origin`. Such a page connects to
 * all nodes, so that it keeps working when the node that served it stops.
 *
 * An attacker may make a host name of their own resolve to a node (DNS rebinding). The result is
 * then false, because the origin of their page contains that host name, and `endpoints` does not.
 *
 * @param endpoints - the addresses of all nodes, as `ws://host:port`.
 */
export function isNodeOrigin(origin: string, endpoints: Iterable<string>): boolean {
  if (!URL.canParse(origin)) return false;
  const { protocol, hostname, port } = new URL(origin);
  for (const endpoint of endpoints) {
    if (!URL.canParse(endpoint)) continue;
    const nodeUrl = new URL(endpoint);
    const isSameHost = nodeUrl.hostname === hostname || (isLoopback(nodeUrl.hostname) && isLoopback(hostname));
    const isSameScheme = protocol === (nodeUrl.protocol === "wss:" ? "https:" : "http:");
    if (isSameHost && isSameScheme && nodeUrl.port === port) return true;
  }
  return false;
}

/**
 * Returns whether the `Host` header of an HTTP request is an IP address, `localhost`, or a host
 * name in `endpoints`. An attacker can make the host name of their own web site resolve to this
 * node (DNS rebinding). The header then has that name, and the result is false.
 */
export function isNodeHost(host: string | undefined, endpoints: Iterable<string>): boolean {
  if (host === undefined || !URL.canParse(`http://${host}`)) return false;
  const { hostname } = new URL(`http://${host}`);
  if (isLocalOrNumeric(hostname)) return true;
  for (const endpoint of endpoints) if (URL.canParse(endpoint) && new URL(endpoint).hostname === hostname) return true;
  return false;
}

/**
 * Returns whether a host is `localhost` or an IP address. No attacker can register these as a
 * domain.
 */
function isLocalOrNumeric(hostname: string): boolean {
  return hostname === "localhost" || /^[\d.]+$/.test(hostname) || hostname.startsWith("[");
}
