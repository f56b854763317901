import type { BatchCommand } from "../contract/batch.ts";
import type { RowMachine } from "../rows/row-machine.ts";
import { machineNameOf } from "../contract/versions.ts";
import type { ActiveMachine, ActiveMachines } from "./active-machines.ts";
import { type SystemMachine, systemOf } from "./step.ts";
import { decodeIdempotentCall, isIdempotentAddress } from "../contract/idempotent-call.ts";
import { keyOfEncoded } from "./command-decoding.ts";

/** Requests the rows that the clock step at `logTimeMs` and `commands` will read (rule 55). */
export function prefetchBatch(machines: ActiveMachines, logTimeMs: number, commands: readonly BatchCommand[]): void {
  let dateMs = (machines.date?.nowMs ?? -Infinity) + Math.max(0, logTimeMs - machines.position.logTimeMs) + 1;
  for (const { machine, command } of commands) {
    try {
      const active = machines.find(machineNameOf(machine));
      if (active?.isSystem === true) dateMs = Math.max(dateMs, prefetchForSystem(machines, active, command));
      else if (isIdempotentAddress(machine)) prefetchIdempotent(active, command);
      else active?.shardable?.rows?.prefetchCommand(command);
    } catch {
      // The step refuses a malformed command, and tells its caller why.
    }
  }
  for (const { shardable } of machines.all) shardable?.rows?.prefetchDue(logTimeMs, dateMs);
}

/** Returns how many bytes of rows a command, with those that it carries, may have to read from disk. */
export function weighCommand(machines: ActiveMachines, address: string, command: Uint8Array): number {
  const active = machines.find(machineNameOf(address));
  if (active?.isSystem !== true) return active?.shardable?.rows?.weighCommand?.(command) ?? 0;
  let bytes = 0;
  for (const inner of systemOf(active)?.inner?.(active.definition.codecs.command.decode(command)) ?? [])
    bytes += rowsOf(machines, inner.address)?.weighCommand?.(inner.command) ?? 0;
  return bytes;
}

function prefetchIdempotent(active: ActiveMachine | undefined, bytes: Uint8Array): void {
  const rows = active?.shardable?.rows;
  const call = rows === undefined ? null : decodeIdempotentCall(bytes);
  if (call === null) return;
  const { key, command } = call;
  rows!.prefetchCommand(command);
  active!.firstCalls?.prefetch?.(keyOfEncoded(active!, command), key);
}

/** Returns the date that the command sets. */
function prefetchForSystem(machines: ActiveMachines, active: ActiveMachine, bytes: Uint8Array): number {
  const system: SystemMachine = active.machine;
  const command = active.definition.codecs.command.decode(bytes);
  system.prefetch?.(command);
  for (const inner of system.inner?.(command) ?? []) rowsOf(machines, inner.address)?.prefetchCommand(inner.command);
  return system.dateOf?.(command) ?? -Infinity;
}

export function rowsOf(machines: ActiveMachines, address: string): RowMachine | undefined {
  return machines.find(machineNameOf(address))?.shardable?.rows;
}
