/** Turns the arguments of a query into a span of keys. Each argument is obeyed or refused. */
import { boundsOf, isPlainObject, MISSING, range, type TableBounds } from "@quorate/app";
import { encodeField, type IndexShape, NO_FIELD, RECORDS, splitFields } from "@quorate/kv";
import { keyOf } from "./record-values.ts";
import { demandsOf, tableError, type Tenant, withPlace } from "./tenant.ts";

/** Entries of an index, or records. The texts follow the start that all its keys share. */
export interface Selection {
  /** Null selects by key. */
  readonly index: IndexShape | null;
  /** The values of the first fields, and perhaps a range for the next. */
  readonly given: readonly unknown[];
  /** One for each field that the query fixes. */
  readonly fixed: readonly string[];
  /** These follow `fixed`, as cursors do. */
  readonly from: string;
  readonly end: string;
}

export interface Twin {
  readonly selection: Selection;
  readonly field: string;
  readonly type: string;
}

/** Sorts after the first letter of each value. */
const AFTER = "~";
const WHOLE = { from: "", end: AFTER };
const USE_MARKERS =
  "For bounds, use range({ gt, gte, lt, lte }), and for records without the field, MISSING. Quorate exports both";

export function selectAll(): Selection {
  return { index: null, given: [], fixed: [], ...WHOLE };
}

export function selectByKeys(tenant: Tenant, keys: unknown): Selection {
  const bounds = boundsOf(keys);
  if (bounds === undefined)
    throw tableError(tenant, "", "all takes either no argument, or a range of keys, as in all(range({ gte: 100 }))");
  const encode = (key: unknown): string => keyOf(tenant, key).slice(RECORDS.length);
  return { index: null, given: [keys], fixed: [], ...spanOfBounds(bounds, encode) };
}

function select(tenant: Tenant, index: IndexShape, given: readonly unknown[]): Selection {
  const encodeAt = (place: number) => (value: unknown) => encodeValue(tenant, index, index.fields[place]!, value);
  const bounds = boundsOf(given.at(-1));
  const count = bounds === undefined ? given.length : given.length - 1;
  const fixed = given.slice(0, count).map((value, place) => encodeAt(place)(value));
  return { index, given, fixed, ...(bounds === undefined ? WHOLE : spanOfBounds(bounds, encodeAt(count))) };
}

export function selectByName(tenant: Tenant, name: unknown, where: unknown): Selection {
  const names = tenant.table.named?.map((each) => each.name) ?? [];
  const index = demandsOf(tenant.table).indexes[names.indexOf(name as string)];
  if (index === undefined)
    throw tableError(
      tenant,
      "",
      `no index has the name "${String(name)}". Its names are: ${names.join(", ") || "none"}`,
    );
  if (!isPlainObject(where))
    throw tableError(
      tenant,
      "",
      "it needs an object with values for the fields of its index. For all records, call query(index) without one",
    );
  const given = index.fields.slice(0, Object.keys(where).length);
  const bounded = given.findIndex((field) => boundsOf(where[field]) !== undefined);
  if (!Object.keys(where).every((field) => given.includes(field)) || (bounded >= 0 && bounded < given.length - 1)) {
    const rule = `give values for the first of ${index.fields.join(", ")}, and a range only for the next`;
    throw tableError(
      tenant,
      "",
      `the index "${String(name)}" cannot select by ${Object.keys(where).join(", ")}: ${rule}`,
    );
  }
  return select(
    tenant,
    index,
    given.map((field) => where[field]),
  );
}

/** Refuses a condition that lacks a field, as a request may, and so would match other records. */
export function selectFirst(tenant: Tenant, name: unknown, where: unknown): Selection {
  const selection = selectByName(tenant, name, { ...(where as object) });
  const { fields, kind } = selection.index!;
  const { length } = selection.given;
  if (length < (kind === "unique" ? fields.length : 1))
    throw tableError(tenant, "", `first needs a value for ${JSON.stringify(fields[length])}`);
  return selection;
}

