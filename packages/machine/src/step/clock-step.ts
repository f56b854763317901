/** The steps that log time causes: sessions and data expire, and timers fire. */
import { ignoreRejection } from "@quorate/base";
import { skippedCall } from "../contract/machine-calls.ts";
import type { ActiveMachine } from "./active-machines.ts";
import type { Step } from "./step.ts";

/**
 * If anything is due, runs a clock step. Sessions expire first. Otherwise, a machine could, for instance, grant a lock
 * to a session that ends in the same step.
 */
export function runClockStep(step: Step): void {
  const { position, machines, calls } = step;
  if (!isAnythingDue(step)) return;
  position.revision++;
  machines.expiryRevision = position.revision;
  notifyOfEndedSessions(step, machines.table.expire(position.logTimeMs));
  machines.firstCalls.expire(position.logTimeMs);
  for (const active of machines.all) {
    if (!isDue(step, active)) continue;
    step.runCatching(active, "advance", () =>
      active.machine.advance?.(step.at(active), calls.enterKey, calls.postponeFailure),
    );
  }
  if (machines.locksFromMs <= position.logTimeMs) machines.locksFromMs = 0;
  step.addToDigest();
}

/** If something that concerns `command` is still due after the clock step of the batch, lets it expire in a step of its own. */
export function advanceFor(step: Step, active: ActiveMachine, command: unknown): void {
  if (active.machine.advanceFor === undefined || !isDue(step, active)) return;
  if (step.machines.rules.advancesForCommands) advanceOverdue(step, active, command);
}

function advanceOverdue(step: Step, active: ActiveMachine, command: unknown): void {
  if (!isDue(step, active, { dueMs: () => active.machine.dueMsFor?.(command) ?? Infinity })) return;
  step.position.revision++;
  step.runCatching(active, "advance", () => active.machine.advanceFor?.(command, step.at(active), step.calls.enterKey));
  step.addToDigest();
}

/** The table must have removed the sessions already. */
export function notifyOfEndedSessions(step: Step, ids: readonly number[]): void {
  const { enterKey, postponeFailure } = step.calls;
  for (const id of ids) {
    for (const active of step.machines.all) {
      if (active.machine.sessionEnded === undefined) continue;
      step.runCatching(active, "sessionEnded", () =>
        active.machine.sessionEnded!(id, step.at(active), enterKey, postponeFailure),
      );
    }
  }
}

function isAnythingDue(step: Step): boolean {
  if (Math.min(step.machines.table.dueMs(), step.machines.firstCalls.dueMs()) <= step.position.logTimeMs) return true;
  for (const active of step.machines.all) if (isDue(step, active)) return true;
  return false;
}

/** Whether the log time of `timer` has come. False if it throws. */
function isDue(step: Step, active: ActiveMachine, timer: { dueMs?(): number } = active.machine): boolean {
  if (timer.dueMs === undefined) return false;
  const { name } = active.definition;
  try {
    if (!step.calls.begin(name, "dueMs", "", null)) throw skippedCall();
    return ignoreRejection(timer.dueMs()) <= step.position.logTimeMs;
  } catch (error) {
    step.calls.refuseResourceFailure(error);
    step.noteFault(name, "dueMs", error);
    return false;
  }
}
