import * as argument from "./arguments.ts";

/** A [Standard Schema](https://standardschema.dev), as Zod, Valibot and ArkType make them. It must be synchronous. */
export interface Schema<In = unknown, Out = In> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Out> | Promise<Validated<Out>>;
    readonly types?: { readonly input: In; readonly output: Out } | undefined;
  };
}

type Validated<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

const VENDOR = "quorate";

/**
 * Returns a schema that only states a type, and checks nothing.
 *
 * @example
 * ```ts
 * import { queue, typed } from "quorate";
 *
 * export const mails = queue({ name: "mails", job: typed<{ to: string }>() });
 * ```
 */
export function typed<T>(): Schema<T> {
  argument.checkArguments("typed", {}, arguments);
  const standard = { vendor: VENDOR, validate: (value: unknown) => ({ value: value as T }) };
  return { "~standard": standard };
}

/** Whether `typed` has made it, perhaps in another copy of this package. */
export function checksNothing(schema: Schema<unknown, unknown>): boolean {
  return (schema["~standard"] as { readonly vendor?: unknown }).vendor === VENDOR;
}

export function isSchema(value: unknown): boolean {
  return typeof (value as Partial<Schema> | null | undefined)?.["~standard"]?.validate === "function";
}

/** Returns the output of `schema`, or calls `fail` with its first complaint. */
export function validate<T>(schema: Schema<unknown, T>, value: unknown, fail: (complaint: string) => never): T {
  const result = schema["~standard"].validate(value);
  if ("then" in result) return fail("its schema is asynchronous, which is not supported");
  if (result.issues === undefined) return result.value;
  const { message = "it is invalid", path = [] } = result.issues[0] ?? {};
  const place = path.map((step) => String(typeof step === "object" ? step.key : step)).join(".");
  return fail(place === "" ? message : `${place}: ${message}`);
}
