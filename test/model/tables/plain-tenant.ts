/** A tenant of a table as a map, which every query filters and sorts. */
import { SIZE_INDEXES } from "./commands.ts";

export interface Tenant {
  readonly records: Map<unknown, Record<string, unknown>>;
  number: number;
  /** Whether a transaction has ever left something here. */
  isListed: boolean;
}

/** Returns the answer of an operation, and applies it. */
export function apply(tenant: Tenant, release: number, [name, ...parameters]): unknown {
  return OPERATIONS[name]({ tenant, release }, ...parameters);
}

const OPERATIONS = {
  put: ({ tenant }, record) => void tenant.records.set(record.id, { ...record, note: "none" }),
  putBad: () => "BAD_OPTION",
  delete: ({ tenant }, id) => void tenant.records.delete(id),
  nextNumber: ({ tenant }) => ++tenant.number,
  get: ({ tenant }, id) => tenant.records.get(id) ?? null,
  getMany: ({ tenant }, ids) => ids.map((id) => tenant.records.get(id) ?? null),
  list: ({ tenant }, paging, wanted) => sorted([...tenant.records.values()], ["id"], paging).slice(0, wanted),
  find({ tenant, release }, [field, value], paging, wanted) {
    const index = field === "color" ? "color" : SIZE_INDEXES[release];
    if (index === null) return "BAD_OPTION";
    const found = [...tenant.records.values()].filter((record) => record[field] === value);
    return sorted(found, [index, "id"].flat(), paging).slice(0, wanted);
  },
  count(context, query) {
    const found = OPERATIONS.find(context, query, {}, Infinity);
    return Array.isArray(found) ? found.length : found;
  },
};

function sorted(records, fields, { descending }) {
  const ascending = records.toSorted(
    (one, other) => fields.map((field) => compare(one[field], other[field])).find((order) => order !== 0) ?? 0,
  );
  return descending ? ascending.toReversed() : ascending;
}

function compare(one, other): number {
  // A missing value comes first.
  const rank = (value) => ["boolean", "number", "string"].indexOf(typeof value);
  return rank(one) - rank(other) || Number(one > other) - Number(one < other);
}
