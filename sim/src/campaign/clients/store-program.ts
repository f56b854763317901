import { QuorateError } from "@quorate/base";
import { KvError, kv } from "@quorate/kv";
import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Program } from "./program.ts";
import { settleIfUnknown } from "./settle-request.ts";
import { STORE_IMPLEMENTATIONS } from "./store-operations.ts";
import type { SeenRevisions } from "./store-turn.ts";

/**
 * Calls the store operations that the configuration lists, on a few keys that all clients of this
 * program share.
 */
export const storeProgram: Program = async (world, client, number) => {
  const { keys: keyCount, valueBytes, storeOperations } = world.config;
  const store = kv(client.caller);
  const report: Report = (invariant, witness) => world.report(invariant, witness);
  const seen: SeenRevisions = { modRevisions: new Map(), revision: 0 };
  for (let count = 1; world.isLoaded; count++) {
    const randomBits = (what: number): number => keyedBits(world.seed, Purpose.program, number, count, 40 + what);
    await client.sleep(2 * world.thinkMs * keyedFraction(world.seed, Purpose.program, number, count, 40));
    const kind = storeOperations[randomBits(9) % storeOperations.length]!;
    const value = `${number}-${count}`.padEnd(randomBits(8) % 4 === 0 ? valueBytes : 0, ".");
    const revision = await revisionOfCall(world, client, `${kind} by client ${number}`, () =>
      STORE_IMPLEMENTATIONS[kind]({
        store,
        seen,
        value,
        keyCount,
        anyNode: (what) => client.anyNode(randomBits(what)),
        sleep: (ms) => client.sleep(ms),
        report,
        randomBits,
      }),
    );
    seen.revision = Math.max(seen.revision, revision);
  }
};

/** Makes a call and returns the revision of its result, or 0 if the call failed. */
async function revisionOfCall(
  world: ModelCluster,
  client: SimulatedClient,
  what: string,
  call: () => Promise<number>,
): Promise<number> {
  try {
    return await call();
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    // The store refuses some commands by design. `StoreChecker` checks these refusals like other
    // results.
    if (error instanceof KvError) return 0;
    world.failed(client, error, what);
    await settleIfUnknown(world, client.caller, error, what);
    return 0;
  }
}
