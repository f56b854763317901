import { hideCredentials, QuorateError } from "@quorate/base";
import type { ConnectOptions } from "./connect-options.ts";

const ADDRESS_PATTERN =
  /^(?:(?<scheme>wss?):\/\/)?(?:\[(?<six>[0-9a-f:.%]+)\]|(?<name>[^\s:/@?#[\],]+))(?::(?<port>\d{1,5}))?(?<path>\/[^\s?#,]*)?$/i;

/** A host and a port, of a listening socket or of a node to connect to. */
export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/**
 * Parses an address of the form `host:port`, `ws://host:port` or `[::1]:port`. With a scheme, the
 * port may be missing. A path, as a reverse proxy may need it, is allowed.
 *
 * @throws QuorateError `BAD_OPTION` for any other form, and for a port above 65535.
 */
export function parseHostAndPort(address: string): HostAndPort {
  const { host, port } = parseAddress(address);
  return { host, port };
}

/**
 * Returns the WebSocket URL of an address. Throws for the same addresses as
 * {@link parseHostAndPort}, and also for port 0.
 *
 * @param defaultScheme - the scheme of the URL if the address has none.
 */
export function endpointOf(address: string, defaultScheme: "ws" | "wss" = "ws"): string {
  const { scheme = defaultScheme, host, port, path } = parseAddress(address);
  if (port === 0) throw addressError(address, "nobody can be reached at port 0");
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}${path}`;
}

/**
 * Returns the WebSocket URL at which a client reaches an address. If the address has no scheme, the
 * client uses TLS (`wss:`) in two cases: it has certificates, or it has a token and the address is
 * on another machine. Without TLS, others on the network could read the token.
 */
export function clientEndpointOf(address: string, { tls, token }: Pick<ConnectOptions, "tls" | "token">): string {
  const needsTls = tls !== undefined || (token !== undefined && !isLoopback(address));
  return endpointOf(address, needsTls ? "wss" : "ws");
}

/**
 * Returns the URL of one node, for a client that has connected with `options`. An address without a scheme takes that of
 * the same address in `options.endpoints`. Any other one uses TLS if one of these does, or if `connect` would use it.
 */
export function nodeEndpointOf(address: string, options: ConnectOptions): string {
  if (address.includes("://")) return address;
  const configured = options.endpoints.map((each) => clientEndpointOf(each, options));
  const withTls = endpointOf(address, "wss");
  const same = [withTls, endpointOf(address)].find((url) => configured.includes(url));
  if (same !== undefined) return same;
  return configured.some((url) => url.startsWith("wss:")) ? withTls : clientEndpointOf(address, options);
}

/** Returns whether an address can be reached only from this machine. */
export function isLoopback(address: string): boolean {
  return isLoopbackHost(parseAddress(address).host);
}

/** @param host - a name or an IP address, without brackets. */
export function isLoopbackHost(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

/**
 * Returns whether an address stands for all addresses of a machine, as `0.0.0.0` and `::` do. A node
 * can listen on such an address, but others cannot connect to it.
 */
export function isWildcard(address: string): boolean {
  return /^[0.:]+$/.test(parseAddress(address).host);
}

function parseAddress(address: unknown): HostAndPort & { readonly scheme: string | undefined; readonly path: string } {
  if (typeof address !== "string") throw addressError(address, "it is not a string");
  if (/^\s*https?:\//i.test(address)) throw addressError(address, "nodes speak WebSocket: write ws:// or leave it out");
  const parts = ADDRESS_PATTERN.exec(address.trim())?.groups;
  const scheme = parts?.["scheme"]?.toLowerCase();
  if (parts === undefined || (scheme ?? parts["port"]) === undefined)
    throw addressError(address, "it is not host:port");
  const port = Number(parts["port"] ?? (scheme === "wss" ? 443 : 80));
  if (port > 65_535) throw addressError(address, "the highest port is 65535");
  return { scheme, host: (parts["six"] ?? parts["name"])!, port, path: (parts["path"] ?? "").replace(/\/+$/, "") };
}

function addressError(address: unknown, why: string): QuorateError {
  const shownAddress =
    typeof address === "string" ? JSON.stringify(hideCredentials(address).slice(0, 100)) : `a ${typeof address}`;
  const message = `${shownAddress} is not the address of a node: ${why}. Give host:port, as in 127.0.0.1:7401`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}
