/** What simulated sockets cannot do, and what to do instead. Each limit fails the run before a real byte is sent. */
import { type Context, refuse, USE_A_FAKE } from "../context.ts";
import type { TcpStack } from "../tcp-stack.ts";
import { hasKnownInternals } from "./internals.ts";

export const USES_NETWORK = "uses the real network";

export const ADVICE = {
  TLS: "A TLSSocket of your own is not simulated: use connect or createServer of node:tls, and import quorate/sim before their callers",
  "HTTP/2": "HTTP/2 is not simulated: use HTTP/1.1 in tests, or a fake in memory",
  UDP: "UDP is not simulated: use net.send of the process's tools, which also loses and reorders messages, or a fake in memory",
  path: "Unix sockets and file descriptors are not simulated: use a TCP port",
  runtime: "Simulated sockets need Node 26, outside of a cluster worker and without --permission: run this test there",
};

export function refuseFeature(feature: keyof typeof ADVICE): never {
  refuse(USES_NETWORK, ADVICE[feature]);
}

/** Fails the run if the caller can have no sockets. */
export function requireStack({ process }: Context, what: string = USES_NETWORK): TcpStack {
  if (process === undefined) refuse(what, USE_A_FAKE);
  if (!hasKnownInternals()) refuse(what, ADVICE.runtime);
  return process.tcp;
}

/** Returns null if the target is within the simulation. */
export function adviseOnTarget(tcp: TcpStack, host: string, port: number): string | null {
  const address = tcp.resolve(host);
  // Such a port is meant for a real server, such as a database. A quiet ECONNREFUSED could let the test pass for nothing.
  const isForeignPort = address !== undefined && tcp.isLoopback(address) && !tcp.ownPorts.has(port);
  if (address !== undefined && !isForeignPort) return null;
  const reason = isForeignPort
    ? `${host} is the caller itself, which has never listened at port ${port}. If it only checks that the port is free, let the entry be a file that calls createServer().listen(${port}).close() of node:net, and then imports the server with await import()`
    : `No process is named "${host}"`;
  const names = tcp.hostNames.length === 0 ? "" : ` (${tcp.hostNames.join(", ")})`;
  return `${USE_A_FAKE}, or connect to one of the option processes by its name${names}. ${reason}`;
}

/** Fails the run if the target is outside of the simulation. */
export function checkTarget(context: Context, host: string, port: number, what: string = USES_NETWORK): void {
  const advice = adviseOnTarget(requireStack(context, what), host, port);
  if (advice !== null) refuse(what, advice);
}
