/**
 * Applies the clock step and the commands of a batch, and goes on after a call that has failed.
 *
 * A call that lacks stack, memory or disk space may succeed on another replica, so its error cannot be its result (rule 28):
 * 1. The batch stops with a `CallFailure`, which names the call by its number.
 * 2. The replicas compare their failures, and may agree to skip the call.
 * 3. If the call has changed nothing, `CallFailure.resume` applies the rest of the batch. Otherwise the replica must
 *    rebuild its state, and apply the whole batch with the skip.
 *
 * Keyed machines postpone a failure and go on with their other keys, so that one attempt finds all keys that fail.
 *
 * Invariants:
 * - A resumed batch ends in the same state and digest as one that had the skip from its start.
 * - Each command gets one reply, in order. None is sent while a failure is postponed, or while a row is unreadable.
 */
import type { RequestId } from "@quorate/base";
import type { BatchCommand } from "../contract/batch.ts";
import type { Settlement } from "../contract/composite.ts";
import { digestReply } from "../contract/digest.ts";
import { CallFailure, skippedCall } from "../contract/machine-calls.ts";
import { hasChangedNothing } from "./apply-command.ts";
import { runClockStep } from "./clock-step.ts";
import { applyOnce, applyWithoutSession } from "./requests.ts";
import type { Step } from "./step.ts";

export type OnReply = (request: RequestId, settlement: Settlement) => void;

export function applyBatch(step: Step, commands: readonly BatchCommand[], reply: OnReply): void {
  runClockStep(step);
  step.calls.requireRows();
  const failure = step.calls.takePostponed();
  if (failure !== null) throw resumable(step, failure, () => applyCommands(step, commands, reply));
  applyCommands(step, commands, reply);
  step.review = null;
  for (const { definition, machine } of step.machines.all) {
    try {
      machine.forgetUndo?.();
    } catch (error) {
      // The batch is complete, and no later one undoes its commands.
      step.noteFault(definition.name, "undo", error);
    }
  }
}

function applyCommands(step: Step, commands: readonly BatchCommand[], reply: OnReply): void {
  const { calls, position } = step;
  for (let index = 0; index < commands.length; index++) {
    const command = commands[index]!;
    step.review?.beginRequest(command);
    let settlement: Settlement;
    try {
      settlement = command.request.session === 0 ? applyWithoutSession(step, command) : applyOnce(step, command);
    } catch (thrown) {
      if (thrown instanceof CallFailure) offerSkip(step, thrown, commands.slice(index), reply);
      throw thrown;
    }
    calls.requireRows();
    const failure = calls.takePostponed();
    if (failure !== null) throw withholdReply(step, failure, settlement, commands.slice(index), reply);
    if (step.reservedTo > position.revision) position.revision = step.reservedTo;
    position.digest = digestReply(position.digest, command.request, settlement);
    reply(command.request, settlement);
  }
}

/** @param rest - begins with the command that has failed. */
function offerSkip(step: Step, failure: CallFailure, rest: readonly BatchCommand[], reply: OnReply): void {
  if (!hasChangedNothing(step, failure.call)) return;
  const { request } = rest[0]!;
  const { table } = step.machines;
  failure.resume = (skipped) =>
    resume(step, skipped, () => {
      const settlement = step.settleSkipped(failure.call, request);
      if (request.session !== 0)
        table.storeSettlement(table.getForUpdate(request.session)!, request.number, settlement);
      replyAndGoOn(step, settlement, rest, reply);
    });
}

function withholdReply(
  step: Step,
  failure: CallFailure,
  settlement: Settlement,
  rest: readonly BatchCommand[],
  reply: OnReply,
): CallFailure {
  return resumable(step, failure, () => replyAndGoOn(step, settlement, rest, reply));
}

/** Replies to the first of `commands`, and applies the others. */
function replyAndGoOn(step: Step, settlement: Settlement, commands: readonly BatchCommand[], reply: OnReply): void {
  const { request } = commands[0]!;
  step.position.revision = Math.max(step.position.revision, step.reservedTo);
  step.position.digest = digestReply(step.position.digest, request, settlement);
  reply(request, settlement);
  applyCommands(step, commands.slice(1), reply);
}

/** A postponed failure leaves the state as a skip would, so only `applyRest` remains to be done. */
function resumable(step: Step, failure: CallFailure, applyRest: () => void): CallFailure {
  failure.resume = (skipped) => {
    const { machine, during } = failure.call;
    step.noteFault(machine, during, skippedCall());
    resume(step, skipped, applyRest);
  };
  return failure;
}

function resume(step: Step, skipped: readonly number[], applyRest: () => void): void {
  step.calls.skipped = skipped;
  try {
    applyRest();
  } catch (thrown) {
    step.calls.requireRows();
    throw step.calls.takePostponed() ?? thrown;
  } finally {
    step.calls.end();
  }
}
