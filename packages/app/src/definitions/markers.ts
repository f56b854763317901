/**
 * What a query or an update of a table takes in place of a value. JSON cannot make these markers, so no request can.
 * They use registered symbols, so that each copy of this package knows those of another.
 */
import { argument, QuorateError } from "@quorate/base";

/** Above or from a value, and below or up to another. */
export interface TableBounds<Value> {
  readonly gt?: Value;
  readonly gte?: Value;
  readonly lt?: Value;
  readonly lte?: Value;
}

/** What {@link range} returns. */
export interface TableRange<Value> {
  /** Only the compiler sees this. */
  readonly "~range": Value;
}

/**
 * Stands for an absent field of a table's record. In a query, it selects the records in which the field is absent or
 * null. In `update`, it removes the field.
 */
export const MISSING: unique symbol = /* @__PURE__ */ Symbol.for("quorate.MISSING");

const BOUNDS = /* @__PURE__ */ Symbol.for("quorate.range");
const NAMES = ["gt", "gte", "lt", "lte"];

/** As an instance of a class, it cannot be stored in a record by mistake. */
class Range {
  readonly [BOUNDS]: TableBounds<unknown>;

  constructor(bounds: TableBounds<unknown>) {
    this[BOUNDS] = bounds;
  }
}

/**
 * Selects the records of a table whose field is within the bounds. To leave one end open, leave its bound out.
 * Records that lack the field match no range.
 *
 * @example
 * ```ts
 * import { connect, range, table, typed } from "quorate";
 *
 * const bills = table({ name: "bills", record: typed<{ id: number; cents: number }>(), key: "id", indexes: { byCents: ["cents"] } });
 * await using q = connect();
 * const large = q.table(bills).at("main").query("byCents", { cents: range({ gte: 10_000 }) });
 * console.log(await large.count());
 * ```
 */
export function range<Value extends string | number | boolean | Date>(bounds: TableBounds<Value>): TableRange<Value> {
  const rules = Object.fromEntries(NAMES.map((name) => [name, argument.anything]));
  argument.checkArguments("range", { bounds: argument.knownFields(rules) }, arguments);
  const fail = (why: string): never => {
    throw new QuorateError("BAD_OPTION", `range: ${why}.`, { outcome: "not-applied", detail: { argument: "bounds" } });
  };
  const given = { ...bounds };
  for (const [name, bound] of Object.entries<unknown>(given)) {
    if (bound === undefined || bound === null) fail(`${name} is ${bound}. For an open end, leave the bound out`);
    if (!isOrdered(bound)) fail(`${name} must be a string, a number, a boolean or a valid Date`);
  }
  const types = new Set(Object.values<unknown>(given).map((bound) => typeof bound));
  if (types.size === 0)
    fail("it needs one of gt, gte, lt and lte. To match any value, leave the field out of the query");
  if (types.size > 1) fail("its bounds must have one type");
  if (("gt" in given && "gte" in given) || ("lt" in given && "lte" in given))
    fail("it may have one of gt and gte, and one of lt and lte");
  return new Range(given) as unknown as TableRange<Value>;
}

/** Returns undefined unless `range` has made the value. */
export function boundsOf(value: unknown): TableBounds<unknown> | undefined {
  return (value as Partial<Range> | null | undefined)?.[BOUNDS];
}

function isOrdered(value: unknown): boolean {
  if (typeof value === "string" || typeof value === "boolean") return true;
  const isDate = Object.prototype.toString.call(value) === "[object Date]";
  return (typeof value === "number" || isDate) && !Number.isNaN(Number(value));
}
