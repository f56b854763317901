import { forwardAbort } from "@quorate/base";
import { logWaitsOut } from "../../logs/failures.ts";
import { watchedSpan } from "./key-names.ts";
import type { StoreKeys } from "./store-keys.ts";

const OUTAGE_PAUSE_MS = 100;

/** Calls `reread` at first, and whenever the manifest, an order or the origin may have changed, until the replica ends. */
export async function watchOrders(keys: StoreKeys, reread: () => Promise<void>): Promise<void> {
  const { keyspace, prefix, signal } = keys;
  while (!signal.aborted) {
    const round = new AbortController();
    const disconnect = forwardAbort([signal], round);
    try {
      const watch = keyspace.watch(watchedSpan(prefix), { signal: round.signal });
      await watch.started();
      await reread();
      for await (const { kind } of watch) if (kind !== "progress") await reread();
    } catch (error) {
      if (round.signal.aborted) return;
      if (!logWaitsOut(error)) throw error;
    } finally {
      disconnect();
      round.abort();
    }
    await keys.pause(OUTAGE_PAUSE_MS);
  }
}
