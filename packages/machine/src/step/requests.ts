/** Decides by the table of sessions whether a request is applied, refused, or answered with its stored result. */
import type { BatchCommand } from "../contract/batch.ts";
import type { Settlement } from "../contract/composite.ts";
import { CallFailure } from "../contract/machine-calls.ts";
import { machineNameOf, machineVersionOf } from "../contract/versions.ts";
import { applySessionCommand } from "../session/apply-command.ts";
import { asksForOrder, isClose, SESSION_MACHINE, sessionResults } from "../session/command.ts";
import { EVICTED, type Session } from "../session/table.ts";
import { applyCommand, refuseVersion } from "./apply-command.ts";
import { notifyOfEndedSessions, runClockStep } from "./clock-step.ts";
import { openingTtlMs } from "./command-decoding.ts";
import { type Step, systemOf } from "./step.ts";
import { decodeIdempotentCall, isIdempotentAddress, plainAddressOf } from "../contract/idempotent-call.ts";

/**
 * Applies a request of a session once. A repeated request gets the first result, until the client
 * releases that result (rule 23 in docs/internals/protocol-paxos.md).
 */
export function applyOnce(step: Step, command: BatchCommand): Settlement {
  const { request, releasedTo, machine } = command;
  const { table } = step.machines;
  const session = table.getForUpdate(request.session);
  if (session === undefined) return step.refused("SESSION_ENDED");
  if (session.requests.releasedTo === EVICTED && step.machines.rules.evictionsAwaitExpiry)
    return isClose(machine, command.command) ? applyToSession(step, session, command) : refuseEvicted(step);
  table.release(session, releasedTo);
  const firstSettlement = session.requests.find(request.number);
  if (firstSettlement !== undefined) return firstSettlement;
  if (request.number <= session.requests.releasedTo) return step.refused("RELEASED");
  if (session.requests.count >= table.limits.settlementsMax) {
    evict(step, [session.id]);
    return refuseEvicted(step);
  }
  const settlement =
    machine === SESSION_MACHINE ? applyToSession(step, session, command) : applyToMachine(step, session, command);
  // Session commands and early refusals leave results too, and that of a `settle` is as large as the one that it reports.
  if (step.machines.rules.evictionsAwaitExpiry) evict(step, table.findLargest());
  // The command may have ended or evicted its session, which then keeps no results.
  if (table.isAlive(session.id) && session.requests.releasedTo !== EVICTED && settlement.error !== "TOO_STALE")
    table.storeSettlement(session, request.number, settlement);
  return settlement;
}

function applyToMachine(step: Step, session: Session, { request, machine, command }: BatchCommand): Settlement {
  // Most commands need only version 1. For these, `machine` is only the name, so first look it up
  // unchanged.
  const active = step.machines.find(machine) ?? step.machines.find(machineNameOf(machine));
  if (active === undefined) return step.refused("UNKNOWN_MACHINE");
  const hasKey =
    machine !== active.definition.name && step.machines.rules.takesIdempotencyKeys && isIdempotentAddress(machine);
  const address = hasKey ? plainAddressOf(machine) : machine;
  if (machineVersionOf(address) > active.version) return refuseVersion(step, active, address);
  if (step.machines.table.isOverloaded(session, step.machines.rules.admitsOldestRequest ? request.number : 0)) {
    evict(step, step.machines.table.findLargest());
    return step.refused("OVERLOADED", "the session has too many unreleased results");
  }
  // The client will send the refused command again, so the ones behind it must wait.
  const isBehindRefusal = session.requests.hasUnreleasedRefusal && request.number !== session.requests.releasedTo + 1;
  if (isBehindRefusal && step.machines.rules.refusalsKeepOrder && asksForOrder(session.nonce))
    return step.refused("OVERLOADED", "the session has an unreleased refusal");
  if (!hasKey) return applyCommand(step, active, request, command);
  const call = decodeIdempotentCall(command);
  if (call === null) return step.refused("BAD_COMMAND", "its address announces an idempotency key, but it has none");
  return applyCommand(step, active, request, call.command, request.session, call);
}

/** Frees the results of these sessions. Stored entries of old logs also end them at once, despite their leases. */
function evict(step: Step, ids: readonly number[]): void {
  const { table, rules } = step.machines;
  if (ids.length === 0) return;
  if (rules.evictionsAwaitExpiry) for (const id of ids) table.evict(id);
  else {
    step.position.revision++;
    for (const id of ids) table.end(id);
    notifyOfEndedSessions(step, ids);
  }
  step.settings.onEvicted(ids);
}

function refuseEvicted(step: Step): Settlement {
  return step.refused("SESSION_ENDED", "the session ended because it left too many results unreleased");
}

function applyToSession(step: Step, session: Session, { request, command }: BatchCommand): Settlement {
  const { table } = step.machines;
  // The time of sessions must not count for the machine that was called last.
  step.calls.end();
  step.position.revision++;
  try {
    const bytes = applySessionCommand(table, session, request.number, command, step.position.logTimeMs);
    if (!table.isAlive(session.id)) notifyOfEndedSessions(step, [session.id]);
    return step.applied(bytes);
  } catch (error) {
    if (error instanceof CallFailure) throw error;
    return step.settleFault({ machine: SESSION_MACHINE, key: "" }, request, error, "not a command of sessions");
  }
}

/** Such a command comes from the leader itself, or opens a session. */
export function applyWithoutSession(step: Step, batched: BatchCommand): Settlement {
  const { request, machine, command } = batched;
  const active = step.machines.find(machine);
  if (active !== undefined && systemOf(active)?.dateOf !== undefined) {
    const settlement = applyCommand(step, active, request, command);
    // The next commands must find overdue timers fired.
    runClockStep(step);
    return settlement;
  }
  if (active?.definition.needsNoSession !== undefined && step.machines.rules.leaderRunsCode)
    return applyCommand(step, active, request, command);
  step.calls.end();
  return openSession(step, batched);
}

/**
 * Opens a session. If an earlier copy of the request opened a session that is still alive,
 * returns the same result again and opens no second session.
 */
function openSession(step: Step, { request, machine, command }: BatchCommand): Settlement {
  if (!step.machines.versions.has(SESSION_MACHINE)) return step.refused("UNKNOWN_MACHINE", "the log has not begun");
  const requestedTtlMs = machine === SESSION_MACHINE ? openingTtlMs(command) : -1;
  if (requestedTtlMs < 0 || request.number < 1) return step.refused("BAD_COMMAND");
  const { table } = step.machines;
  let session = table.findByNonce(request.number);
  if (session === undefined) {
    if (table.count >= table.limits.sessionsMax)
      return step.refused("OVERLOADED", "the log has as many sessions as it may");
    const ttlMs = Math.min(table.limits.ttlMsMax, Math.max(table.limits.ttlMsMin, requestedTtlMs));
    step.position.revision++;
    session = table.open(step.position.revision, request.number, ttlMs, step.position.logTimeMs);
  }
  return {
    error: "",
    bytes: sessionResults.encodeOpened({ session: session.id, ttlMs: session.ttlMs }),
    revision: session.id,
    logTimeMs: session.openedMs,
  };
}
