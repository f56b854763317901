import { compare, type Condition, type Operation, operation, type OperationResult } from "@quorate/kv";
import { QuorateError } from "@quorate/machine";

import { valueFromJson, jsonValue } from "./kv-value.ts";

/** A transaction that was parsed from the input of `quorate kv txn`. */
export interface ParsedTransaction {
  readonly when: readonly Condition[];
  readonly operations: readonly Operation[];
  readonly otherwise: readonly Operation[];
}

type Fields = Readonly<Record<string, unknown>>;

/** Help text of `quorate kv txn`. */
export const TRANSACTION_HELP = `
The file has one JSON object. If all conditions in "when" are true, the operations in "do" run. If not, those in "otherwise" run.
  {"when": [{"key": "a", "value": "1"}, {"key": "b", "absent": true}, {"key": "c", "modRevision": 7},
            {"lock": "job", "token": 12}],
   "do": [{"put": "a", "value": "2", "ttlMs": 60000}, {"delete": "b"}, {"increment": "n", "by": 2}],
   "otherwise": [{"get": "a"}]}
The whole transaction is one atomic step. The exit code is 1 if a condition was false.`;

/**
 * Parses a transaction in JSON.
 *
 * @throws QuorateError `BAD_OPTION` if it is not valid.
 */
export function parseTransaction(text: string): ParsedTransaction {
  try {
    const { when = [], do: operations = [], otherwise = [], ...others } = JSON.parse(text) as Record<string, Fields[]>;
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw new TypeError(`unknown field "${unknown}"`);
    return {
      when: when.map(parseCondition),
      operations: operations.map(parseOperation),
      otherwise: otherwise.map(parseOperation),
    };
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    throw new QuorateError("BAD_OPTION", "not-applied", `the transaction is not valid: ${(error as Error).message}`);
  }
}

function parseCondition(fields: Fields): Condition {
  const { lock, token, key, absent, modRevision } = fields;
  if (typeof lock === "string" && typeof token === "number") return compare.lockHeld(lock, token);
  if (typeof key !== "string") throw new TypeError(`no "key" in the condition ${JSON.stringify(fields)}`);
  if (typeof absent === "boolean") return absent ? compare.absent(key) : compare.present(key);
  if (typeof modRevision === "number") return compare.modRevision(key, "=", modRevision);
  return compare.value(key, "=", valueFromJson(fields));
}

function parseOperation(fields: Fields): Operation {
  const { put, ttlMs, delete: deleted, deletePrefix, increment, by, get } = fields;
  if (typeof put === "string") {
    return operation.put(put, valueFromJson(fields), typeof ttlMs === "number" ? { ttlMs } : {});
  }
  if (typeof deleted === "string") return operation.delete(deleted);
  if (typeof deletePrefix === "string") return operation.deleteRange({ prefix: deletePrefix });
  if (typeof increment === "string") return operation.increment(increment, typeof by === "number" ? by : 1);
  if (typeof get === "string") return operation.get(get);
  throw new TypeError(`no operation in ${JSON.stringify(fields)}: give put, delete, deletePrefix, increment or get`);
}

/** Converts the result of one operation to JSON. */
export function resultToJson(result: OperationResult): unknown {
  switch (result.kind) {
    case "range":
      return { get: result.entries.map((entry) => ({ key: entry.key, ...jsonValue(entry) })) };
    case "delete":
      return { deleted: result.count };
    case "increment":
      return { value: result.value };
    default:
      return { done: result.kind };
  }
}
