import { encodeCbor, QuorateError } from "@quorate/base";
import { fromReducer, type MachineDefinition, type Shape } from "@quorate/machine";
import type { Program } from "./program.ts";

/** The name of the probe machine. */
export const PROBE_MACHINE = "probe";
const PROBE_INTERVAL_MS = 400;

/**
 * Returns a state machine as a later release defines it. Each release adds a version, which
 * behaves in the same way.
 */
export function laterRelease(definition: MachineDefinition<Shape>, release: number): MachineDefinition<Shape> {
  const { version } = definition;
  return {
    ...definition,
    version: version + release,
    versionMin: version,
    versionFor: () => version,
    restore: (context) => definition.restore(context, version),
  };
}

/**
 * Creates the probe machine. Its state depends on the version under which each command was applied.
 * So if two replicas apply a command under different versions, their states differ.
 */
export function probeMachine(version: number): MachineDefinition<Shape> {
  return fromReducer<number, null, number>({
    name: PROBE_MACHINE,
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: 1,
    apply(sum, _command, at) {
      const next = (31 * sum + at.version) % 2 ** 32;
      return [next, next];
    },
  }) as unknown as MachineDefinition<Shape>;
}

/**
 * Calls the probe machine now and then. If a replica applies a command under a wrong version, the
 * checks that compare replicas (D3 and D5) detect it.
 */
export const probeProgram: Program = async (world, client) => {
  while (world.isLoaded) {
    await client.sleep(PROBE_INTERVAL_MS);
    try {
      await client.caller.call(PROBE_MACHINE, encodeCbor(null));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
};
