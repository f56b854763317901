import type { SimulatedClient } from "../model/simulated-client.ts";
import { MAIN_GROUP, type MachinesUnderTest } from "../model/machines-under-test.ts";
import type { Token } from "../../world/tokens-file.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/**
 * A simulated user: an async program that uses the production client. It must return soon after
 * `world.isLoaded` becomes false.
 */
export interface Program {
  (world: ModelCluster, client: SimulatedClient, number: number): Promise<void>;
  /** The token of the client in runs with tokens. The default is `admin`. */
  readonly token?: Token;
}

/** Returns the same program for a client that is no administrator. */
export function withLimitedToken(program: Program): Program {
  return Object.assign((...args: Parameters<Program>) => program(...args), { token: "limited" } as const);
}

/**
 * The system under test: its state machines, the client programs that use them, and the final
 * checks after healing.
 */
export interface SystemUnderTest extends MachinesUnderTest {
  readonly programs: readonly Program[];
  /**
   * Runs after healing, when all programs have ended, and may report violations. If it throws an
   * error, this is a violation too.
   */
  readonly readBack: Program;
}

/**
 * Returns the names of the state machines of group 1, in the order in which saved runs list them.
 */
export function machineNames({ machinesOf }: SystemUnderTest): readonly string[] {
  const { machines, onlyAnnounced = [] } = machinesOf(MAIN_GROUP);
  return machines.map(({ name }) => name).filter((name) => !onlyAnnounced.includes(name));
}
