// An entry of its own, so that only the commands that read JSON load its libraries.
export { nullish, optional, safeParse, unknown } from "valibot";
export { type JsonSource, readJson } from "./read-json.ts";
export {
  converted,
  fields,
  flag,
  listOf,
  type Nullish,
  type Refuse,
  scalarText,
  type Schema,
  shown,
  text,
  wholeNumber,
} from "./schemas.ts";
export { normalName, Numeral } from "./values.ts";
