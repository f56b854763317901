/** Converts between jobs and the values of their keys. */
import { describeThrown } from "@quorate/base";
import {
  compare,
  type JobKeys,
  KV_LIMITS,
  type KvEntry,
  type Operation,
  operation,
  type OperationResult,
} from "@quorate/kv";
import type { FailedJob } from "./job.ts";

/** The failed list keeps this many characters of an error. */
const ERROR_LENGTH_MAX = 4_000;

/** Returns the data of a job, or the error if its key holds no JSON. */
export function parseJob(entry: KvEntry): { readonly data: unknown } | Error {
  try {
    return { data: JSON.parse(entry.text) };
  } catch (cause) {
    return new Error(`the job in ${entry.key} is not JSON: ${describeThrown(cause)}`, { cause });
  }
}

/** Returns the operations that put the job `entry` on the failed list. */
export function storeFailure(keys: JobKeys, entry: KvEntry, { message }: Error): readonly Operation[] {
  const name = keys.nameOf(entry.key);
  const error = describeThrown(message).slice(0, ERROR_LENGTH_MAX);
  // Use the stored text, because the handler may have changed the data.
  const whole = parseJob(entry) instanceof Error ? null : `{"data":${entry.text},"error":${JSON.stringify(error)}}`;
  if (whole !== null && new TextEncoder().encode(whole).length <= KV_LIMITS.valueBytesMax)
    return [operation.put(keys.failedKey(name), whole)];
  const dataKey = keys.failedDataKey(name);
  return [operation.put(keys.failedKey(name), JSON.stringify({ error, dataKey })), operation.put(dataKey, entry.value)];
}

/** Returns the operations that delete a job, waiting or failed, but not its claim. */
export function removeJob(keys: JobKeys, name: string): readonly Operation[] {
  const all = [
    keys.jobKey(name),
    keys.failedKey(name),
    keys.failedDataKey(name),
    keys.attemptsKey(name),
    keys.reportedKey(name),
  ];
  return all.map((key) => operation.delete(key));
}

/** @param results - begin with those of `removeJob`. */
export function hasRemovedJob(results: readonly OperationResult[]): boolean {
  return results.slice(0, 2).some((result) => result.kind === "delete" && result.count > 0);
}

/** Returns the operations that take its label from a job, unless another job has it by now. */
export function removeLabel(keys: JobKeys, name: string, label: string | undefined): readonly Operation[] {
  if (label === undefined) return [];
  const index = keys.indexKey(label);
  return [
    operation.delete(keys.labelKey(name)),
    operation.transaction([compare.value(index, "=", name)], [operation.delete(index)]),
  ];
}

/** Returns the job of a record in the failed list as JSON; undefined if the record has no job. */
export function dataOfFailure(record: KvEntry): string | undefined {
  const parsed = parseJob(record);
  return parsed instanceof Error ? undefined : JSON.stringify((parsed.data as FailedJob | null)?.data);
}

/** Returns the operations among what a handler returned. It may be any value, such as rows of a table. */
export function operationsIn(returned: unknown): readonly Operation[] {
  return (Array.isArray(returned) ? (returned as unknown[]) : [returned]).filter(isOperation);
}

/** A field that each kind of operation has. */
const OPERATION_FIELDS: Readonly<Record<Operation["command"]["kind"], string>> = {
  put: "ttlMs",
  delete: "range",
  compareAndSet: "expected",
  increment: "by",
  append: "tail",
  range: "range",
  transaction: "otherwise",
};

function isOperation(value: unknown): value is Operation {
  const command = (value as Partial<Operation> | null | undefined)?.command;
  if (typeof command !== "object" || command === null || Object.keys(value as object).length !== 1) return false;
  return Object.hasOwn(OPERATION_FIELDS, command.kind) && OPERATION_FIELDS[command.kind] in command;
}
