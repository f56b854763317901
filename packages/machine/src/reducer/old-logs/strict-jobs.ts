import { describePath } from "@quorate/base";

/**
 * The rule of log version 6, which its entries need for good: names the first part of a job that JSON would change or
 * drop, even if no data is lost. Returns "" if there is none. Its words are stored in results, so nothing here may change.
 */
export function findJsonChange(job: unknown): string {
  const path: string[] = [];
  const ancestors = new Set<object>();
  const visit = (given: unknown, isField: boolean): string => {
    // The `toJSON` of a Buffer is Node's choice, not the program's.
    if (ArrayBuffer.isView(given)) return describeInstance(given);
    const { toJSON } = (given ?? {}) as { readonly toJSON?: unknown };
    const value: unknown = typeof toJSON === "function" ? toJSON.call(given, path.at(-1) ?? "") : given;
    if (value === null && Object.prototype.toString.call(given) === "[object Date]") return "an invalid Date";
    if (value === undefined) return isField ? "" : "undefined";
    if (value === null || typeof value === "string" || typeof value === "boolean") return "";
    if (typeof value === "number") return Number.isFinite(value) ? "" : String(value);
    if (typeof value !== "object") return `a ${typeof value}`;
    if (ancestors.has(value)) return "a circular reference";
    const isArray = Array.isArray(value);
    // Test runners such as Jest have an `Object.prototype` of their own.
    const prototype = Object.getPrototypeOf(value) as object | null;
    if (!isArray && prototype !== null && Object.getPrototypeOf(prototype) !== null) return describeInstance(value);
    const keys = Object.keys(value);
    if (isArray && (keys.length !== value.length || (keys.at(-1) ?? "-1") !== String(value.length - 1)))
      return "an array with holes or named fields";
    ancestors.add(value);
    for (const key of keys) {
      path.push(key);
      const loss = visit((value as Record<string, unknown>)[key], !isArray);
      if (loss !== "") return loss;
      path.pop();
    }
    ancestors.delete(value);
    return "";
  };
  const loss = visit(job, false);
  if (loss === "") return "";
  return `job${describePath(path)} is ${loss}, which JSON cannot keep. Use plain objects, arrays, strings and finite numbers`;
}

function describeInstance(value: object): string {
  const { constructor } = value as { readonly constructor?: { readonly name: string } };
  return `an instance of ${constructor?.name || "a class"}`;
}