export function selectByField(tenant: Tenant, field: unknown, value: unknown): Selection {
  const index = demandsOf(tenant.table).indexes.find(({ fields }) => fields[0] === field);
  if (field === undefined) throw tableError(tenant, "", "it needs a field and a value. For all records, use all()");
  if (index === undefined) throw tableError(tenant, "", `no index begins with ${JSON.stringify(field)}`);
  if (value === MISSING && index.kind === "plain")
    throw tableError(tenant, "", `only an index with a name has the records that lack ${JSON.stringify(field)}`);
  return select(tenant, index, [value]);
}

/** Returns what the caller may have meant: the selections in which one value has another type, as after a URL or JSON. */
export function listTwins(tenant: Tenant, { index, given }: Selection): readonly Twin[] {
  return given.flatMap((value, place) => {
    const bounds = boundsOf(value);
    const parts = Object.entries<unknown>({ ...(bounds ?? { value }) });
    // As bounds, texts sort unlike numbers.
    const toNumberOrText = (part: unknown): unknown =>
      bounds !== undefined && typeof part === "number" ? null : toOtherType(part);
    const converters = index === null || index.kind === "plain" ? [toNumberOrText] : [toNumberOrText, toDate];
    return converters.flatMap((convert): Twin | [] => {
      const others = parts.map(([name, part]) => [name, convert(part)] as const);
      if (others.some(([, other]) => other === null)) return [];
      const [[, first]] = others as [readonly [string, unknown]];
      const twin = bounds === undefined ? first : range(Object.fromEntries(others) as TableBounds<string>);
      const selection = index === null ? selectByKeys(tenant, twin) : select(tenant, index, given.with(place, twin));
      return {
        selection,
        field: index?.fields[place] ?? tenant.table.key,
        type: convert === toDate ? "Date" : typeof first,
      };
    });
  });
}

/** Returns null unless the value looks like a date: as ISO 8601, or in milliseconds. */
function toDate(value: unknown): unknown {
  const looksLikeOne =
    typeof value === "string" ? /^\d{4}-\d\d-\d\d(?:T.*Z)?$/u.test(value) : typeof value === "number" && value >= 1e11;
  const date = looksLikeOne ? new Date(value as string) : null;
  return Number.isNaN(date?.getTime()) ? null : date;
}

/** Returns 1 for "1", and "1" for 1; null for a value without such a twin. */
export function toOtherType(value: unknown): string | number | null {
  if (typeof value === "number") return String(value);
  return typeof value === "string" && value !== "NaN" && String(Number(value)) === value ? Number(value) : null;
}

export function checkCursorForm(tenant: Tenant, { index, fixed }: Selection, after: string = ""): void {
  if (after === "") return;
  const parts = splitFields(after);
  // The last part is a key, and so a number or a string.
  if (parts?.length === (index?.fields.length ?? 0) - fixed.length + 1 && /^[ns]/u.test(parts.at(-1)!)) return;
  throw tableError(tenant, "", '"after" must be the "next" of an earlier page of the same query, unchanged');
}

function encodeValue(tenant: Tenant, index: IndexShape, field: string, value: unknown): string {
  if (value === MISSING) return NO_FIELD;
  if (value === undefined || value === null || isPlainObject(value)) {
    const given = isPlainObject(value) ? "an object" : value;
    const what = `the value of ${JSON.stringify(field)} is ${given}, but must be a string, a number, a boolean or a Date`;
    throw tableError(tenant, "", `${what}. ${USE_MARKERS}`);
  }
  return withPlace(tenant, "", () => encodeField(index, field, value));
}

/** `range` has checked that there is a bound, and that all have one type. */
function spanOfBounds(
  bounds: TableBounds<unknown>,
  encode: (value: unknown) => string,
): Pick<Selection, "from" | "end"> {
  const given = [bounds.gt, bounds.gte, bounds.lt, bounds.lte];
  const [gt = "", gte = "", lt = "", lte = ""] = given.map((bound) => (bound === undefined ? "" : encode(bound)));
  const type = (gt || gte || lt || lte).charAt(0);
  const from = gt ? gt + AFTER : gte || type;
  const end = lte ? lte + AFTER : lt || String.fromCharCode(type.charCodeAt(0) + 1);
  return { from, end: end > from ? end : from };
}
