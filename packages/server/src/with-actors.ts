import type { MachineDefinition, Shape } from "@quorate/machine";
import { actorsMachine } from "@quorate/sdk";

/** Returns the machines of the application, and the one for actors if the options ask for it. */
export function machinesWithActors(options: {
  readonly machines?: readonly MachineDefinition<Shape>[];
  readonly actors?: boolean;
}): readonly MachineDefinition<Shape>[] {
  const { machines = [], actors = false } = options;
  return actors ? [...machines, actorsMachine() as MachineDefinition<Shape>] : machines;
}
