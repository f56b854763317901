/** Applies the activations of a batch: a machine joins the log, a version comes into force, a timeline begins, or a machine is stopped. */
import { ignoreRejection } from "@quorate/base";
import type { Activation } from "../contract/batch.ts";
import { rulesOf } from "../contract/log-rules.ts";
import { CallFailure, skippedCall } from "../contract/machine-calls.ts";
import { runRestore } from "../contract/restore-faults.ts";
import { SESSION_MACHINE } from "../session/command.ts";
import type { ActiveMachine } from "../step/active-machines.ts";
import { notifyOfEndedSession, notifyOfEndedSessions } from "../step/clock-step.ts";
import type { Step } from "../step/step.ts";
import { decodeOrder, ORDER_ACTIVATION, type StopOrder } from "../stops/orders.ts";
import { readTimelineStart, TIMELINE_ACTIVATION } from "./timeline.ts";

/**
 * Brings a version of a machine into force. Ignores a version that is not newer, since two
 * leaders may activate the same version.
 */
export function activate(step: Step, { machine, version, image }: Activation): void {
  if (machine === TIMELINE_ACTIVATION) return beginTimeline(step, { machine, version, image });
  if (machine === ORDER_ACTIVATION) return obey(step, decodeOrder(image));
  const versionInForce = step.machines.versions.get(machine);
  if (versionInForce === undefined) {
    return runRestore(machine, () => {
      const restore = step.machines.restore(machine, version);
      // Copy the image, which is a part of the batch. A machine that keeps these bytes would
      // otherwise retain the whole batch in memory.
      restore?.push(image.slice());
      restore?.end();
    });
  }
  const hasInput = image.length > 0 && step.machines.rules.upgradesGetInput;
  for (let next = versionInForce + 1; next <= version; next++) {
    // If the upgrade is skipped, the older version stays in force.
    if (!step.begin(machine, "upgrade")) return step.noteFault(machine, "upgrade", skippedCall());
    upgrade(step, machine, next, hasInput && next === version ? image.slice() : undefined);
  }
  if (machine === SESSION_MACHINE && rulesOf(versionInForce).refusesChangedJobs && version > versionInForce)
    restartTimers(step);
}

/** The strict rule for jobs may have stopped timers. Those of keyed machines are too many for one step, and are left to the leader. */
function restartTimers(step: Step): void {
  step.machines.hasLeftStrictJobs = true;
  for (const active of step.machines.all) {
    const { machine } = active;
    if (machine.restartTimer === undefined) continue;
    step.runCatching(active, "advance", () => machine.restartTimer!(active.version));
  }
}

/** Stops machines, settles a dispute, or resumes a machine (stop rules 1, 5, 6 and 9). */
function obey(step: Step, order: StopOrder): void {
  const { machines, position } = step;
  if (order.kind === "time") return machines.stops.raiseTimings(order.timings);
  if (!machines.stops.obey(order, position.revision)) return;
  position.revision++;
  step.addToDigest();
  for (const active of machines.all) {
    const missed = active.account === null ? null : machines.stops.resume(active.account);
    if (missed === null) continue;
    for (const id of missed.endedSessions) notifyOfEndedSession(step, active, id);
    if (missed.survivingRevision !== null) notifyMachineOfLoss(step, active, missed.survivingRevision);
  }
}

/** The first step after a failover (standby rule 10). */
function beginTimeline(step: Step, activation: Activation): void {
  const { machines } = step;
  if (activation.version <= machines.timeline) return;
  const survivingRevision = step.position.revision;
  const { revision, isLossy, lockPauseMs, lacksStandby } = readTimelineStart(activation, survivingRevision);
  machines.timeline = activation.version;
  step.position.revision = revision;
  step.addToDigest();
  if (!isLossy) return;
  // Without its latest results, a session would let a repeated request be applied twice.
  const sessions = [...step.machines.table.living()];
  const leaseMs = machines.lockKeeper?.findLongestLeaseMs?.() ?? 0;
  const pauseMs = lockPauseMs ?? sessions.reduce((longest, { ttlMs }) => Math.max(longest, ttlMs), leaseMs);
  if (pauseMs > 0) machines.locksFromMs = Math.max(machines.locksFromMs, step.position.logTimeMs + pauseMs);
  for (const { id } of sessions) step.machines.table.end(id);
  notifyOfEndedSessions(
    step,
    sessions.map(({ id }) => id),
  );
  notifyOfLoss(step, survivingRevision, lacksStandby === true);
}

/** A log without machines tells those that it starts with. They would take their first state for the newest. */
export function notifyOfLoss(step: Step, survivingRevision: number, lacksStandby: boolean): void {
  const { machines } = step;
  machines.hasLostAll = machines.all.length === 0;
  for (const active of machines.all) notifyMachineOfLoss(step, active, survivingRevision);
  if (machines.rules.appendsToLogs) machines.outbox?.skipLostIds();
  if (lacksStandby) machines.ranges?.noteMissingReceipts();
}

function notifyMachineOfLoss(step: Step, active: ActiveMachine, survivingRevision: number): void {
  if (active.account?.stop) active.account.stop.missed.survivingRevision ??= survivingRevision;
  else if (active.machine.entriesLost !== undefined)
    step.runCatching(active, "advance", () => active.machine.entriesLost!(step.at(active), survivingRevision));
}

function upgrade(step: Step, name: string, version: number, input: Uint8Array | undefined): void {
  const active = step.machines.upgradeTo(name, version);
  step.position.revision++;
  try {
    ignoreRejection(active?.machine.upgrade?.(step.at(active), input));
  } catch (cause) {
    throw new CallFailure(step.calls.current, cause, ` at version ${version}`);
  }
  step.addToDigest();
}
