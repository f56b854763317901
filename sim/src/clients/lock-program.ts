import { QuorateError } from "@quorate/base";
import { lock } from "@quorate/lock";
import { keyedBits, keyedFraction, Purpose } from "../facts/keyed-random.ts";
import { FencedResource } from "./fenced-resource.ts";
import { LOCK_IMPLEMENTATIONS } from "./lock-operations.ts";
import type { Program } from "./program.ts";

/**
 * Creates a program that performs the lock operations that the configuration lists. All clients
 * that run it share the external resources that the locks protect.
 */
export function createLockProgram(): Program {
  const resources = new Map<string, FencedResource>();
  return async (world, client, number) => {
    const locks = lock(client.caller, client.process.clock);
    const { lockOperations } = world.config;
    const resourceOf = (name: string): FencedResource => {
      const externalResource = resources.get(name) ?? new FencedResource(name, world);
      resources.set(name, externalResource);
      return externalResource;
    };
    for (let count = 1; world.isLoaded; count++) {
      await client.sleep(2 * world.thinkMs * keyedFraction(world.seed, Purpose.program, number, count, 11));
      const randomBits = (what: number): number => keyedBits(world.seed, Purpose.program, number, count, what);
      const kind = lockOperations[randomBits(10) % lockOperations.length]!;
      try {
        await LOCK_IMPLEMENTATIONS[kind]({ world, client, locks, kind, resourceOf, randomBits });
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        world.failed(client, error, `${kind} by client ${number}`);
      }
    }
  };
}
