/** Checks the fields of a request for locks. Its errors do not quote a field's text, which may be an `id` or a `requestId`. */
import { type argument, nearestName } from "@quorate/base";
import { badRequest } from "./failures.ts";

type Fields = Readonly<Record<string, unknown>>;

/** What the Node client, our replies and other lock services call our fields. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  lock: ["name", "key", "resource"],
  waitMs: ["timeoutMs", "blocking", "ifAvailable"],
  requestId: ["idempotencyKey", "uuid"],
  owner: ["holder", "value"],
  shared: ["mode"],
  id: ["lease", "token"],
  knownToken: ["token"],
};

/** Returns the fields of `input` without those that are null. Throws if one is missing, unknown or invalid. */
export function checkFields(input: unknown, rules: Readonly<Record<string, argument.ArgumentRule>>): Fields {
  if (!isObject(input)) {
    const advice = typeof input === "string" ? " If it was encoded as JSON twice, encode it once." : "";
    throw badRequest(`The body must be an object, not ${describeValue(input)}.${advice}`);
  }
  // No valid field lies deeper than `permits.take`.
  const fields = dropNulls(input, (value) => (isObject(value) ? dropNulls(value, (inner) => inner) : value));
  // An unknown field comes first, since it often explains a missing one.
  const unknown = Object.keys(fields).find((name) => !Object.hasOwn(rules, name));
  if (unknown !== undefined) throw badRequest(describeUnknown(unknown, Object.keys(rules), fields));
  for (const [name, rule] of Object.entries(rules)) {
    const value = fields[name];
    const expected = rule(value);
    if (expected === "") continue;
    if (value === undefined) throw badRequest(`The field ${name} is missing. It must be ${expected}.`);
    const given = typeof value === "object" ? "" : ` Given: ${describeValue(value)}.`;
    throw badRequest(`The field ${name} must be ${expected}.${given}`);
  }
  return fields;
}

/** Quotes the name of a field, unless it is long enough to be a secret that has slipped into this place. */
export function showFieldName(name: string): string {
  return name.length <= 24 ? JSON.stringify(name) : `with a name of ${name.length} characters`;
}

function describeUnknown(name: string, known: readonly string[], fields: Fields): string {
  const absent = known.filter((each) => fields[each] === undefined);
  const isOtherName = (each: string): boolean => nearestName(name, OTHER_NAMES[each] ?? []) !== undefined;
  const meant = absent.find(isOtherName) ?? nearestName(name, absent);
  const hint = meant === undefined ? "" : ` Did you mean "${meant}"${meant.endsWith("Ms") ? ", in milliseconds" : ""}?`;
  return `The field ${showFieldName(name)} is unknown.${hint} This request has the fields ${known.join(", ")}.`;
}

function describeValue(value: unknown): string {
  if (typeof value === "string") return `a string of ${value.length} characters`;
  if (Array.isArray(value)) return "a list";
  return typeof value === "number" ? "a number" : String(value);
}

function dropNulls(fields: Fields, map: (value: unknown) => unknown): Fields {
  const present = Object.entries(fields).filter(([, value]) => value !== null);
  return Object.fromEntries(present.map(([name, value]) => [name, map(value)]));
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
