/**
 * Decides about each async resource that Node creates for a simulated process. This catches what the traps cannot: the
 * functions that a library has stored before the simulator was loaded, and those that Node calls internally.
 */
import { type AsyncHook, AsyncResource, asyncWrapProviders, createHook } from "node:async_hooks";
import type { MessagePort } from "node:worker_threads";
import { findDistantCallSite, isCalledFrom } from "./call-site.ts";
import {
  atEndOfLife,
  findContext,
  noteTick,
  reportEscape,
  type RunScope,
  USE_A_FAKE,
  type VirtualPlatform,
} from "./context.ts";
import { type Method, shadow } from "./patches.ts";
import { adoptFileResource } from "./files/patches.ts";
import { Reference } from "./event-loop.ts";
import { followAddon } from "./leftovers.ts";
import { realTimers } from "./real-process.ts";
import { adoptCryptoJob, adoptZlibHandle, holdForTurn } from "./real-waits.ts";
import { DELAY_MS_MAX, TURN_MS } from "./virtual-timers.ts";
import { ADVICE, USES_NETWORK } from "./sockets/limits.ts";

/** The fields of Node's timers. It sets them before it reports the timer, and queues the timer afterwards. */
interface RealTimeout extends NodeJS.Timeout {
  _idleTimeout: number;
  readonly _repeat: number | null;
  readonly _timerArgs: unknown[] | undefined;
}

interface RealImmediate {
  _onImmediate: Method;
}

const CRYPTO_JOB = /^(?!HTTP)[A-Z\d]+REQUEST$/u;
const FILE = /^(?:FSREQ|FSEVENT|STATWATCHER|DIRHANDLE)/u;
const NETWORK = /^(?:TCP|GETADDRINFO|QUERYWRAP|PIPECONNECT)/u;

export const resourceHook: AsyncHook = createHook({
  init(id, type, _triggerId, resource) {
    if (type === "PROMISE" || resource instanceof AsyncResource) return;
    const { process, run } = findContext() ?? {};
    if (process !== undefined) adopt(id, type, resource, process, run!);
  },
});

function adopt(id: number, type: string, resource: object, process: VirtualPlatform, run: RunScope): void {
  if (type === "TickObject") return noteTick(resource, run);
  if (CRYPTO_JOB.test(type)) return adoptCryptoJob(resource, process);
  if (type === "ZLIB") return adoptZlibHandle(resource as Parameters<typeof adoptZlibHandle>[0], process);
  if (type.startsWith("UDP")) return void reportEscape(USES_NETWORK, ADVICE.UDP);
  if (NETWORK.test(type)) return void reportEscape(USES_NETWORK, USE_A_FAKE);
  if (FILE.test(type)) return adoptFileResource(type, resource);
  const isKnownToNode = type in asyncWrapProviders;
  if (isKnownToNode && type !== "MESSAGEPORT") return;
  if (findDistantCallSite().isTooling) return;
  if (type === "Timeout") adoptTimeout(resource as RealTimeout, process, run);
  else if (type === "Immediate") adoptImmediate(resource as RealImmediate, process);
  else if (type === "MESSAGEPORT") adoptPort(resource as MessagePort, run);
  else {
    followAddon(id);
    reportEscape(`waits for a native addon (${type})`, "Call its synchronous form, or use a fake in memory");
  }
}

function adoptPort(port: MessagePort, run: RunScope): void {
  // A `BroadcastChannel` would go on to hear the other processes, and those of later runs.
  if (isCalledFrom("node:internal/worker/io")) atEndOfLife(findContext()!, () => port.close());
  // A killed process closes no other port, and an open one would keep the test alive.
  else run.cleanups.add(() => port.unref());
}

/** The real timer never fires. It remains as the handle that its owner can clear. */
function adoptTimeout(timer: RealTimeout, { loop }: VirtualPlatform, run: RunScope): void {
  const ms = timer._idleTimeout;
  const fire = AsyncResource.bind(() => {
    const callback = Reflect.get(timer, "_onTimeout") as Method | null | undefined;
    if (typeof callback !== "function") return;
    if (timer._repeat !== null) timer.refresh();
    callback.apply(timer, timer._timerArgs ?? []);
  });
  const reference = new Reference(loop);
  if (!timer.hasRef()) reference.unref();
  for (const name of ["ref", "unref"] as const) {
    const change = timer[name].bind(timer);
    shadow(timer, name, () => {
      reference[name]();
      return change();
    });
  }
  let cancel = loop.after(ms, fire, reference);
  timer._idleTimeout = DELAY_MS_MAX;
  shadow(timer, "refresh", () => {
    cancel();
    cancel = loop.after(ms, fire, reference);
    return timer;
  });
  run.cleanups.add(() => realTimers.clearTimeout(timer));
}

/** The real immediate fires while time is held, unless it is cleared, and then starts a virtual one. */
function adoptImmediate(immediate: RealImmediate, { clock }: VirtualPlatform): void {
  const callback = AsyncResource.bind(immediate._onImmediate);
  immediate._onImmediate = (...values) => clock.after(TURN_MS, () => void callback.apply(immediate, values));
  holdForTurn("setImmediate");
}
