import { QuorateError } from "@quorate/base";
import { kv } from "@quorate/kv";
import { OmittedCall } from "../model/call-ledger.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { Program } from "./program.ts";

const RETRY_MS = 200;

/**
 * Lets a client write and read once more after its program. A program accepts time-outs, so it would not notice that
 * the faults have frozen its client for good, for example by a window that never opens again.
 */
export function withLastCalls(program: Program): Program {
  const extended: Program = async (world, client, number) => {
    await program(world, client, number);
    const store = kv(client.caller);
    await repeatUntilAnswered(world, client, () => store.put("many-0", `last of client ${number}`));
    await repeatUntilAnswered(world, client, () => store.read("many-0"));
  };
  return Object.assign(extended, program);
}

/** If no call is ever answered, the program does not end, which violates K1. */
export async function repeatUntilAnswered(
  world: ModelCluster,
  client: SimulatedClient,
  call: () => Promise<unknown>,
  group?: number,
): Promise<void> {
  while (!client.hasLostItsNode) {
    try {
      await call();
      return;
    } catch (error) {
      if (error instanceof OmittedCall) return;
      if (!(error instanceof QuorateError)) throw error;
      world.failed(client, error, `the last call of client ${client.id}`, group);
    }
    await client.sleep(RETRY_MS);
  }
}
