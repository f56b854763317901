import { argument, isSchema, type Schema } from "@quorate/base";
import { checkDefinition, isPlainObject } from "./checks.ts";
import type { Untyped } from "./room-types.ts";

const FIELDS_MAX = 4;
const NAMED_MAX = 32;
const NAME_INDEXES = '"indexes" must give each index a name, as in { byDue: ["status", "due"] }';
const REPLACE_UNNAMED =
  "If records are stored with the indexes of this list, then call q.table(x).buildIndexes(). " +
  'Once no client uses the list, remove each old index by its fields, as in q.table(x).dropIndex(["status", "due"])';
/** Each record begins with the name of its last migration. */
const MIGRATION = /^(?!\d+$)[ -~]{1,100}$/u;

type Scalar = string | number | boolean | null | undefined;
type FieldOf<Row, Value> = { [Field in keyof Row]-?: Row[Field] extends Value ? Field : never }[keyof Row] & string;
type FirstField<I> = I extends readonly [infer Field, ...unknown[]] ? Field : I;
type UpToFour<Field> = readonly [Field, Field?, Field?, Field?];
type NamedIndex<Row> =
  | UpToFour<FieldOf<Row, Scalar | Date>>
  | { readonly unique: UpToFour<FieldOf<Row, Scalar | Date>> };
type FieldsByName<Named> = {
  readonly [Name in keyof Named]: Named[Name] extends { readonly unique: infer Fields } ? Fields : Named[Name];
};

/** What {@link table} returns. `Indexed` are the first fields of its indexes, and `Named` has all fields, by name. */
export interface TableDefinition<Row, Key, Indexed, Named = unknown> {
  readonly kind: "table";
  readonly name: string;
  readonly record: Schema<unknown, Row>;
  readonly key: string;
  /** The fields of each index. */
  readonly indexes: readonly (readonly string[])[];
  /** In the order of `indexes`. An index without an entry here stands for a stored one that has no name. */
  readonly named?: readonly { readonly name: string; readonly isUnique: boolean }[];
  readonly migrations?: Readonly<Record<string, (old: unknown) => unknown>>;
  /** Only the compiler sees this. */
  readonly "~types"?: { readonly key: Key; readonly indexed: Indexed; readonly named?: Named };
}

/**
 * Describes a table of records. Each tenant has records of its own.
 *
 * @example
 * ```ts
 * import { table, typed } from "quorate";
 *
 * export const tasks = table({
 *   name: "tasks",
 *   record: typed<{ id: number; slug: string; status: "open" | "done"; due?: Date }>(),
 *   key: "id",
 *   indexes: { byDue: ["status", "due"], bySlug: { unique: ["slug"] } },
 * });
 * ```
 */
export function table<
  Row,
  Key extends FieldOf<Row, string | number>,
  const Named extends Readonly<Record<string, NamedIndex<Row>>> = Record<never, never>,
>(definition: {
  readonly name: string;
  readonly record: Schema<unknown, Row>;
  readonly key: Key;
  /** One to four fields by the name of each index. */
  readonly indexes?: Named;
  /** Convert stored records, in the order in which they are written. Add new ones at the end. */
  readonly migrations?: Record<string, (old: Untyped) => unknown>;
}): TableDefinition<Row, Row[Key], FirstField<FieldsByName<Named>[keyof FieldsByName<Named>]>, FieldsByName<Named>> {
  const fail = checkDefinition("table", definition, ["name", "record", "key", "indexes", "migrations"]);
  argument.checkArguments("table", { definition: argument.anything }, arguments);
  const { name, record, key, indexes, migrations } = definition;
  if (!isSchema(record)) fail('"record" must be a Standard Schema, or typed<Record>()');
  if (typeof key !== "string") fail('"key" must be the name of a field');
  const described = indexes === undefined ? { indexes: [] } : readIndexes(indexes, fail);
  if (migrations !== undefined) checkMigrations(migrations, fail);
  return { kind: "table", name, record, key, ...described, ...(migrations && { migrations }) };
}

type Fail = (why: string) => never;

function readIndexes(
  given: unknown,
  fail: Fail,
): Pick<TableDefinition<unknown, unknown, unknown>, "indexes" | "named"> {
  if (Array.isArray(given))
    return fail(
      given.length === 0 ? `${NAME_INDEXES}. Leave out an empty list` : `${NAME_INDEXES}. ${REPLACE_UNNAMED}`,
    );
  if (!isPlainObject(given)) return fail(NAME_INDEXES);
  const named = Object.entries(given).map(([name, index]) => {
    const isUnique = isPlainObject(index) && Object.keys(index).join() === "unique";
    const fields = isUnique ? index["unique"] : index;
    if (!isFieldList(fields) || new Set(fields).size < fields.length)
      return fail(
        `the index "${name}" must be a list of 1 to ${FIELDS_MAX} different fields, or { unique: such a list }`,
      );
    return { name, isUnique, fields: [...fields] };
  });
  if (named.length > NAMED_MAX) fail(`it may have ${NAMED_MAX} indexes`);
  const indexes = named.map(({ fields }) => fields);
  const texts = indexes.map((fields) => JSON.stringify(fields));
  const twice = named.find((_, place) => texts.indexOf(texts[place]!) < place);
  if (twice !== undefined) fail(`the index "${twice.name}" has the same fields as an earlier one`);
  return { indexes, named: named.map(({ name, isUnique }) => ({ name, isUnique })) };
}

function isFieldList(fields: unknown): fields is readonly string[] {
  if (!Array.isArray(fields) || fields.length === 0 || fields.length > FIELDS_MAX) return false;
  return fields.every((field) => typeof field === "string");
}

function checkMigrations(migrations: unknown, fail: Fail): void {
  if (!isPlainObject(migrations)) return fail('"migrations" must be an object');
  for (const [name, run] of Object.entries(migrations)) {
    if (typeof run !== "function") fail(`the migration "${name}" must be a function`);
    // An object does not keep the order of keys that are numbers.
    if (!MIGRATION.test(name)) fail(`the migration "${name}" needs a name of 1 to 100 ASCII characters, and no number`);
  }
}
