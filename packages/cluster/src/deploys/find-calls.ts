/** Finds the calls of deployed rooms in a command: its own, the parts of a transaction, or an effect. */
import { APP_MACHINE, type AppCall, checkCall, describeOnce, isOnceRunRecord, resultKeysOf } from "@quorate/app";
import { decodeCbor, encodeCbor, isResourceFailure } from "@quorate/base";
import {
  type Claimant,
  EFFECTS_MACHINE,
  effectsCommands,
  hasParts,
  innerOfEffect,
  innerOfTransaction,
  isRunRecordPiece,
  isWeak,
  KEY_LENGTH_MAX,
  mayHaveParts,
  RANGES_MACHINE,
  type RangesCommand,
  rangesCommands,
} from "@quorate/keyed";
import { machineNameOf } from "@quorate/machine";
import { roomOfRoutingKey } from "@quorate/ranges";

export interface Call {
  readonly key: string;
  readonly method: string;
  /** Its command for `quorate.app`; null for a timer. */
  readonly bytes: Uint8Array | null;
  readonly hasIdempotencyKey?: boolean;
}

export interface TransactionStep {
  readonly claimant: Claimant | null;
  /** Whether it leaves an intent on its rooms. */
  readonly reserves: boolean;
  /** Its checked reads of deployed rooms. */
  readonly reads: readonly { readonly key: string; readonly revision: number }[];
}

export type LockChange = Extract<RangesCommand, { kind: "resolve" | "claim" }>;
export type Unclaim = Extract<RangesCommand, { kind: "unclaim" }>;

export interface Calls {
  readonly calls: readonly Call[];
  readonly isDelivery?: true;
  readonly transaction?: TransactionStep;
  /** For a call with an idempotency key: the rows that may have its result. */
  readonly resultKeys?: readonly string[];
  /** Set for a transaction that another group has aborted. The log may not reach these calls. */
  readonly mayBeNeedless?: boolean;
  /** When a transaction with a full claim began. */
  readonly claimSinceMs?: number | null;
  /** Returns the command in which the first calls are replaced by these. */
  rebuild(replacements: readonly Uint8Array[]): Uint8Array;
}

const FORGED = new Error("only the leader makes outcomes");
const onlyOne = ([replacement]: readonly Uint8Array[]): Uint8Array => replacement!;

/** Returns null if the command has none, and `forged` if it has what only the leader may make (deploy rule 16). */
export function findCalls(address: string, command: Uint8Array): Calls | "forged" | null {
  try {
    const machine = machineNameOf(address);
    if (machine === RANGES_MACHINE) return mayHaveParts(command) ? findInTransaction(command) : null;
    if (machine === EFFECTS_MACHINE) return findInEffect(command);
    const call = machine === APP_MACHINE ? callOf(command) : null;
    if (call?.hasIdempotencyKey === true) return wrapOnce(call, command);
    return call && { calls: [call], rebuild: onlyOne };
  } catch (error) {
    // The log decodes it in the same way, and tells the sender what is wrong.
    return error === FORGED || isResourceFailure(error) ? "forged" : null;
  }
}

/** Whether `findCalls` or `findLockChange` may find anything in a command to `address`. */
export function mayCarryCalls(address: string): boolean {
  return [RANGES_MACHINE, EFFECTS_MACHINE, APP_MACHINE].includes(machineNameOf(address));
}

/** Returns the command if it ends an intent, or adds or ends a claim; otherwise null. */
export function findLockChange(address: string, command: Uint8Array): LockChange | Unclaim | null {
  if (machineNameOf(address) !== RANGES_MACHINE || mayHaveParts(command)) return null;
  try {
    const step = rangesCommands.decode(command);
    return step.kind === "resolve" || step.kind === "claim" || step.kind === "unclaim" ? step : null;
  } catch {
    // The log tells the sender what is wrong.
    return null;
  }
}

/** Describes a call with an idempotency key (deploy rule 30). */
function wrapOnce(call: Call, command: Uint8Array): Calls {
  const once = describeOnce(...(decodeCbor(command) as readonly [string, AppCall]));
  return {
    calls: [call],
    resultKeys: resultKeysOf(once[0]),
    rebuild([replacement]) {
      const [key, record] = decodeCbor(replacement!) as readonly [string, Uint8Array];
      return encodeCbor([key, { once, outcome: record }]);
    },
  };
}

function findInTransaction(command: Uint8Array): Calls | null {
  const step = rangesCommands.decode(command);
  if (!hasParts(step)) return null;
  const [calls, carriers]: [Call[], object[]] = [[], []];
  for (const inner of innerOfTransaction(step)) {
    const call = machineNameOf(inner.address) === APP_MACHINE ? callOf(inner.command) : null;
    if (call === null) continue;
    calls.push(call);
    carriers.push(inner);
  }
  if (calls.length === 0) return null;
  const reads: TransactionStep["reads"][number][] = [];
  for (const part of step.parts)
    if (part.kind === "read" && part.machine === APP_MACHINE)
      reads.push({ key: roomOfRoutingKey(part.span.from), revision: part.revision });
  return {
    calls,
    transaction: { claimant: step.claimant, reserves: step.kind === "reserve", reads },
    claimSinceMs: step.claimant === null || isWeak(step.claimant) ? null : step.claimant.sinceMs,
    mayBeNeedless: step.kind === "decide" && step.abort !== null,
    rebuild(replacements) {
      let count = 0;
      const parts = step.parts.map((part) =>
        part === carriers[count] && count < replacements.length ? { ...part, command: replacements[count++]! } : part,
      );
      return rangesCommands.encode({ ...step, parts });
    },
  };
}

function findInEffect(command: Uint8Array): Calls | null {
  const effect = effectsCommands.decode(command);
  if (effect.kind !== "deliver") return null;
  const inner = innerOfEffect(effect)[0]!;
  const call = machineNameOf(inner.address) === APP_MACHINE ? callOf(inner.command) : null;
  const rebuild = ([bytes]: readonly Uint8Array[]): Uint8Array => effectsCommands.encode({ ...effect, bytes: bytes! });
  return call && { calls: [call], isDelivery: true, rebuild };
}

/** Returns null for the command of an operator, and throws for a malformed one. */
function callOf(bytes: Uint8Array): Call | null {
  const [key, command, ...rest] = decodeCbor(bytes) as readonly unknown[];
  if (key === "" ? isRunRecordPiece(command) : command instanceof Uint8Array || isOnceRunRecord(command)) throw FORGED;
  if (key === "") return null;
  if (typeof key !== "string" || key.length > KEY_LENGTH_MAX || rest.length > 0) throw new TypeError("not a call");
  const [method, , , idempotencyKey] = checkCall(command);
  return { key, method, bytes, hasIdempotencyKey: idempotencyKey !== undefined };
}
