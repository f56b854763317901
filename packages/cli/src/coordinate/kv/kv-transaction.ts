import { inputName, readInput } from "@quorate/io";
import { converted, fields, flag, listOf, optional, readJson, type Refuse, text, wholeNumber } from "@quorate/io/json";
import { compare, type Condition, type Operation, operation, type OperationResult } from "@quorate/kv";

import { key, TTL_FIELDS, ttlMsOf, VALUE_FIELDS, valueOf } from "./kv-fields.ts";
import { jsonValue } from "./kv-value.ts";

/** A transaction that was parsed from the input of `quorate kv txn`. */
export interface ParsedTransaction {
  readonly when: readonly Condition[];
  readonly operations: readonly Operation[];
  readonly otherwise: readonly Operation[];
}

/** Far more than fits into one command. */
const FILE_BYTES_MAX = 64 * 2 ** 20;

/** The fields that each operation takes besides its own. */
const FIELDS_OF: Readonly<Record<string, readonly string[]>> = {
  put: ["value", "base64", "ttlMs", "ttl"],
  delete: [],
  deletePrefix: [],
  increment: ["by"],
  get: [],
};

// A guard that is null is refused, not skipped: the script that wrote the file found no value for it.
const conditionFields = fields({
  key: optional(key),
  absent: optional(flag),
  modRevision: optional(wholeNumber(0)),
  ...VALUE_FIELDS,
  lock: optional(
    converted(text, (name, refuse) =>
      name.length >= 1 && name.length <= 256 ? name : refuse("must have 1 to 256 characters"),
    ),
  ),
  token: optional(wholeNumber(1)),
});

/** One object may have several conditions, which must all hold. */
const conditions = converted(conditionFields, (given, refuse: Refuse): Condition[] => {
  const { key: name, absent, modRevision, lock, token } = given;
  if ((lock === undefined) !== (token === undefined)) refuse(`"lock" and "token" must be given together`);
  const onLock = lock === undefined ? [] : [compare.lockHeld(lock, token!)];
  const hasValue = given.value !== undefined || given.base64 !== undefined;
  const hasTest = hasValue || absent !== undefined || modRevision !== undefined;
  if (name === undefined) return hasTest || lock === undefined ? refuse(`no "key" in the condition`) : onLock;
  if (!hasTest) refuse(`no "value", "base64", "absent" or "modRevision" in the condition`);
  // `kv get --json` prints an absent key as "value": null and "modRevision": 0.
  const isAbsent = (absent === true || modRevision === 0) && (given.value ?? given.base64 ?? null) === null;
  return [
    ...onLock,
    ...(absent === undefined ? [] : [absent ? compare.absent(name) : compare.present(name)]),
    ...(modRevision === undefined ? [] : [compare.modRevision(name, "=", modRevision)]),
    ...(hasValue && !isAbsent ? [compare.value(name, "=", valueOf(given, refuse))] : []),
  ];
});

const operationFields = fields({
  put: optional(key),
  ...VALUE_FIELDS,
  ...TTL_FIELDS,
  delete: optional(key),
  deletePrefix: optional(
    converted(text, (prefix, refuse) =>
      prefix === "" ? refuse("must not be empty. To delete all keys, run: quorate kv del --all") : prefix,
    ),
  ),
  increment: optional(key),
  by: optional(wholeNumber(-Number.MAX_SAFE_INTEGER)),
  get: optional(key),
});

const oneOperation = converted(operationFields, (given, refuse: Refuse): Operation => {
  const names = Object.entries(given).flatMap(([name, value]) => (value === null ? [] : [name]));
  const [kind, second] = names.filter((name) => name in FIELDS_OF);
  if (kind === undefined) refuse("no operation in this object: give put, delete, deletePrefix, increment or get");
  if (second !== undefined) refuse(`"${kind}" and "${second}" are two operations: give each its own object`);
  const stray = names.find((name) => name !== kind && !FIELDS_OF[kind]!.includes(name));
  if (stray !== undefined) refuse(`"${kind}" takes no "${stray}"`);
  if (given.put !== undefined)
    return operation.put(given.put, valueOf(given, refuse), { ttlMs: ttlMsOf(given, refuse) });
  if (given.delete !== undefined) return operation.delete(given.delete);
  if (given.deletePrefix !== undefined) return operation.deleteRange({ prefix: given.deletePrefix });
  if (given.increment !== undefined) return operation.increment(given.increment, given.by);
  return operation.get(given.get!);
});

const transaction = fields({
  when: optional(listOf(conditions), []),
  do: optional(listOf(oneOperation), []),
  otherwise: optional(listOf(oneOperation), []),
});

/**
 * Reads a transaction from a file, or from standard input for `-`.
 *
 * @throws QuorateError `BAD_OPTION` if it is not valid.
 */
export async function readTransaction(file: string): Promise<ParsedTransaction> {
  const source = { file: inputName(file), text: await readInput(file, FILE_BYTES_MAX) };
  const given = readJson(source, transaction);
  return { when: given.when.flat(), operations: given.do, otherwise: given.otherwise };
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
