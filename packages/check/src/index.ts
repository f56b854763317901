/**
 * `quorate/check`: checks the recorded history of any system. `check` decides linearizability, and `checkListAppend`
 * strict serializability (docs/low-level/checking-transactions.md).
 *
 * @example
 * ```ts
 * import { check, HistoryRecorder, kv } from "quorate/check";
 *
 * const recorder = new HistoryRecorder();
 * recorder.invoke(1, "put", "owner", "ann");
 * recorder.complete(1, "put", "owner", "ok");
 * recorder.invoke(2, "get", "owner", null);
 * recorder.complete(2, "get", "owner", "ok", null); // a stale read
 * console.log(check(recorder.history(), kv()).verdict);
 * ```
 * @packageDocumentation
 */

export { STEPS_MAX_DEFAULT } from "./budget.ts";
export { check, type CheckOptions, type CheckResult, type KeyResult } from "./check.ts";
export { CheckError, type CheckCode } from "./errors.ts";
export { type HistoryFormat, readHistory, type ReadHistory, type ReadHistoryOptions } from "./formats/read-history.ts";
export { readTransactions } from "./formats/read-transactions.ts";
export { type History, HistoryRecorder } from "./history.ts";
export type { Anomaly, AnomalyType, CycleType, KeyAnomalyType } from "./list-append/anomaly.ts";
export { checkListAppend, type ListAppendResult } from "./list-append/check-list-append.ts";
export type { ListStep, ListTransaction } from "./list-append/transaction.ts";
export { casRegister } from "./models/cas-register.ts";
export { kv } from "./models/kv.ts";
export { ILLEGAL, type Model } from "./models/model.ts";
export { mutex } from "./models/mutex.ts";
export { register } from "./models/register.ts";
export type { Operation, OperationOutcome, Scalar, Value } from "./operation.ts";
export type { Verdict } from "./verdict.ts";
export type { Witness } from "./witness.ts";
