import { checkDefinition } from "./checks.ts";
import { isSchema, type Schema } from "./schema.ts";

type Scalar = string | number | boolean | null | undefined;
type FieldOf<Row, Value> = { [Field in keyof Row]-?: Row[Field] extends Value ? Field : never }[keyof Row] & string;
/** A field; or a field, and the field by which its records are ordered. */
type Index<Row> = FieldOf<Row, Scalar> | readonly [FieldOf<Row, Scalar>, FieldOf<Row, Scalar>];
type FirstField<I> = I extends readonly [infer Field, unknown] ? Field : I;

/** What {@link table} returns. `Indexed` are the fields by which records can be found. */
export interface TableDefinition<Row, Key, Indexed> {
  readonly kind: "table";
  readonly name: string;
  readonly record: Schema<unknown, Row>;
  readonly key: string;
  /** The one or two fields of each index. */
  readonly indexes: readonly (readonly string[])[];
  /** Only the compiler sees this. */
  readonly "~types"?: { readonly key: Key; readonly indexed: Indexed };
}

/**
 * Describes a table of records. Each tenant has records of its own.
 *
 * @example
 * ```ts
 * import { table, typed } from "quorate";
 *
 * export const invoices = table({
 *   name: "invoices",
 *   record: typed<{ number: number; status: "open" | "paid"; dueMs: number }>(),
 *   key: "number",
 *   indexes: [["status", "dueMs"]],
 * });
 * ```
 */
export function table<
  Row,
  Key extends FieldOf<Row, string | number>,
  const Indexes extends Index<Row> = never,
>(definition: {
  readonly name: string;
  readonly record: Schema<unknown, Row>;
  readonly key: Key;
  readonly indexes?: readonly Indexes[];
}): TableDefinition<Row, Row[Key], FirstField<Indexes>> {
  const fail = checkDefinition("table", definition, ["name", "record", "key", "indexes"]);
  const { name, record, key, indexes: given = [] } = definition;
  if (!isSchema(record)) fail('"record" must be a Standard Schema, or typed<Record>()');
  if (typeof key !== "string") fail('"key" must be the name of a field');
  if (!Array.isArray(given) || !given.every(isIndex)) fail('"indexes" must list fields, or pairs of fields');
  const indexes = (given as readonly (string | string[])[]).map((index) => [index].flat());
  const twice = indexes.find(([field], place) => indexes.findIndex(([other]) => other === field) < place);
  if (twice !== undefined) fail(`two indexes begin with ${JSON.stringify(twice[0])}, so "find" could not choose one`);
  return { kind: "table", name, record, key, indexes };
}

function isIndex(index: unknown): boolean {
  if (!Array.isArray(index)) return typeof index === "string";
  return index.length === 2 && index.every((field) => typeof field === "string");
}
