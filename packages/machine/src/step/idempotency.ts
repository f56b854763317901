/**
 * Applies a command with an idempotency key at most once (rule 70).
 *
 * 1. `applyCommand` decodes the command, and asks `findRepeat`. If the key is known, the call ends as the first one did,
 *    even if the version in force no longer accepts the command. With another checksum, it is refused.
 * 2. Otherwise the command reaches its machine, and `remember` stores how it has ended, in the same step.
 *
 * Invariants:
 * - All that the machine has decided is stored, also a refusal or a fault. Otherwise a delayed copy could take effect
 *   after the caller was told that the request had failed.
 * - Nothing is stored if the log has turned the command away or has skipped it, so the caller can try again.
 */
import {
  checkBoolean,
  checkBytes,
  checkOneOf,
  checkTuple,
  type Code,
  codes,
  REUSED_KEY,
  tupleCodec,
} from "@quorate/base";
import type { Settlement } from "../contract/composite.ts";
import { decodeIdempotentCall, type FirstCalls, type IdempotentCall } from "../contract/idempotent-call.ts";
import type { ActiveMachine } from "./active-machines.ts";
import type { Verdict } from "./call.ts";
import type { Step } from "./step.ts";
import { keyOfEncoded } from "./command-decoding.ts";
import { ROWS_MISSING } from "../rows/stored-rows.ts";

const TAKES_NO_KEY = "this command takes no idempotencyKey";

/** A settlement without its place in the log. */
const outcomeCodec = tupleCodec(
  checkTuple(
    checkOneOf<readonly (Code | "")[]>("", ...codes.map(({ code }) => code)),
    checkBoolean,
    checkBytes(Infinity),
  ),
);

const IS_FINAL: Readonly<Record<Verdict["kind"], boolean>> = {
  refused: true,
  fault: true,
  tooLarge: true,
  unencodable: true,
  refusedForNow: false,
  notReady: false,
  outdated: false,
  reserved: false,
  skipped: false,
  skippedByOperator: false,
};

/** Returns where the first calls for `room` are kept; null if its commands take no key. */
function firstCallsOf({ definition, firstCalls }: ActiveMachine, room: string): FirstCalls | null {
  // The empty key of a keyed machine marks the commands of operators.
  return definition.positions !== undefined && room === "" ? null : firstCalls;
}

/** Returns null if the key is new. */
export function findRepeat(step: Step, active: ActiveMachine, room: string, call: IdempotentCall): Settlement | null {
  const firstCalls = firstCallsOf(active, room);
  if (firstCalls === null) return step.refused("BAD_COMMAND", TAKES_NO_KEY);
  const first = firstCalls.find(room, call, step.position.logTimeMs);
  if (first === undefined) return null;
  if (first[0] !== call.checksum) return step.refused("REFUSED", REUSED_KEY.machine);
  const [error, hasRevision, bytes] = outcomeCodec.decode(first[1]);
  // The first revision may be that of another group. A new one lets the caller's later reads see the first call.
  const revision = hasRevision ? ++step.position.revision : 0;
  return { error, bytes, revision, logTimeMs: step.position.logTimeMs };
}

/** Whether a call that waits for the log would only be answered from the first one, and so needs no memory. */
export function isKnownCall(active: ActiveMachine, bytes: Uint8Array, logTimeMs: number): boolean {
  const call = decodeIdempotentCall(bytes);
  if (call === null) return false;
  const room = keyOfEncoded(active, call.command);
  try {
    return firstCallsOf(active, room)?.find(room, call, logTimeMs) !== undefined;
  } catch (error) {
    // Its row is on the way from the disk.
    if (error === ROWS_MISSING) return false;
    throw error;
  }
}

/** @param ending - what `callMachine` has returned. */
export function remember(
  step: Step,
  active: ActiveMachine,
  room: string,
  call: IdempotentCall,
  ending: Uint8Array | Verdict,
  { error, revision, bytes }: Settlement,
): void {
  if ("kind" in ending && !IS_FINAL[ending.kind]) return;
  active.firstCalls!.add(room, call, outcomeCodec.encode([error, revision > 0, bytes]), step.at(active));
}
