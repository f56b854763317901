import { CheckError } from "../errors.ts";
import type { Scalar, Value } from "../operation.ts";
import { badLineError, type HistoryLine, type WrittenEvent } from "./line-reader.ts";

const FIELD_NAMES = ["process", "type", "f", "key", "value", "error"] as const;

/** The fields that decide a verdict. Others, such as `time` and `node`, are notes of the recorder. */
export type EventFields = { readonly [Name in (typeof FIELD_NAMES)[number]]?: unknown };

/** Picks the fields of an event, in any letter case. */
export function fieldsOf({ fields, text, line }: WrittenEvent): EventFields {
  const picked: Record<string, unknown> = {};
  for (const [written, value] of fields) {
    const name = written.trim().toLowerCase();
    if (!(FIELD_NAMES as readonly string[]).includes(name)) continue;
    if (name in picked) throw badLineError(line, `"${name}" only once`, text);
    picked[name] = value;
  }
  return picked;
}

/** Returns a string or keyword that names something, such as `ok` for `:ok`; empty for other values. */
export function nameOf(value: unknown): string {
  return typeof value === "string" ? value.trim().replace(/^:/, "").toLowerCase() : "";
}

/** Checks the fields of an event. Returns null for an event of the nemesis, which injects faults. */
export function checkEvent(fields: EventFields, { text, line }: WrittenEvent): HistoryLine | null {
  if (nameOf(fields.process) === "nemesis") return null;
  const process = /^\d+$/.test(nameOf(fields.process)) ? Number(fields.process) : fields.process;
  if (typeof process !== "number" || !Number.isSafeInteger(process) || process < 0)
    throw badLineError(line, `a "process" of 0 or more`, text);
  const f = nameOf(fields.f);
  if ((f === "" || f === "txn") && Array.isArray(fields.value) && fields.value.some(Array.isArray)) {
    const why = "this is a history of transactions, which needs --model list-append, or readTransactions in a program";
    throw new CheckError("BAD_MODEL", why, line);
  }
  if (f === "") throw badLineError(line, `the name of a function as "f"`, text);
  const { key = "" } = fields;
  if (typeof key !== "string" && !Number.isSafeInteger(key))
    throw badLineError(line, `a string or a whole number as "key"`, text);
  const type = typeOf(fields, text, line);
  // The value of a `fail` or `info` is never used, and may be a whole exception.
  const value = type === "invoke" || type === "ok" ? (fields.value ?? null) : null;
  if (!isValue(value)) throw badLineError(line, `a scalar or a list of scalars as "value"`, text);
  return { process, type, f, key: String(key), value };
}

function typeOf({ type, error }: EventFields, text: string, line: number): HistoryLine["type"] {
  switch (nameOf(type)) {
    case "invoke":
      return "invoke";
    case "ok":
      return "ok";
    case "fail":
      return error === undefined || error === null ? "fail" : "not-applied";
    case "info":
      return "unknown";
    default:
      throw badLineError(line, `a "type" of invoke, ok, fail or info`, text);
  }
}

function isValue(value: unknown): value is Value {
  return Array.isArray(value) ? value.every(isScalar) : isScalar(value);
}

export function isScalar(value: unknown): value is Scalar {
  return value === null || typeof value === "string" || typeof value === "number" || typeof value === "boolean";
}
