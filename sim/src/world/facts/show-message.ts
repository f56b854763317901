import { showData } from "@quorate/base";
import {
  type BatchCommand,
  type MachineDefinition,
  machineNameOf,
  plainCommandOf,
  SESSION_MACHINE,
  sessionCommands,
  type Settlement,
  type Shape,
} from "@quorate/machine";

/**
 * Decodes a message of a state machine, such as a command or a result, and formats it.
 *
 * @param address - the name of the machine. It may include the version that the message needs.
 */
export function showMessage(
  machines: readonly MachineDefinition<Shape>[],
  address: string,
  type: keyof Shape,
  bytes: Uint8Array,
): string {
  const definition = machines.find(({ name }) => name === machineNameOf(address));
  const codec = address === SESSION_MACHINE && type === "command" ? sessionCommands : definition?.codecs[type];
  if (codec === undefined) return `${bytes.length} bytes`;
  try {
    return showData(codec.decode(type === "command" ? plainCommandOf(address, bytes) : bytes));
  } catch (error) {
    return `${bytes.length} bytes that do not decode (${String(error)})`;
  }
}

/** Formats a command, preceded by the name of its machine. */
export function showCommand(
  machines: readonly MachineDefinition<Shape>[],
  { machine, command }: Pick<BatchCommand, "machine" | "command">,
): string {
  return `${machineNameOf(machine)} ${showMessage(machines, machine, "command", command)}`;
}

/** Formats the outcome of a command as a part of a sentence, for example `returned 5`. */
export function showOutcome(
  machines: readonly MachineDefinition<Shape>[],
  machine: string,
  { error, bytes }: Settlement,
): string {
  return error === "" ? `returned ${showMessage(machines, machine, "result", bytes)}` : `failed with ${error}`;
}
