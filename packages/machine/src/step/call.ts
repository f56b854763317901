/**
 * The one way in which a command reaches a machine, be it a client's own, an effect, or a part of a transaction.
 *
 * 1. `beginCommand` decodes it, which may run the user's `checkCommand`, unless the leader's review has rejected it.
 * 2. The caller checks that its keys are free, and takes a revision.
 * 3. `callMachine` applies it, and encodes the result.
 *
 * Machines end a command by throwing. This file catches that, and returns a `Verdict`. `apply-command.ts` turns the
 * verdict into a settlement, and a transaction turns it into an abort.
 */
import { encodeWithin, ignoreRejection, NEEDS_NEWER_LOG, type RequestId } from "@quorate/base";
import { CallFailure } from "../contract/machine-calls.ts";
import { refusalTextOf } from "../contract/refusal-text.ts";
import { findPassingRefusal, findRefusal, findUnreadiness, KEY_RESERVED, OUTDATED } from "../contract/refuse.ts";
import type { Shape } from "../contract/shape.ts";
import type { Draft } from "../contract/shardable.ts";
import type { ActiveMachine, ActiveMachines } from "./active-machines.ts";
import { type DecodedCommand, decodeCommand, type InvalidCommand, keyOf, keyOfEncoded } from "./command-decoding.ts";
import { type ReviewOutcome, UNDECODED } from "./review-outcome.ts";
import type { Step } from "./step.ts";

/** Why a command has no result. A success is just its bytes, so that the usual case allocates nothing. */
export type Verdict =
  | { readonly kind: "skipped" | "skippedByOperator" | "outdated" | "reserved" }
  | { readonly kind: "refused" | "refusedForNow" | "notReady"; readonly reason: string }
  | { readonly kind: "fault"; readonly error: unknown }
  /** After these two, the machine or the draft has the change. */
  | { readonly kind: "tooLarge" }
  | { readonly kind: "unencodable"; readonly error: unknown };

/** A skipped call adds nothing to a tally, because a replica on which it has failed resumes the batch behind it. */
export function isSkip(ending: Uint8Array | Verdict): boolean {
  return "kind" in ending && ending.kind === "skipped";
}

/** Returns null if the replicas have agreed to skip the call. */
export function beginCommand(
  { calls, machines, review }: Step,
  active: ActiveMachine,
  request: RequestId,
  command: Uint8Array,
): DecodedCommand | InvalidCommand | null {
  if (!calls.begin(active.definition.name, "checkCommand", "", request)) return null;
  try {
    return review === null ? decodeCommand(active, command, machines) : obeyReview(review, active, command, machines);
  } catch (cause) {
    throw new CallFailure({ ...calls.current, key: keyOfEncoded(active, command) }, cause);
  }
}

/** Throws if only a newer release has accepted the command. This replica can neither run nor reject it (rule 76). */
function obeyReview(
  review: ReviewOutcome,
  active: ActiveMachine,
  command: Uint8Array,
  machines: ActiveMachines,
): DecodedCommand | InvalidCommand {
  const { name, version } = active.definition;
  const rejection = review.beginCommand();
  const finding = review.takeFinding(name, command);
  if (rejection !== null) {
    const [, , needsUpgrade] = rejection;
    if (!needsUpgrade) return { reason: finding?.reason ?? "the leader's release has rejected it" };
    return { reason: `the command needs a newer version of machine "${name}" than the one in force`, needsUpgrade };
  }
  const decoded = decodeCommand(active, command, machines, finding === null ? UNDECODED : finding.decoded);
  if (!("reason" in decoded) || decoded.reason === NEEDS_NEWER_LOG) return decoded;
  const acceptingVersion = review.findAcceptingVersion(name);
  if (acceptingVersion <= version) return decoded;
  throw new Error(
    `the release with version ${acceptingVersion} has accepted this command while no older node answered, but this release rejects it (${decoded.reason}). Start the newer release on this node`,
  );
}

/** @param within - the session in which the machine applies the command, or the draft of a transaction. */
export function callMachine(
  step: Step,
  active: ActiveMachine,
  request: RequestId,
  command: unknown,
  within: number | Draft<Shape>,
  resultBytesMax: number,
): Uint8Array | Verdict {
  const { name, codecs } = active.definition;
  const isPart = typeof within !== "number";
  if (!step.begin(name, "apply", keyOf(active, command), request)) return { kind: "skipped" };
  if (!isPart && step.settings.isSkipped?.(request) === true) return { kind: "skippedByOperator" };
  let result: unknown;
  try {
    result = isPart ? within.apply(command) : ignoreRejection(active.machine.apply(command, step.at(active, within)));
  } catch (error) {
    return isPart ? judgePart(step, error) : judgeCommand(step, error);
  }
  try {
    return encodeWithin(codecs.result, result, resultBytesMax) ?? { kind: "tooLarge" };
  } catch (error) {
    return isPart ? judgePart(step, error) : { kind: "unencodable", error };
  }
}

function judgeCommand(step: Step, error: unknown): Verdict {
  if (error === OUTDATED) return { kind: "outdated" };
  if (error === KEY_RESERVED) return { kind: "reserved" };
  if (!step.machines.rules.machinesMayRefuse) return { kind: "fault", error };
  const reason = findPassingRefusal(error);
  if (reason !== null) return { kind: "refusedForNow", reason };
  return asRefusal(step, error, judgeCommand) ?? asUnreadiness(error) ?? { kind: "fault", error };
}

/**
 * Stored logs must replay alike, so a part keeps these differences from a plain command: it may refuse under every
 * version, a shortage goes before all else, and `notReady` goes before a refusal.
 */
export function judgePart(step: Step, error: unknown): Verdict {
  if (error === OUTDATED) return { kind: "outdated" };
  step.calls.refuseResourceFailure(error);
  return asUnreadiness(error) ?? asRefusal(step, error, judgePart) ?? { kind: "fault", error };
}

/** @param judge - decides about the error if the code or data of the refusal are invalid. */
function asRefusal(step: Step, error: unknown, judge: typeof judgePart): Verdict | null {
  let reason: string | null;
  try {
    reason = step.machines.rules.refusalsHaveCodes ? refusalTextOf(error) : findRefusal(error);
  } catch (invalid) {
    return judge(step, invalid);
  }
  return reason === null ? null : { kind: "refused", reason };
}

function asUnreadiness(error: unknown): Verdict | null {
  const reason = findUnreadiness(error);
  return reason === null ? null : { kind: "notReady", reason };
}
