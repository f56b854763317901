/** Tells a failure of one replica from a fault of a command. Only the fault may become the command's result (rule 28). */
import { isResourceFailure, reasonOf } from "@quorate/base";
import { rulesOf } from "./log-rules.ts";

/** A machine's file may import another copy of this package, so a class cannot identify the error. */
const FAILED = Symbol.for("quorate.replica-failure");
/** How many wrapped errors (`cause`) are searched. */
const CAUSES_MAX = 8;
/** SQLite's primary result codes BUSY, NOMEM, READONLY, IOERR, CORRUPT, FULL, CANTOPEN and NOTADB. */
const SQLITE_IO_CODES: readonly number[] = [5, 7, 8, 10, 11, 13, 14, 26];

type Thrown = Readonly<Record<string | symbol, unknown>>;

/**
 * Ends a call of a state machine or reducer because of a problem that other replicas may not have, such as a full disk.
 * This replica halts, and loads a snapshot from a peer that has applied the command. The caller gets that peer's result.
 * If all replicas fail, they skip the command, and the caller gets `MACHINE_FAULT`.
 *
 * @param cause - an error or a text, for the node's log.
 * @example
 * ```ts
 * import { failReplica } from "quorate";
 *
 * export function allocate(bytes: number): Uint8Array {
 *   try {
 *     return new Uint8Array(bytes);
 *   } catch (error) {
 *     return failReplica(error);
 *   }
 * }
 * ```
 */
export function failReplica(cause: unknown): never {
  throw Object.assign(new Error(`this replica has failed: ${reasonOf(cause)}`, { cause }), { [FAILED]: true });
}

/**
 * Whether another replica may complete the call that has thrown `error`.
 *
 * @param logVersion - required wherever the answer affects the state or a result, so that old entries replay alike.
 */
export function isReplicaFailure(error: unknown, logVersion?: number): boolean {
  if (isResourceFailure(error)) return true;
  const { haltsOnIoErrors } = rulesOf(logVersion);
  try {
    let cause = error;
    // Not `instanceof Error`: under some test runners, Node's own errors come from another realm.
    for (let depth = 0; depth < CAUSES_MAX && typeof cause === "object" && cause !== null; depth++) {
      const thrown = cause as Thrown;
      if (thrown[FAILED] === true || (haltsOnIoErrors && isIoError(thrown))) return true;
      cause = thrown["cause"];
    }
    return false;
  } catch {
    // A machine can throw anything, also an object whose getters throw.
    return false;
  }
}

/** Even a missing file may be missing on one node only, so every failed system call counts. */
function isIoError({ code, syscall, errcode }: Thrown): boolean {
  if (code === "ERR_SQLITE_ERROR") return typeof errcode === "number" && SQLITE_IO_CODES.includes(errcode & 0xff);
  return typeof code === "string" && typeof syscall === "string";
}
