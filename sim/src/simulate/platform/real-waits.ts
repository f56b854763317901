/**
 * Lets a simulated process wait for real computation, such as scrypt, gzip or a dynamic import.
 *
 * 1. When the work begins, a virtual timer is set for its result, and virtual time is held.
 * 2. When the work ends, its result is kept, and the hold is released.
 * 3. The timer delivers the result.
 *
 * So results arrive in the order in which the work began, however fast the threads are. A paused process gets them
 * late, and a dead one never.
 */
import { AsyncResource } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { MessagePort } from "node:worker_threads";
import { findCallSite, findDistantCallSite } from "./call-site.ts";
import {
  type Context,
  contexts,
  findContext,
  findProcess,
  outsideOfRun,
  reportEscape,
  USE_A_FAKE,
  type VirtualPlatform,
} from "./context.ts";
import { type Method, type Patch, type PatchedCall, shadow } from "./patches.ts";
import { keyPatches } from "./real-keys.ts";
import { realProcess, realTimers } from "./real-process.ts";

/** Computation takes some virtual time, or a loop that only computes would stop the clock. */
const COMPUTE_MS = 1;
/** Real time after which a hold fails the run. */
const HOLD_MS_MAX = 60_000;

interface Globals {
  readonly WebAssembly?: object;
  readonly __vitest_worker__?: { readonly resolvingModules?: Set<string> };
}

/** Stops virtual time until the returned function is called. The caller is a simulated process. */
export function holdTime(what: string): () => void {
  const { run, process } = findContext()!;
  if (process === undefined) {
    reportEscape(`waits in real time for ${what}`, USE_A_FAKE);
    return () => undefined;
  }
  const { time, fail } = process;
  const line = findCallSite().line || "an unknown line";
  return outsideOfRun(() => {
    const { promise, resolve } = Promise.withResolvers<void>();
    time.hold(promise);
    const release = (): void => {
      realTimers.clearTimeout(limit);
      run.cleanups.delete(release);
      resolve();
    };
    const limit = realTimers.setTimeout(() => {
      fail(`a client has waited ${HOLD_MS_MAX / 1000} real seconds for ${what} at ${line}. ${USE_A_FAKE}`);
      release();
    }, HOLD_MS_MAX);
    run.cleanups.add(release);
    return release;
  });
}

/** Holds virtual time for a whole turn of the event loop, and then for as long as `isBusy`. */
export function holdForTurn(what: string, isBusy: () => boolean = () => false): void {
  const { run } = findContext()!;
  const release = holdTime(what);
  const check = (): void => (isBusy() && !run.isOver ? void realTimers.setTimeout(check, 1) : release());
  outsideOfRun(() => realTimers.setImmediate(() => realTimers.setImmediate(check)));
}

/** Runs `deliver` after the virtual duration of a computation, in the present async context. */
function deliverLater({ clock }: VirtualPlatform, deliver: () => void): void {
  clock.after(COMPUTE_MS, AsyncResource.bind(deliver));
}

/** Takes over a job of node:crypto. Node sets `ondone` only on a job that runs in the thread pool. */
export function adoptCryptoJob(job: object, process: VirtualPlatform): void {
  Object.defineProperty(job, "ondone", {
    configurable: true,
    set(done: Method) {
      const release = holdTime("node:crypto");
      let results: unknown[] = [];
      deliverLater(process, () => void done.apply(job, results));
      shadow(job, "ondone", (...given: unknown[]) => {
        results = given;
        release();
      });
    },
  });
}

/** Lets a handle of node:zlib work synchronously. Its stream gets the usual callback after each piece. */
export function adoptZlibHandle(handle: Record<"init" | "writeSync", Method>, owner: VirtualPlatform): void {
  const { init } = handle;
  let done: Method;
  shadow(handle, "init", (...values: unknown[]) => {
    done = values.find((value) => typeof value === "function") as Method;
    return init.apply(handle, values);
  });
  shadow(handle, "write", (...values: unknown[]) => {
    handle.writeSync(...values);
    deliverLater(findProcess() ?? owner, () => void done.call(handle));
  });
}

