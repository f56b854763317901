import { routerOf } from "@quorate/client";
import { decodeReport, RANGES_MACHINE, rangesQueries } from "@quorate/keyed";
import type { Run } from "../harness/run.ts";

/** Waits until no group has anything left of a transaction or a move. */
export async function awaitNoLeftovers({ world, cluster, callers }: Run): Promise<void> {
  const router = routerOf(callers[0]!.client.client);
  for (let group = 2; group <= cluster.groups.length; group++) {
    const hasNoLeftovers = async (): Promise<boolean> => {
      const { bytes } = await router.callerOf(group).read(RANGES_MACHINE, rangesQueries.encode({ kind: "status" }));
      const { intents, outcomes, claims, receipts, keptSlices } = decodeReport("status", bytes);
      if (intents + outcomes + claims + receipts + keptSlices === 0) return true;
      await world.sleep(200);
      return false;
    };
    await world.until(hasNoLeftovers, 10_000);
  }
}
