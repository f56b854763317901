import { type MachineDefinition, type MachineFault, machineNameOf, type Shape } from "@quorate/machine";
import { showCommand } from "../facts/show-message.ts";
import { commandsOf } from "./value.ts";

/** Describes an error that a machine threw while `batch` was applied. */
export function describeMachineFault(
  { machine, during, revision, request, error }: MachineFault,
  batch: Uint8Array,
  machines: readonly MachineDefinition<Shape>[],
): string {
  const command =
    request === null
      ? undefined
      : commandsOf(batch).find(
          (each) => each.request.session === request.session && each.request.number === request.number,
        );
  const what = command === undefined ? `in ${during}` : `at the command ${showCommand(machines, command)}`;
  return `machine ${machineNameOf(machine)} threw ${what}, revision ${revision}: ${String(error)}`;
}
