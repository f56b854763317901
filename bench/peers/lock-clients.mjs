// Takes locks as a Node program does without Quorate. The libraries are those of clients/package.json.
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const load = createRequire(new URL("clients/package.json", import.meta.url));
/** Neither library queues for a lock, so a caller tries again after about this long. */
const RETRY_MS = 20;
const LEASE_MS = 10_000;
const doNothing = async () => {};

/** @typedef {(name: string) => Promise<unknown>} TakeLock Acquires a lock, and releases it. */

/** @param {readonly string[]} endpoints @returns {TakeLock} */
export function connectRedlock(endpoints) {
  const [{ Redis }, { default: Redlock, ExecutionError }] = [load("ioredis"), load("redlock")];
  const servers = endpoints.map((endpoint) => new Redis(`redis://${endpoint}`));
  // The library's own retries keep a minority of the servers locked, so a split vote would last for the whole lease.
  const redlock = new Redlock(servers, { retryCount: 0 });
  return retrying((name) => redlock.using([name], LEASE_MS, doNothing), ExecutionError);
}

/** @param {readonly string[]} endpoints @returns {TakeLock} */
export function connectEtcd(endpoints) {
  const { Etcd3, EtcdLockFailedError } = load("etcd3");
  const client = new Etcd3({ hosts: endpoints.map((endpoint) => `http://${endpoint}`) });
  return retrying((name) => client.lock(name).do(doNothing), EtcdLockFailedError);
}

/** @param {TakeLock} attempt @param {new () => Error} BusyError @returns {TakeLock} */
function retrying(attempt, BusyError) {
  return async (name) => {
    for (;;) {
      try {
        return await attempt(name);
      } catch (error) {
        if (!(error instanceof BusyError)) throw error;
      }
      await sleep(RETRY_MS * (0.5 + Math.random()));
    }
  };
}
