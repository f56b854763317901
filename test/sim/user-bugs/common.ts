import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "quorate";

export const newId = () => crypto.randomUUID();
export const pick = (items) => items[Math.floor(Math.random() * items.length)];
export const hasDuplicates = (items) => new Set(items).size < items.length;
export const readNumber = async (keys, key) => Number((await keys.get(key))?.text ?? 0);

/** One network hop to or from an outside service. */
export const latency = () => sleep(2 + Math.random() * 10);

export function ignoreQuorateError(error) {
  if (!(error instanceof QuorateError)) throw error;
}

/** Runs `step` until the load ends. A QuorateError abandons only that step. */
export async function repeat(isLoaded, step, meanPauseMs = 50) {
  while (isLoaded()) {
    await step().catch(ignoreQuorateError);
    await sleep(meanPauseMs * (0.5 + Math.random()));
  }
}

/** Returns a signal that aborts once `condition` is false. */
export function signalWhile(condition) {
  const stop = new AbortController();
  const poll = () => (condition() ? setTimeout(poll, 50) : stop.abort());
  poll();
  return stop.signal;
}
