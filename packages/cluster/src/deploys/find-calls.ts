/** Finds the calls of deployed rooms in a command: its own, the parts of a transaction, or an effect. */
import { APP_MACHINE, type AppCall, checkCall, describeOnce, isOnceOutcome } from "@quorate/app";
import { decodeCbor, encodeCbor, isResourceFailure } from "@quorate/base";
import {
  EFFECTS_MACHINE,
  effectsCommands,
  hasParts,
  innerOfEffect,
  innerOfTransaction,
  isOutcomePiece,
  isWeak,
  KEY_LENGTH_MAX,
  machineNameOf,
  mayHaveParts,
  RANGES_MACHINE,
  rangesCommands,
} from "@quorate/machine";

export interface Call {
  readonly key: string;
  readonly method: string;
  /** Its command for `quorate.app`; null for a timer. */
  readonly bytes: Uint8Array | null;
  readonly hasIdempotencyKey?: boolean;
}

export interface Calls {
  readonly calls: readonly Call[];
  readonly isDelivery?: true;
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
    return call && { calls: [call], rebuild: call.hasIdempotencyKey === true ? wrapOnce(command) : onlyOne };
  } catch (error) {
    // The log decodes it in the same way, and tells the sender what is wrong.
    return error === FORGED || isResourceFailure(error) ? "forged" : null;
  }
}

/** Returns the `rebuild` of a call with an idempotency key (deploy rule 30). */
function wrapOnce(command: Uint8Array): Calls["rebuild"] {
  const once = describeOnce(...(decodeCbor(command) as readonly [string, AppCall]));
  return ([replacement]) => {
    const [key, outcome] = decodeCbor(replacement!) as readonly [string, Uint8Array];
    return encodeCbor([key, { once, outcome }]);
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
  return {
    calls,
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
  if (key === "" ? isOutcomePiece(command) : command instanceof Uint8Array || isOnceOutcome(command)) throw FORGED;
  if (key === "") return null;
  if (typeof key !== "string" || key.length > KEY_LENGTH_MAX || rest.length > 0) throw new TypeError("not a call");
  const [method, , , idempotencyKey] = checkCall(command);
  return { key, method, bytes, hasIdempotencyKey: idempotencyKey !== undefined };
}
