import { appMachine, codeMachine } from "@quorate/app";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { actorsMachine } from "@quorate/sdk";
import { loadCode } from "./app/load-code.ts";
import { startRunner } from "./app/start-runner.ts";

/** Returns the machines of the application, and those for actors and deploys if the options ask for them. */
export function machinesOfNode(options: {
  readonly machines?: readonly MachineDefinition<Shape>[];
  readonly actors?: boolean;
  readonly allowDeploy?: boolean;
}): readonly MachineDefinition<Shape>[] {
  const { machines = [], actors = false, allowDeploy = false } = options;
  const own = [
    ...(actors ? [actorsMachine()] : []),
    ...(allowDeploy ? [codeMachine(loadCode, startRunner), appMachine()] : []),
  ];
  return [...machines, ...(own as MachineDefinition<Shape>[])];
}
