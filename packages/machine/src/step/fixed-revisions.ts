/**
 * Keeps the code of the application from deciding about revisions (stop rule 1).
 *
 * A command that a machine of the application could turn away on one replica, and accept on another, reserves the
 * revisions that it takes at most. Those that it has not used are skipped when it ends.
 */
import { Timing } from "../contract/stops.ts";
import { machineNameOf } from "../contract/versions.ts";
import type { ActiveMachine } from "./active-machines.ts";
import { type Step, systemOf } from "./step.ts";

/** Whether `advanceFor` takes a revision even if nothing is due. */
export function hasFixedAdvance(active: ActiveMachine | undefined): boolean {
  return active?.account?.timing === Timing.commands;
}

/** @param command - the decoded command; undefined if the machine has rejected it. */
export function reserveRevisions(step: Step, active: ActiveMachine, command: unknown): void {
  const { machines, position } = step;
  // A transaction with rooms may have reserved the keys of a keyspace on some replicas only.
  if (active.account === null && !active.isSystem && active.shardable === null) return;
  let count = hasFixedAdvance(active) ? 2 : 1;
  if (active.isSystem && command !== undefined) {
    for (const { address } of systemOf(active)!.inner?.(command) ?? [])
      if (hasFixedAdvance(machines.find(machineNameOf(address)))) count++;
  }
  step.reservedTo = Math.max(step.reservedTo, position.revision + count);
}
