/**
 * Keeps a run away from the real network and from other processes: an attempt fails the run before it has an effect.
 *
 * The guards are on prototypes and on Node's native bindings, because a library may have stored the public functions
 * before the simulator was loaded. Three things stay allowed:
 * - Access to files, which `files/` sends to the overlay of the host, or to the real ones.
 * - Writes to standard output and standard error (`output.ts`).
 * - What module loaders and test runners do on behalf of a client, such as writing their caches.
 */
import { ChildProcess } from "node:child_process";
import dgram from "node:dgram";
import http2 from "node:http2";
import { Duplex } from "node:stream";
import { Worker } from "node:worker_threads";
import { findDistantCallSite } from "./call-site.ts";
import { outsideOfRun, refuse, reportEscape, USE_A_FAKE } from "./context.ts";
import { eventTargetPatches } from "./event-targets.ts";
import { listFilePatches } from "./files/patches.ts";
import { listOutputPatches } from "./output.ts";
import type { Patch } from "./patches.ts";
import { listDatabaseGuards } from "./real-databases.ts";
import { findBinding, realProcess } from "./real-process.ts";
import { listDnsPatches } from "./sockets/dns.ts";
import { listFetchPatches } from "./sockets/fetch.ts";
import { agentPatch } from "./sockets/http-agent.ts";
import { dateHeaderPatch } from "./sockets/http-server.ts";
import { refuseFeature, USES_NETWORK } from "./sockets/limits.ts";
import { listNetPatches } from "./sockets/net.ts";
import { listListenerPatches } from "./real-listeners.ts";
import { listSubscriptionPatches } from "./subscriptions.ts";
import { STARTS_PROCESS } from "./threads.ts";

let lastingGuards: readonly Patch[] | undefined;

export function listIoPatches(): readonly Patch[] {
  lastingGuards ??= [
    ...listNetworkGuards(),
    ...listProcessGuards(),
    ...listDatabaseGuards(),
    ...listSubscriptionPatches(),
    ...eventTargetPatches,
  ];
  return [
    // These come first, so that they keep the unguarded `write` of a socket.
    ...listOutputPatches(),
    ...listFilePatches(),
    ...listFetchPatches(),
    ...listListenerPatches(),
    ...lastingGuards,
  ];
}

/** Only in Node do the guards of sockets stand behind a wrapper of `fetch`. Elsewhere, each function counts as real. */
export function isRealFetch(fetch: object): boolean {
  if ("bun" in realProcess.versions || "deno" in realProcess.versions) return true;
  return Function.prototype.toString.call(fetch).includes("internal/deps/undici");
}

function listNetworkGuards(): Patch[] {
  const { session, stream } = findHttp2Prototypes();
  return [
    ...listNetPatches(dropWrite("writes to a real socket or pipe")),
    agentPatch,
    dateHeaderPatch,
    { target: dgram.Socket.prototype, names: ["bind", "connect", "send"], handle: () => refuseFeature("UDP") },
    { target: http2, names: ["connect"], handle: () => refuseFeature("HTTP/2") },
    { target: session, names: ["request", "ping"], handle: () => refuseFeature("HTTP/2") },
    { target: stream, names: ["write", "end"], handle: dropWrite(USES_NETWORK) },
    ...listDnsPatches(),
  ];
}

function listProcessGuards(): Patch[] {
  return [
    { target: ChildProcess.prototype, names: ["spawn"], handle: refuseIf(STARTS_PROCESS) },
    { target: findBinding("spawn_sync"), names: ["spawn"], handle: refuseIf(STARTS_PROCESS) },
    { target: Worker.prototype, names: ["postMessage"], handle: refuseIf("sends to a real thread") },
  ];
}

function refuseIf(what: string, applies: (values: readonly unknown[]) => boolean = () => true): Patch["handle"] {
  return ({ values, proceed }) => {
    if (!applies(values)) return proceed();
    return findDistantCallSite().isTooling ? outsideOfRun(proceed) : refuse(what, USE_A_FAKE);
  };
}

/** An exception would leave the stream corked, or in the middle of a write, for its users outside of the run. */
function dropWrite(what: string): Patch["handle"] {
  return ({ context, proceed }) => {
    if (findDistantCallSite().isTooling) return outsideOfRun(proceed);
    if (context.process === undefined) refuse(what, USE_A_FAKE);
    reportEscape(what, USE_A_FAKE);
    return true;
  };
}

/** Node does not export these classes. This session is over a stream in memory. */
export function findHttp2Prototypes(): Record<"session" | "stream", object> {
  const ignore = (): void => undefined;
  const session = http2.connect("http://localhost", {
    createConnection: () => new Duplex({ read: ignore, write: (_chunk, _encoding, done) => done() }),
  });
  const stream = session.on("error", ignore).request().on("error", ignore);
  session.destroy();
  return { session: Object.getPrototypeOf(session) as object, stream: Object.getPrototypeOf(stream) as object };
}
