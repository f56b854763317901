import { QuorateError } from "@quorate/base";
import { kv } from "@quorate/kv";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/** Number of puts that run at the same time. */
const PARALLEL_PUTS = 8;
/** Size of the value of each put. */
const VALUE_BYTES = 1500;

/** Puts large values until `isEnough` returns true, and then closes the client. */
export async function writeLargeValues(
  world: ModelCluster,
  client: SimulatedClient,
  isEnough: () => boolean,
): Promise<void> {
  const store = kv(client.caller);
  for (let count = 0; !isEnough(); count++) {
    const value = `${count} `.padEnd(VALUE_BYTES, "#");
    const puts = Array.from({ length: PARALLEL_PUTS }, (_, index) => store.put(`large-${index}`, value));
    for (const put of await Promise.allSettled(puts)) {
      if (put.status === "fulfilled") continue;
      if (put.reason instanceof QuorateError) world.failed(client, put.reason, "a large put");
      else world.report("X1", String(put.reason));
    }
  }
  await client.client.close();
}
