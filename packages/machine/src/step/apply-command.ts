/** Applies one command that its session has admitted, and returns its settlement. */
import { NOT_UNDERSTOOD, type RequestId } from "@quorate/base";
import type { Settlement } from "../contract/composite.ts";
import { hasImmutableStates } from "../contract/extensions.ts";
import type { MachineCall } from "../contract/machine-calls.ts";
import { RESERVED_WORDS } from "../contract/refuse.ts";
import { isReplicaFailure } from "../contract/replica-failure.ts";
import { describeStop } from "../contract/stops.ts";
import { machineVersionOf } from "../contract/versions.ts";
import type { ActiveMachine } from "./active-machines.ts";
import { beginCommand, callMachine, isSkip, type Verdict } from "./call.ts";
import { advanceFor } from "./clock-step.ts";
import { type DecodedCommand, type InvalidCommand, keyOf, keyOfEncoded } from "./command-decoding.ts";
import type { Step, SystemMachine } from "./step.ts";
import type { IdempotentCall } from "../contract/idempotent-call.ts";
import { reserveRevisions } from "./fixed-revisions.ts";
import { findRepeat, remember } from "./idempotency.ts";

/**
 * @param session - the one that the machine sees. It is 0 for an effect.
 * @param call - what has carried `command`, if it has an idempotency key.
 */
export function applyCommand(
  step: Step,
  active: ActiveMachine,
  request: RequestId,
  command: Uint8Array,
  session: number = request.session,
  call: IdempotentCall | null = null,
): Settlement {
  const { definition, account } = active;
  if (account?.stop) return step.refused("MACHINE_STOPPED", describeStop(account.stop));
  const decoded = beginCommand(step, active, request, command);
  if (decoded === null)
    return step.settleSkipped({ ...step.calls.current, key: keyOfEncoded(active, command) }, request);
  if (step.machines.stops.isInForce) reserveRevisions(step, active, "reason" in decoded ? undefined : decoded.command);
  const room =
    call === null ? "" : "reason" in decoded ? keyOfEncoded(active, command) : keyOf(active, decoded.command);
  const repeat = call === null ? null : findRepeat(step, active, room, call);
  if (repeat !== null) return endEarly(step, active, repeat);
  if ("reason" in decoded) return endEarly(step, active, refuseInvalid(step, decoded));
  if (request.session === 0 && definition.needsNoSession?.(decoded.command) === false)
    return step.refused("BAD_COMMAND");
  if (active.isSystem) {
    const system: SystemMachine = active.machine;
    const routed = system.route?.(decoded.command, request, step) ?? null;
    if (routed !== null) return routed;
  }
  const refusal = findKeyRefusal(step, active, decoded, request);
  if (refusal !== null) return endEarly(step, active, refusal);
  advanceFor(step, active, decoded.command);
  const { position, machines } = step;
  position.revision = Math.max(position.revision + 1, definition.revisionMinOf?.(decoded.command) ?? 0);
  const ending = callMachine(step, active, request, decoded.command, session, machines.resultBytesMax);
  const settlement = "kind" in ending ? settle(step, active, request, ending) : step.applied(ending);
  if (call !== null) remember(step, active, room, call, ending, settlement);
  if (account !== null && !isSkip(ending)) step.addOutput(account, settlement.error, settlement.bytes);
  return settlement;
}

/** Ends a command that has not reached its machine. On another replica it may have, which the tally must show. */
function endEarly(step: Step, active: ActiveMachine, settlement: Settlement): Settlement {
  if (active.account === null) return settlement;
  step.noteChange(active.definition.name);
  step.addOutput(active.account, settlement.error, settlement.bytes);
  return settlement;
}

function refuseInvalid(step: Step, { reason, needsUpgrade }: InvalidCommand): Settlement {
  if (needsUpgrade === true) return step.refused("NOT_ACTIVE", reason);
  return { ...step.refused("BAD_COMMAND", NOT_UNDERSTOOD), reason };
}

export function refuseVersion(step: Step, { definition, version }: ActiveMachine, address: string): Settlement {
  const words = `the command needs version ${machineVersionOf(address)} of machine "${definition.name}", and version ${version} is in force`;
  return step.refused("NOT_ACTIVE", words);
}

/** Whether a call that has failed has left the state as it was. Other machines may stop halfway through a change. */
export function hasChangedNothing({ machines }: Step, { machine, during }: MachineCall): boolean {
  return during === "checkCommand" || (during === "apply" && hasImmutableStates(machines.get(machine).definition));
}

/** Refuses a command for keys that another group owns, or that are reserved. */
function findKeyRefusal(
  step: Step,
  { definition }: ActiveMachine,
  { command, position }: DecodedCommand,
  request: RequestId,
): Settlement | null {
  const { ranges } = step.machines;
  const { name, sharding } = definition;
  if (ranges === null || sharding === undefined || (position !== null && ranges.isPlain))
    return step.machines.owns(position) ? null : step.refused("WRONG_GROUP");
  const verdict = ranges.admit(name, sharding.spansOfCommand(command), request.session, step.position.logTimeMs);
  if (verdict === "admitted") return null;
  return verdict === "moved" ? step.refused("WRONG_GROUP") : step.refused("OVERLOADED", RESERVED_WORDS);
}

function settle(step: Step, active: ActiveMachine, request: RequestId, verdict: Verdict): Settlement {
  const call = { ...step.calls.current };
  switch (verdict.kind) {
    case "skipped":
      return step.settleSkipped(call, request);
    case "skippedByOperator":
      return step.settleSkipped(call, request, null);
    case "outdated":
      return step.refused("TOO_STALE");
    case "reserved":
      return step.refused("OVERLOADED", RESERVED_WORDS);
    case "refused":
      return step.refused("REFUSED", verdict.reason);
    case "refusedForNow":
      return step.refused("REFUSED", verdict.reason);
    case "notReady":
      return step.refused("NOT_ACTIVE", verdict.reason);
    case "fault":
      return step.settleFault(call, request, verdict.error, "the machine failed at the command");
    case "unencodable":
      // A skipped command takes no call for `undo`, so this one must not count either.
      if (isReplicaFailure(verdict.error, step.machines.logVersion) && hasChangedNothing(step, call))
        active.machine.undo!();
      step.calls.refuseResourceFailure(verdict.error);
      undo(step, active);
      return step.settleFault(call, request, verdict.error, "the result of the machine cannot be encoded");
    case "tooLarge": {
      const { resultBytesMax } = step.machines;
      if (undo(step, active))
        return step.refused("TOO_LARGE", `its result would have more than ${resultBytesMax} bytes`);
      return step.failed(
        "TOO_LARGE",
        `it was applied, but its result has more than ${resultBytesMax} bytes and was dropped`,
      );
    }
  }
}

/** Reverts the last command of `active`. Returns false if the machine has no `undo`, or if that threw. */
function undo(step: Step, active: ActiveMachine): boolean {
  if (active.machine.undo === undefined) return false;
  return step.runCatching(active, "undo", () => active.machine.undo?.());
}
