import { type Check, checkInt, checkNumber, checkTuple } from "@quorate/base";

import type { LockRequest, Want } from "./lock-request.ts";
import type { LockRequestTable } from "./request-table.ts";

/**
 * Status of a lock request, as reported to its owner. `ClaimState` explains `queued`, `held` and
 * `revoked`.
 * - `delayed`: the request waits only because earlier holders disappeared without releasing its
 *   locks. These locks stay closed until `untilMs`, the end of the lock delay.
 * - `none`: the log has no such request. It never existed, was released, cancelled or removed by
 *   force, or its session has ended.
 */
export interface ClaimStatus {
  readonly claim: number;
  readonly state: "none" | "queued" | "delayed" | "held" | "revoked";
  /** Fencing token; 0 while the lock request is not held. */
  readonly token: number;
  /** Log time at which the state `delayed` or `revoked` ends, or the deadline of a held lock request; otherwise 0. */
  readonly untilMs: number;
}

const STATES = ["none", "queued", "delayed", "held", "revoked"] as const;
const NUMBER_MAX = Number.MAX_SAFE_INTEGER;

/** Encoded form of a `ClaimStatus`. */
export type StatusTuple = readonly [claim: number, state: number, token: number, untilMs: number];

/** Checks a `StatusTuple`. */
export const checkStatus: Check<StatusTuple> = checkTuple(
  checkInt(1, NUMBER_MAX),
  checkInt(0, STATES.length - 1),
  checkInt(0, NUMBER_MAX),
  checkNumber(0, Number.MAX_VALUE),
);

export function encodeStatus({ claim, state, token, untilMs }: ClaimStatus): StatusTuple {
  return [claim, STATES.indexOf(state), token, untilMs];
}

export function decodeStatus([claim, state, token, untilMs]: StatusTuple): ClaimStatus {
  return { claim, state: STATES[state]!, token, untilMs };
}

/** Returns the status of the lock request `id` of `session`. */
export function getRequestStatus(table: LockRequestTable, session: number, id: number): ClaimStatus {
  const request = table.find(session, id);
  if (request === null || request.state === "lost") return { claim: id, state: "none", token: 0, untilMs: 0 };
  if (request.state !== "queued")
    return { claim: id, state: request.state, token: request.token, untilMs: request.endsAtMs };
  const untilMs = findDelayEndMs(table, request.wants, request.sequence);
  return { claim: id, state: untilMs === 0 ? "queued" : "delayed", token: 0, untilMs };
}

/**
 * Returns the log time at which all lock delays that block a lock request have ended. Returns 0 if
 * anything else blocks the request too, or if nothing blocks it.
 *
 * @param sequence - sequence of the request; Infinity if it is not queued yet.
 */
export function findDelayEndMs(table: LockRequestTable, wants: readonly Want[], sequence: number): number {
  let untilMs = 0;
  for (const want of wants) {
    const lock = table.locks.get(want.lock);
    if (lock === undefined) continue;
    const first = lock.firstWaiting();
    if (first !== 0 && first !== sequence) return 0;
    if (lock.hasRoomFor(want)) continue;
    if (!lock.hasRoomAfterDelays(want)) return 0;
    for (const lost of lock.lost.keys()) untilMs = Math.max(untilMs, table.getRequest(lost).endsAtMs);
  }
  return untilMs;
}

/** Returns how `request` uses `lock`. Throws if the lock request is not for this lock. */
export function findWant(request: LockRequest, lock: string): Want {
  const foundWant = request.wants.find((want) => want.lock === lock);
  if (foundWant === undefined)
    throw new Error(`lock ${lock} names lock request ${request.sequence}, which does not want it`);
  return foundWant;
}
