/** Bundles contain this file, so it uses little of the other packages. */
import { nearestName, QuorateError } from "@quorate/base";

const NAME = /^[A-Za-z][\w-]{0,47}$/u;

/** Checks the name of a definition, and that it has no field but `known`. Returns a function that refuses it. */
export function checkDefinition(kind: string, given: unknown, known: readonly string[]): (why: string) => never {
  const { name } = (given ?? {}) as { readonly name?: unknown };
  const fail = (why: string): never => {
    const subject = typeof name === "string" ? `${kind} ${JSON.stringify(name)}` : kind;
    throw new QuorateError("BAD_OPTION", `${subject}: ${why}.`, { outcome: "not-applied" });
  };
  if (typeof name !== "string" || !NAME.test(name))
    fail("the name must have 1 to 48 letters, digits, hyphens and underscores, and begin with a letter");
  const unknown = Object.keys(given as object).find((field) => !known.includes(field));
  if (unknown === undefined) return fail;
  const meant = nearestName(unknown, known);
  const hint = meant === undefined ? `Known are ${known.join(", ")}` : `The nearest name is "${meant}"`;
  return fail(`there is no field ${JSON.stringify(unknown)}. ${hint}`);
}

export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}
