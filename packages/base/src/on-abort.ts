import { IdMap } from "./id-map.ts";

/** The callbacks of one signal, by the number of their registration, and the listener that runs them. */
interface Registration {
  readonly callbacks: IdMap<() => void>;
  readonly listener: () => void;
}

/** The signals that have callbacks. */
const registrations = new WeakMap<AbortSignal, Registration>();
let lastNumber = 0;

/**
 * Calls `run` when `signal` aborts, or immediately if `signal` has already aborted.
 *
 * All callbacks of a signal share one event listener. Node warns of a leak when a signal has more
 * than ten listeners, and a program may pass one signal to thousands of calls. The listener is
 * removed with the last callback: Node keeps some signals in memory while they have a listener.
 *
 * @param run - must not throw: the callbacks that were registered after it would not be called.
 * @returns the function that unregisters `run`.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  if (signal.aborted) {
    run();
    return () => undefined;
  }
  const { callbacks, listener } = registrations.get(signal) ?? listenTo(signal);
  const number = ++lastNumber;
  callbacks.set(number, run);
  return () => {
    if (callbacks.delete(number) === undefined || callbacks.size > 0) return;
    signal.removeEventListener("abort", listener);
    registrations.delete(signal);
  };
}

/**
 * Aborts `controller` when the first of `signals` aborts, with the same reason.
 *
 * Use this instead of `AbortSignal.any()`, which cannot be disconnected: a combined signal with a listener
 * stays in memory as long as its sources, and the signal of a session may live for months.
 *
 * @returns the function that disconnects `controller` from `signals`. It must be called when the
 *   work that `controller` can stop has ended.
 */
export function forwardAbort(signals: readonly AbortSignal[], controller: AbortController): () => void {
  const disconnects = signals.map((signal) => onAbort(signal, () => controller.abort(signal.reason)));
  return () => {
    for (const disconnect of disconnects) disconnect();
  };
}

function listenTo(signal: AbortSignal): Registration {
  const callbacks = new IdMap<() => void>();
  const listener = (): void => {
    for (const [number] of callbacks.entries()) callbacks.delete(number)?.();
  };
  const registration = { callbacks, listener };
  registrations.set(signal, registration);
  signal.addEventListener("abort", listener, { once: true });
  return registration;
}
