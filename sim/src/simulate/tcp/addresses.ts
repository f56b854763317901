/** The names and IP addresses of simulated machines. */

import type { TcpAddress } from "../platform/tcp-stack.ts";

export const LOOPBACK = "127.0.0.1";

/** Turns the name of a process into one that a URL can hold: `web 1` becomes `web-1`. */
export function hostNameOf(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9._-]+/gu, "-");
}

/** The range is reserved for benchmarks, so no address of a real service is taken for a simulated one. */
export function addressAt(index: number): string {
  return `198.18.${Math.floor(index / 250)}.${1 + (index % 250)}`;
}

export function keyOf({ address, port }: TcpAddress): string {
  return `${address}:${port}`;
}

export function isWildcard(address: string): boolean {
  return address === "::" || address === "0.0.0.0";
}

/** A connection to a wildcard address also stays on its machine. */
export function isLoopback(address: string): boolean {
  return address === "::1" || /^127(?:\.\d+){3}$/u.test(address) || isWildcard(address);
}

/** Whether a listener at `bound` gets the connections to `address`. */
export function covers(bound: string, address: string): boolean {
  return bound === address || bound === "::" || (bound === "0.0.0.0" && !address.includes(":"));
}
