import { nearestName } from "@quorate/base";
import * as v from "valibot";

import { normalName, Numeral } from "./values.ts";

/** Checks a value from {@link readJson}, and converts it to a `T`. */
export type Schema<T> = v.GenericSchema<unknown, T>;

/** The schema of a field that may be missing or null. */
export type Nullish<T> = v.NullishSchema<Schema<T>, undefined>;

/** Refuses the value that is being converted. */
export type Refuse = (why: string) => never;

/** A field that people add for other people, because JSON has no comments. */
const COMMENT = "comment";
const MISSING = "this field is missing";
const SHOWN_CHARACTERS_MAX = 40;

/** Describes a value for an error. */
export function shown(value: unknown): string {
  if (value instanceof Numeral) return value.text.slice(0, SHOWN_CHARACTERS_MAX);
  if (typeof value === "object" && value !== null) return Array.isArray(value) ? "a list" : "an object";
  if (typeof value !== "string") return String(value);
  return JSON.stringify(value.length > SHOWN_CHARACTERS_MAX ? `${value.slice(0, SHOWN_CHARACTERS_MAX)}…` : value);
}

/** Converts what `schema` returns. `convert` calls `refuse` with the reason if it cannot. */
export function converted<Input, Output>(
  schema: Schema<Input>,
  convert: (input: Input, refuse: Refuse) => Output,
): Schema<Output> {
  return v.pipe(
    schema,
    v.rawTransform(({ dataset, addIssue, NEVER }) => {
      try {
        return convert(dataset.value, throwRefusal);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        addIssue({ message: error.message });
        return NEVER;
      }
    }),
  );
}

class Refusal extends Error {}

function throwRefusal(why: string): never {
  throw new Refusal(why);
}

/** Text. A number stands for its digits. */
export const text: Schema<string> = converted(v.unknown(), (value, refuse) => {
  if (value instanceof Numeral) return value.text;
  if (typeof value !== "string") return refuse(`must be text in quotes, not ${shown(value)}`);
  return /\p{Cs}/u.test(value) ? refuse("has half of a surrogate pair, which UTF-8 cannot encode") : value;
});

/** Like {@link text}, but `true` and `false` stand for these words, too. */
export const scalarText: Schema<string> = v.pipe(
  v.unknown(),
  v.transform((value): unknown => (typeof value === "boolean" ? String(value) : value)),
  text,
);

/** True or false, also in quotes, or as 1 or 0. */
export const flag: Schema<boolean> = converted(v.unknown(), (value, refuse) => {
  const word = typeof value === "boolean" ? String(value) : wordOf(value).toLowerCase();
  if (word === "true" || word === "1") return true;
  return word === "false" || word === "0" ? false : refuse(`must be true or false, not ${shown(value)}`);
});

/** A whole number, also in quotes. There it must be plain digits: `"1.000"` may mean a thousand. */
export function wholeNumber(min: number, max: number = Number.MAX_SAFE_INTEGER): Schema<number> {
  return converted(v.unknown(), (value, refuse) => {
    const number = value instanceof Numeral || /^[+-]?\d+$/.test(wordOf(value)) ? Number(wordOf(value)) : NaN;
    if (Number.isInteger(number) && number >= min && number <= max) return number;
    return refuse(`must be a whole number from ${min} to ${max}, not ${shown(value)}`);
  });
}

function wordOf(value: unknown): string {
  return value instanceof Numeral ? value.text : typeof value === "string" ? value.trim() : "";
}

export function listOf<T>(element: Schema<T>): Schema<T[]> {
  return v.array(element, ({ input }) => `must be a list in [ ], not ${shown(input)}`);
}

/**
 * An object with these fields, and perhaps a `"comment"`. Their names may be in any letter case, and with `_` or `-`.
 * Any other field is refused.
 *
 * @param keepsComment - whether the result has the comment too, so that a command can rewrite the file.
 */
export function fields<Entries extends v.ObjectEntries>(
  entries: Entries,
  { keepsComment = false }: { readonly keepsComment?: boolean } = {},
): Schema<v.InferOutput<v.ObjectSchema<Entries, undefined>>> {
  const known = Object.keys(entries);
  const names = new Map([...known, COMMENT].map((name) => [normalName(name), name]));
  const schema: unknown = keepsComment ? v.looseObject(entries, MISSING) : v.object(entries, MISSING);
  const renamed = converted(v.unknown(), (value, refuse) => {
    const isObject = typeof value === "object" && value !== null && Object.getPrototypeOf(value) === null;
    if (!isObject) return refuse(`must be a JSON object, not ${shown(value)}`);
    const object = Object.create(null) as Record<string, unknown>;
    for (const [written, each] of Object.entries(value)) object[names.get(normalName(written)) ?? written] = each;
    return object;
  });
  return v.pipe(
    renamed,
    // Named before a missing field, which is often the same field, misspelt.
    v.rawCheck(({ dataset, addIssue }) => {
      if (!dataset.typed) return;
      const input = dataset.value;
      const key = Object.keys(input).find((name) => name !== COMMENT && !Object.hasOwn(entries, name));
      if (key === undefined) return;
      const meant = nearestName(key, known);
      const advice =
        meant === undefined
          ? `Remove it. The fields are: ${known.join(", ")}`
          : `Write "${meant}" in its place, or remove it`;
      const message = `the field ${shown(key)} is unknown. ${advice}`;
      addIssue({ message, path: [{ type: "object", origin: "key", input, key, value: input[key] }] });
    }),
    v.transform((object): unknown => object),
    schema as Schema<v.InferOutput<v.ObjectSchema<Entries, undefined>>>,
  );
}
