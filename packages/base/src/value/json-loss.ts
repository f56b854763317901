/**
 * Finds the data in a job that its worker would not get. JSON may change the form of a value, as long as its content
 * arrives: an instance of a class becomes its fields, a `toJSON` is a wanted change, and a method is not data.
 *
 * From log version 7 on, this decides the results of reducers, so other rules need a new log version. It accepts
 * all that log version 6 accepts.
 */
import { describePath } from "./flaws.ts";
import { isResourceFailure } from "../resource-failure.ts";

/** Their content is in no field. Tags also identify the objects of another realm, and those of subclasses. */
const OPAQUE_TAG =
  /^(?:(?:Weak)?(?:Map|Set)|WeakRef|Error|RegExp|Promise|(?:Shared)?ArrayBuffer|DataView|BigInt|Symbol|Date)$/u;
const ARRAY_INDEX = /^(?:0|[1-9]\d*)$/u;
/** The words of V8 and TypeScript, of esbuild, and of Babel. */
const PRIVATE_FIELD_ERROR = /private (?:member|field|element)/iu;

const READS_FIELD = new Error("the getter derives its value");
/** Stops a getter at its first use of a public member, before it can change anything. */
const PROBE: object = new Proxy({}, new Proxy({}, { get: () => stopGetter }));

/** Names the first part of a job whose data JSON would lose; returns "" if there is none. */
export function findJsonLoss(job: unknown): string {
  const path: string[] = [];
  const ancestors = new Set<object>();
  const visit = (given: unknown, place: "job" | "field" | "item"): string => {
    const { toJSON } = (given ?? {}) as { readonly toJSON?: unknown };
    const value = unbox(typeof toJSON === "function" ? toJSON.call(given, path.at(-1) ?? "") : given);
    if (value === null && tagOf(given) === "Date") return "an invalid Date";
    if (value === undefined) return place === "job" ? "undefined" : "";
    if (value === null || typeof value === "string" || typeof value === "boolean") return "";
    if (typeof value === "number") return Number.isFinite(value) ? "" : String(value);
    if (typeof value === "function" && place === "field") return "";
    if (typeof value !== "object") return `a ${typeof value}`;
    if (ancestors.has(value)) return "a circular reference";
    const isArray = Array.isArray(value);
    const keys = Object.keys(value);
    // Named fields come after the indexes.
    if (isArray && !ARRAY_INDEX.test(keys.at(-1) ?? "0")) return "an array with named fields";
    const hidden = isArray ? "" : findHiddenContent(value, keys.length);
    if (hidden !== "") return hidden;
    ancestors.add(value);
    for (const key of keys) {
      path.push(key);
      const loss = visit((value as Record<string, unknown>)[key], isArray ? "item" : "field");
      if (loss !== "") return loss;
      path.pop();
    }
    ancestors.delete(value);
    return "";
  };
  const loss = visit(job, "job");
  if (loss === "") return "";
  return `job${describePath(path)} is ${loss}, which JSON cannot keep. Use plain objects, arrays, strings and finite numbers`;
}

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

function unbox(value: unknown): unknown {
  if (typeof value !== "object" || value === null || isPlain(value)) return value;
  const tag = tagOf(value);
  return tag === "Number" || tag === "String" || tag === "Boolean" ? value.valueOf() : value;
}

/** Test runners such as Jest have an `Object.prototype` of their own. */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Describes an object that has data outside of its own fields; returns "" for any other. */
function findHiddenContent(value: object, fieldCount: number): string {
  if (isPlain(value)) return "";
  const tag = tagOf(value);
  if (OPAQUE_TAG.test(tag)) return describeInstance(value);
  if (ArrayBuffer.isView(value)) return "";
  // The platform's other classes, such as `Headers` or an iterator.
  if (tag !== "Object" && fieldCount === 0) return describeInstance(value);
  const seen = new Set(Object.getOwnPropertyNames(value));
  for (let heir = value; !isPlain(heir); heir = Object.getPrototypeOf(heir) as object) {
    const prototype = Object.getPrototypeOf(heir) as object;
    const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
    // A value in the prototype of a class is a constant of the program.
    const isClass = members.some(([, member]) => typeof member.value === "function");
    for (const [name, member] of members) {
      if (seen.has(name)) continue;
      seen.add(name);
      if (readsPrivateField(member)) return `${describeInstance(value)} whose ${JSON.stringify(name)} is private`;
      if (!isClass && member.value !== undefined) return `an object that inherits ${JSON.stringify(name)}`;
    }
  }
  return "";
}

/** A getter that begins with a private field fails on any other object. One that derives its value reaches `PROBE`. */
function readsPrivateField(member: PropertyDescriptor): boolean {
  try {
    member.get?.call(PROBE);
    return false;
  } catch (error) {
    if (isResourceFailure(error)) throw error;
    return PRIVATE_FIELD_ERROR.test((error as Partial<Error> | null)?.message ?? "");
  }
}

function stopGetter(): never {
  throw READS_FIELD;
}

function describeInstance(value: object): string {
  const { constructor } = value as { readonly constructor?: { readonly name: string } };
  return `an instance of ${constructor?.name || "a class"}`;
}
