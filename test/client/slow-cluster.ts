import { ServedCluster } from "./served-cluster.ts";

/** By default, the cluster applies about 100 commands a second. */
export function startSlowCluster(options = { syncMs: 38, limits: { batchCommandsMax: 4, batchesUndecidedMax: 1 } }) {
  const world = new ServedCluster(options);
  world.startAll();
  world.cluster.awaitLeader();
  const { time } = world.cluster;
  /** Returns an object that gets the end and the result of the call. */
  const track = (call) => {
    const result = { startMs: time.nowMs, endMs: Infinity, state: "pending" };
    const end = (state) => Object.assign(result, { endMs: time.nowMs, state });
    call.then(
      () => end("done"),
      ({ code, outcome }) => end(`${code} ${outcome}`),
    );
    return result;
  };
  /** Makes calls in an open loop. */
  const offer = async (perSecond, ms, call) => {
    const results = [];
    for (const startMs = time.nowMs; time.nowMs < startMs + ms; await world.run(20))
      while (results.length < ((time.nowMs - startMs) * perSecond) / 1_000) results.push(track(call()));
    return results;
  };
  const awaitAll = (results) => world.run(70_000, () => results.every(({ state }) => state !== "pending"));
  return { world, time, track, offer, awaitAll };
}

export const statesOf = (results) => [...new Set(results.map(({ state }) => state))].sort((a, b) => a.localeCompare(b));
export const slowestOf = (results) => Math.max(...results.map(({ startMs, endMs }) => endMs - startMs));
export const countDone = (results) => results.filter(({ state }) => state === "done").length;
