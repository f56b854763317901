/** Lets `lookup` of `node:dns` find the simulated processes. No query of a run reaches a real resolver. */
import dns from "node:dns";
import { promisify } from "node:util";
import { findContext, findLeftover, refuse, USE_A_FAKE } from "../context.ts";
import { halt } from "../death.ts";
import { type Method, type Patch, type PatchedCall, shadow } from "../patches.ts";
import { findBinding } from "../real-process.ts";
import { TURN_MS } from "../virtual-timers.ts";
import { Handle, type Request } from "./internals.ts";
import { checkTarget, requireStack, USES_NETWORK } from "./limits.ts";

/** `node:dns/promises` has stored the native function, so the patch of the binding misses it. */
export const promisedLookupPatch: Patch = {
  target: dns.promises,
  names: ["lookup"],
  handle: ({ values }) => (promisify(dns.lookup) as Method)(...values),
};

export function listDnsPatches(): Patch[] {
  const handle = (): never => refuse(USES_NETWORK, USE_A_FAKE);
  const binding = findBinding("cares_wrap");
  const resolver = findPrototype("ChannelWrap");
  const queries = Object.getOwnPropertyNames(resolver ?? {}).filter((name) => name.startsWith("query"));
  return [
    { target: binding, names: ["getaddrinfo"], handle: lookUp },
    { target: binding, names: ["getnameinfo"], handle },
    { target: dns.promises, names: ["lookupService"], handle },
    { target: resolver, names: queries, handle },
    { target: resolver, names: ["getHostByAddr"], handle: reverse },
  ];
}

/** Stops the functions of `node:dns/promises` that a library has stored. They set `resolve` on a request before they send it. */
export function guardStoredLookups(): void {
  for (const prototype of ["GetAddrInfoReqWrap", "GetNameInfoReqWrap"].map(findPrototype)) {
    if (prototype === undefined) continue;
    // Under Jest, each test file has its own copy of the simulator.
    const earlier = Object.getOwnPropertyDescriptor(prototype, "resolve");
    Object.defineProperty(prototype, "resolve", {
      configurable: true,
      set(this: object, resolve: unknown) {
        if (findLeftover() !== undefined) halt();
        if (findContext() !== undefined)
          refuse(USES_NETWORK, "Only lookup is simulated, and only if quorate/sim is imported before its callers");
        earlier?.set?.call(this, resolve);
        shadow(this, "resolve", resolve);
      },
    });
  }
}

function findPrototype(name: string): object | undefined {
  return (findBinding("cares_wrap")?.[name] as Method | undefined)?.prototype as object | undefined;
}

/** Servers ask for the name of each peer. As in most private networks, the addresses have no PTR records. */
function reverse({ context, values }: PatchedCall): number {
  const [request, address] = values as [Request, string];
  if (requireStack(context).resolve(address.replace(/^::ffff:/u, "")) === undefined) checkTarget(context, address, 0);
  new Handle().callBackLater(() => request.oncomplete("ENOTFOUND"), TURN_MS);
  return 0;
}

function lookUp({ context, values }: PatchedCall): number {
  const [request, host] = values as [Request, string];
  const address = requireStack(context).resolve(host);
  if (address === undefined) checkTarget(context, host, 0);
  new Handle().callBackLater(() => request.oncomplete(0, [address]), TURN_MS);
  return 0;
}
