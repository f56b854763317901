import type { Option } from "commander";

import { readTextFile } from "@quorate/io";
import { converted, fields, nullish, Numeral, optional, readJson, type Refuse, shown, unknown } from "@quorate/io/json";

import { GUARDS, mayBeEmpty } from "../../shared/missing-values.ts";
import { parseSetting } from "../../shared/options.ts";

/** Flags that take several values, which the file may have as a list or an object. */
const TAKES_SEVERAL = /<list>|<name=number>|^--machine /;

/**
 * Reads the file of `--config`. Returns the values by the names of their options; null means "not set".
 *
 * @param isWanted - false for an option that is set elsewhere. The file may have a placeholder for it.
 * @throws QuorateError `BAD_OPTION`, with the file, the line and the field.
 */
export function readSettings(
  file: string,
  options: readonly Option[],
  isWanted: (name: string) => boolean,
): Readonly<Record<string, unknown>> {
  const schemas = options.map((option) => {
    const setting = converted(unknown(), (value, refuse) =>
      isWanted(option.attributeName()) ? settingOf(option, value, refuse) : null,
    );
    return [
      option.attributeName(),
      GUARDS.includes(option.attributeName()) ? optional(setting) : nullish(setting),
    ] as const;
  });
  return readJson({ file, text: readTextFile(file) }, fields(Object.fromEntries(schemas)));
}

function settingOf(option: Option, value: unknown, refuse: Refuse): unknown {
  const word = (each: unknown): string => {
    if (each instanceof Numeral) return Number.isSafeInteger(+each.text) ? String(+each.text) : each.text;
    if (typeof each === "string" || (typeof each === "boolean" && option.isBoolean())) return String(each);
    return refuse(`must be ${option.isBoolean() ? "true or false" : "text or a number"}, not ${shown(each)}`);
  };
  let text: string;
  if (Array.isArray(value) && value.length === 1) text = word(value[0]);
  else if (typeof value !== "object" || value instanceof Numeral || !TAKES_SEVERAL.test(option.flags))
    text = word(value);
  else if (Array.isArray(value)) text = value.map(word).join(",");
  else
    text = Object.entries(value!)
      .map(([name, each]) => `${name}=${word(each)}`)
      .join(",");
  if (text === "" && !mayBeEmpty(option)) refuse("must not be empty. Give a value, or remove the field");
  try {
    return parseSetting(option, text);
  } catch (error) {
    return refuse(`${shown(text)}: ${(error as Error).message}`);
  }
}
