/** The steps that log time causes: sessions and data expire, and timers fire. */
import { ignoreRejection } from "@quorate/base";
import { skippedCall } from "../contract/machine-calls.ts";
import type { ActiveMachine } from "./active-machines.ts";
import { hasFixedAdvance } from "./fixed-revisions.ts";
import type { Step } from "./step.ts";

/**
 * If anything is due, runs a clock step. Sessions expire first. Otherwise, a machine could, for instance, grant a lock
 * to a session that ends in the same step.
 */
export function runClockStep(step: Step): void {
  const { position, machines, calls } = step;
  if (!machines.stops.hasFixedClockSteps && !isAnythingDue(step)) return;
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
  if (isOverdue(step, active, command)) advanceOverdue(step, active, command);
  else if (hasFixedAdvance(active)) step.position.revision++;
}

function isOverdue(step: Step, active: ActiveMachine, command: unknown): boolean {
  if (active.machine.advanceFor === undefined || !isDue(step, active) || !step.machines.rules.advancesForCommands)
    return false;
  return isDue(step, active, { dueMs: () => active.machine.dueMsFor?.(command) ?? Infinity });
}

function advanceOverdue(step: Step, active: ActiveMachine, command: unknown): void {
  step.position.revision++;
  step.runCatching(active, "advance", () => active.machine.advanceFor?.(command, step.at(active), step.calls.enterKey));
  step.addToDigest();
}

/** The table must have removed the sessions already. */
export function notifyOfEndedSessions(step: Step, ids: readonly number[]): void {
  for (const id of ids) for (const active of step.machines.all) notifyOfEndedSession(step, active, id);
}

export function notifyOfEndedSession(step: Step, active: ActiveMachine, id: number): void {
  const stop = active.account?.stop ?? null;
  if (stop === null) {
    if (active.machine.sessionEnded === undefined) return;
    const { enterKey, postponeFailure } = step.calls;
    step.runCatching(active, "sessionEnded", () =>
      active.machine.sessionEnded!(id, step.at(active), enterKey, postponeFailure),
    );
  } else if (id <= stop.revisionTo) {
    // A later session has never reached the machine, so the list stays short.
    stop.missed.endedSessions.push(id);
  }
}

function isAnythingDue(step: Step): boolean {
  if (Math.min(step.machines.table.dueMs(), step.machines.firstCalls.dueMs()) <= step.position.logTimeMs) return true;
  for (const active of step.machines.all) if (isDue(step, active)) return true;
  return false;
}

/** Whether the log time of `timer` has come. False if it throws. */
function isDue(step: Step, active: ActiveMachine, timer: { dueMs?(): number } = active.machine): boolean {
  if (timer.dueMs === undefined || active.account?.stop) return false;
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