export function listWaitPatches(): readonly Patch[] {
  const subtle = Object.getPrototypeOf(crypto.subtle) as object;
  const subtleMethods = Object.getOwnPropertyNames(subtle).filter((name) => name !== "constructor");
  const { WebAssembly, __vitest_worker__: vitest } = globalThis as Globals;
  return [
    { target: subtle, names: subtleMethods, handle: awaitComputation },
    { target: WebAssembly, names: ["compile", "compileStreaming"], handle: awaitComputation },
    { target: WebAssembly, names: ["instantiate", "instantiateStreaming"], handle: awaitComputation },
    { target: MessagePort.prototype, names: ["postMessage"], handle: postMessage },
    { target: Atomics, names: ["waitAsync"], handle: waitForNotification },
    { target: vitest?.resolvingModules, names: ["add"], handle: awaitVitest },
    // These come last, so that they see a call before it leaves the run.
    ...keyPatches,
  ];
}

function awaitComputation({ context: { process }, proceed }: PatchedCall): unknown {
  if (process === undefined) return proceed();
  const work = outsideOfRun(proceed) as Promise<unknown>;
  const release = holdTime("a computation");
  work.then(release, release);
  return new Promise((resolve) => deliverLater(process, () => resolve(work)));
}

function postMessage({ context, proceed }: PatchedCall): unknown {
  if (context.process !== undefined && !findDistantCallSite().isTooling) holdForTurn("a message");
  return proceed();
}

/** V8's own time limit is real. The abandoned waiter stays, so a later `Atomics.notify` may count it. */
function waitForNotification({ context: { process }, values, proceed }: PatchedCall): unknown {
  const ms = Number(values[3]);
  if (process === undefined || !(ms > 0 && ms < Infinity) || findDistantCallSite().isTooling) return proceed();
  const wait = proceed(values.slice(0, 3)) as { readonly async: boolean; readonly value: Promise<string> };
  if (!wait.async) return wait;
  const { promise, resolve } = Promise.withResolvers<string>();
  const cancel = process.clock.after(ms, () => resolve("timed-out"));
  void wait.value.then(resolve).then(cancel);
  return { async: true, value: promise };
}

/** Vitest has its own `import()`, which asks another process for each module. */
function awaitVitest({ context, self, proceed }: PatchedCall): unknown {
  if (context.process !== undefined) holdForTurn("an import", () => (self as Set<string>).size > 0);
  return proceed();
}

/**
 * Holds virtual time during each `import()` of a process. Returns the function that ends this.
 *
 * A module with a top-level `await` may need virtual time. So its first timer or call releases the hold too: all files
 * are loaded by then. Other loaders do not report imports, so {@link awaitLoader} follows their reads.
 */
export function holdDuringImports(): () => void {
  const { start, asyncEnd } = tracingChannel<object, Context | undefined>("module.import");
  const releases = new WeakMap<object, () => void>();
  const end = (message: unknown): void => releases.get(message as object)?.();
  start.bindStore(contexts, (message) => {
    const context = findContext();
    if (context?.process === undefined) return contexts.getStore();
    const release = holdTime("an import");
    releases.set(message, release);
    const releaseImport = (): void => {
      release();
      context.releaseImport?.();
    };
    return { ...context, releaseImport };
  });
  asyncEnd.subscribe(end);
  return () => {
    start.unbindStore(contexts);
    asyncEnd.unsubscribe(end);
  };
}

/** Holds virtual time until the module loader has no request to the file system left. */
export function awaitLoader(): void {
  holdForTurn("an import", () =>
    realProcess.getActiveResourcesInfo().some((name) => /^(?:FSReqPromise|CloseReq)/u.test(name)),
  );
}
