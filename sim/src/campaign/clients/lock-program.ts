import { QuorateError } from "@quorate/base";
import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import type { LockOperation } from "../facts/operations.ts";
import { createSecretSource } from "../../world/seeded-secrets.ts";
import { FencedResource } from "./fenced-resource.ts";
import { createLeaseClient } from "./lease-client.ts";
import type { SharedLeases } from "./lock-turn.ts";
import { LOCK_IMPLEMENTATIONS } from "./lock-operations.ts";
import type { Program } from "./program.ts";

/**
 * Returns a function that creates a program which performs these lock operations. All clients
 * of these programs share the external resources that the locks protect, and their leases.
 */
export function createLockPrograms(): (lockOperations: readonly LockOperation[]) => Program {
  const resources = new Map<string, FencedResource>();
  const leases: SharedLeases = { beliefs: new Map(), requests: [], oldSecrets: new Set() };
  return (lockOperations) => async (world, client, number) => {
    const drawSecret = createSecretSource(world.seed, client.id);
    const leaseClient = createLeaseClient(client, client.caller, leases.oldSecrets, drawSecret);
    const resourceOf = (name: string): FencedResource => {
      return resources.getOrInsertComputed(name, () => new FencedResource(name, world));
    };
    for (let count = 1; world.isLoaded; count++) {
      await client.sleep(2 * world.thinkMs * keyedFraction(world.seed, Purpose.program, number, count, 11));
      const randomBits = (what: number): number => keyedBits(world.seed, Purpose.program, number, count, what);
      const kind = lockOperations[randomBits(10) % lockOperations.length]!;
      try {
        await LOCK_IMPLEMENTATIONS[kind]({ world, client, ...leaseClient, leases, kind, resourceOf, randomBits });
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        world.failed(client, error, `${kind} by client ${number}`);
      }
    }
  };
}
