import { concatenate } from "@quorate/base";
import type { BatchCommand } from "../contract/batch.ts";
import type { RowMachine } from "../rows/row-machine.ts";
import { machineNameOf } from "../contract/versions.ts";
import type { ActiveMachines } from "./active-machines.ts";
import { DATE_MACHINE, dateMachine } from "./date/date-machine.ts";
import { EFFECTS_MACHINE, effectsCommands, routeOf } from "./effects/messages.ts";
import { hasParts, RANGES_MACHINE, type RangesCommand, rangesCommands } from "./transactions/commands.ts";

/** Requests the rows that the clock step at `logTimeMs` and `commands` will read (rule 55). */
export function prefetchBatch(machines: ActiveMachines, logTimeMs: number, commands: readonly BatchCommand[]): void {
  let dateMs = (machines.date?.nowMs ?? -Infinity) + Math.max(0, logTimeMs - machines.position.logTimeMs) + 1;
  for (const { machine, command } of commands) {
    try {
      if (machine !== DATE_MACHINE) prefetchCommand(machines, machineNameOf(machine), command);
      else dateMs = Math.max(dateMs, dateMachine.codecs.command.decode(command)?.[0] ?? 0);
    } catch {
      // The step refuses a malformed command, and tells its caller why.
    }
  }
  for (const { shardable } of machines.all) shardable?.rows?.prefetchDue(logTimeMs, dateMs);
}

/** Returns how many bytes of rows a command or the parts of a transaction may have to read from disk. */
export function weighCommand(machines: ActiveMachines, address: string, command: Uint8Array): number {
  if (machineNameOf(address) !== RANGES_MACHINE) return rowsOf(machines, address)?.weighCommand?.(command) ?? 0;
  const step = rangesCommands.decode(command);
  if (!hasParts(step)) return 0;
  let bytes = 0;
  for (const part of step.parts)
    if (part.kind === "command") bytes += rowsOf(machines, part.address)?.weighCommand?.(part.command) ?? 0;
  return bytes;
}

function prefetchCommand(machines: ActiveMachines, name: string, command: Uint8Array): void {
  if (name === RANGES_MACHINE) return prefetchStep(machines, rangesCommands.decode(command));
  if (name !== EFFECTS_MACHINE) return rowsOf(machines, name)?.prefetchCommand(command);
  const effect = effectsCommands.decode(command);
  if (effect.kind === "deliver") rowsOf(machines, routeOf(effect.channel)[2])?.prefetchCommand(effect.bytes);
}

function prefetchStep(machines: ActiveMachines, step: RangesCommand): void {
  switch (step.kind) {
    case "apply":
    case "reserve":
    case "decide":
      for (const part of step.parts) {
        if (part.kind === "read") rowsOf(machines, part.machine)?.prefetchSpan(part.span, part.keys + 2);
        else rowsOf(machines, part.address)?.prefetchCommand(part.command);
      }
      return;
    case "reserve-slice": {
      const shardable = machines.find(step.slice.machine)?.shardable;
      return shardable?.findPinned && shardable.rows?.prefetchSpan(step.slice.span, Infinity);
    }
    case "import": {
      const exported = concatenate([...(machines.ranges?.uploads.get(step.attempt.id)?.pieces ?? []), step.rest]);
      return rowsOf(machines, step.slice.machine)?.prefetchImport(step.slice.span, exported);
    }
    case "resolve": {
      const intent = step.committedAt === 0 ? undefined : machines.ranges?.intents.get(step.id);
      for (const { machine, bytes } of intent?.changes ?? []) rowsOf(machines, machine)?.prefetchChanges(bytes);
      if (intent?.slice) rowsOf(machines, intent.slice.machine)?.prefetchSpan(intent.slice.span, Infinity);
      return;
    }
    default:
  }
}

function rowsOf(machines: ActiveMachines, address: string): RowMachine | undefined {
  return machines.find(machineNameOf(address))?.shardable?.rows;
}
