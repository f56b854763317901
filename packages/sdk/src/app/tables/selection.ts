/** Turns the arguments of a query into a span of keys. Each argument is obeyed or refused. */
import { isPlainObject } from "@quorate/app";
import { argument } from "@quorate/base";
import { encodeField, type IndexShape, MISSING, RECORDS, splitFields } from "@quorate/kv";
import { keyOf } from "./record-values.ts";
import { demandsOf, tableError, type Tenant, warnOnce, withPlace } from "./tenant.ts";
import type { TablePageOptions } from "./types.ts";

/** Entries of an index, or records. The texts follow the start that all its keys share. */
export interface Selection {
  /** Null selects by key. */
  readonly index: IndexShape | null;
  /** The values of the first fields, and perhaps the bounds of the next. */
  readonly given: readonly unknown[];
  /** One for each field that the query fixes. */
  readonly fixed: readonly string[];
  /** These follow `fixed`, as cursors do. */
  readonly from: string;
  readonly end: string;
  /** Whether it serves `list`, `find` or `count` of a basic table. See `Demands.isBasic`. */
  readonly isBasic?: boolean;
}

export interface Twin {
  readonly selection: Selection;
  readonly field: string;
  readonly type: string;
}

const BOUNDS = ["gt", "gte", "lt", "lte"];
/** Sorts after the first letter of each value. */
const AFTER = "~";
const WHOLE = { from: "", end: AFTER };
const PAGE_RULES = { after: argument.text(), limit: argument.wholeNumber(1, 1_000), descending: argument.flag };
const PAGE_OPTIONS = argument.options(PAGE_RULES);
const WATCH_OPTIONS = argument.options({ ...PAGE_RULES, signal: argument.abortSignal });

export function selectAll(tenant: Tenant, bounds: unknown = {}): Selection {
  const encode = (key: unknown): string => keyOf(tenant, key).slice(RECORDS.length);
  return { index: null, given: [bounds], fixed: [], ...spanOfBounds(tenant, tenant.table.key, bounds, encode) };
}

export function selectList(tenant: Tenant): Selection {
  return { ...selectAll(tenant), isBasic: demandsOf(tenant.table).isBasic };
}

function select(tenant: Tenant, index: IndexShape, given: readonly unknown[]): Selection {
  const encodeAt = (place: number) => (value: unknown) => encodeValue(tenant, index, index.fields[place]!, value);
  const count = given.length - Number(isPlainObject(given.at(-1)));
  const fixed = given.slice(0, count).map((value, place) => encodeAt(place)(value));
  const span =
    count === given.length ? WHOLE : spanOfBounds(tenant, index.fields[count]!, given[count], encodeAt(count));
  return { index, given, fixed, ...span };
}

export function selectByName(tenant: Tenant, name: unknown, where: unknown = {}): Selection {
  const names = tenant.table.named?.map((each) => each.name) ?? [];
  const index = demandsOf(tenant.table).indexes[names.indexOf(name as string)];
  if (index === undefined)
    throw tableError(
      tenant,
      "",
      `no index has the name "${String(name)}". Its names are: ${names.join(", ") || "none"}`,
    );
  if (!isPlainObject(where))
    throw tableError(tenant, "", "query needs an object with values for the fields of its index");
  const given = index.fields.slice(0, Object.keys(where).length);
  const bounded = given.findIndex((field) => isPlainObject(where[field]));
  if (!Object.keys(where).every((field) => given.includes(field)) || (bounded >= 0 && bounded < given.length - 1)) {
    const rule = `give values for the first of ${index.fields.join(", ")}, and bounds only for the next`;
    throw tableError(
      tenant,
      "",
      `the index "${String(name)}" cannot select by ${Object.keys(where).join(", ")}: ${rule}`,
    );
  }
  const field = given[bounded];
  // A bound that is undefined cannot come from JSON, so the program has left it open.
  if (field !== undefined && Object.values(where[field] as object).every((bound) => bound === ""))
    warnOfWideLookup(tenant, field, "has empty bounds, which match any value");
  return select(
    tenant,
    index,
    given.map((field) => where[field]),
  );
}

/** Refuses all by which input could match more than one value: bounds, null, and missing fields. */
export function selectByValues(tenant: Tenant, name: unknown, values: unknown): Selection {
  const refuse = (field: string): never => {
    throw tableError(tenant, "", `first needs a string, a number, a boolean or a Date for ${JSON.stringify(field)}`);
  };
  const where: Readonly<Record<string, unknown>> = { ...(values as object) };
  for (const [field, value] of Object.entries(where))
    if (value === undefined || value === null || isPlainObject(value)) refuse(field);
  const selection = selectByName(tenant, name, where);
  const { fields, kind } = selection.index!;
  if (selection.fixed.length < (kind === "unique" ? fields.length : 1)) refuse(fields[selection.fixed.length]!);
  return selection;
}

function warnOfWideLookup(tenant: Tenant, field: string, what: string): void {
  const advice = "If that comes from a request, use first(), which takes only values";
  warnOnce(tenant, "", "WIDE_LOOKUP", `${JSON.stringify(field)} ${what}. ${advice}`, field);
}

export function selectByField(tenant: Tenant, field: unknown, value: unknown): Selection {
  const index = demandsOf(tenant.table).indexes.find(({ fields }) => fields[0] === field);
  if (field === undefined) throw tableError(tenant, "", "it needs a field and a value. For all records, use all()");
  if (index === undefined) throw tableError(tenant, "", `no index begins with ${JSON.stringify(field)}`);
  if (value === null && index.kind === "plain")
    throw tableError(tenant, "", `only an index with a name has the records that lack ${JSON.stringify(field)}`);
  if (value === null) warnOfWideLookup(tenant, field as string, "is null, which matches all records that lack it");
  const fixed = [encodeValue(tenant, index, field as string, value)];
  return { index, given: [value], fixed, ...WHOLE, isBasic: demandsOf(tenant.table).isBasic };
}

/** Returns what the caller may have meant: the selections in which one value has another type, as after a URL or JSON. */
export function listTwins(tenant: Tenant, { index, given }: Selection): readonly Twin[] {
  return given.flatMap((value, place) => {
    const parts = Object.entries(isPlainObject(value) ? value : { value }).filter(([, part]) => part !== undefined);
    // As bounds, texts sort unlike numbers.
    const toNumberOrText = (part: unknown): unknown =>
      isPlainObject(value) && typeof part === "number" ? null : toOtherType(part);
    const converters = index === null || index.kind === "plain" ? [toNumberOrText] : [toNumberOrText, toDate];
    return converters.flatMap((convert): Twin | [] => {
      const others = parts.map(([name, part]) => [name, convert(part)] as const);
      if (others.length === 0 || others.some(([, other]) => other === null)) return [];
      const [[, first]] = others as [readonly [string, unknown]];
      const twin = isPlainObject(value) ? Object.fromEntries(others) : first;
      const selection = index === null ? selectAll(tenant, twin) : select(tenant, index, given.with(place, twin));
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

export function checkPageOptions(
  tenant: Tenant,
  { index, fixed, isBasic }: Selection,
  method: string,
  options: TablePageOptions,
): void {
  argument.checkArguments(`table.${method}`, { options: method === "watch" ? WATCH_OPTIONS : PAGE_OPTIONS }, [options]);
  const { after = "" } = options;
  if (after === "") return;
  const parts = splitFields(after);
  // The last part is a key, and so a number or a string.
  if (parts?.length === (index?.fields.length ?? 0) - fixed.length + 1 && /^[ns]/u.test(parts.at(-1)!)) return;
  const what = '"after" must be the "next" of an earlier page of the same query, unchanged';
  if (!isBasic) throw tableError(tenant, "", what);
  warnOnce(tenant, "", "CURSOR", what);
}

function encodeValue(tenant: Tenant, index: IndexShape, field: string, value: unknown): string {
  if (value === undefined)
    throw tableError(
      tenant,
      "",
      `the value of ${JSON.stringify(field)} is undefined. Null finds the records that lack it`,
    );
  return withPlace(tenant, "", () => encodeField(index, field, value));
}

function spanOfBounds(
  tenant: Tenant,
  field: string,
  bounds: unknown,
  encode: (value: unknown) => string,
): Pick<Selection, "from" | "end"> {
  const fail = (why: string): never => {
    throw tableError(tenant, "", `the bounds of ${JSON.stringify(field)} ${why}`);
  };
  if (!isPlainObject(bounds) || !Object.keys(bounds).every((name) => BOUNDS.includes(name)))
    return fail(`must be an object with ${BOUNDS.join(", ")}`);
  const [gt, gte, lt, lte] = BOUNDS.map((name) => (bounds[name] === undefined ? "" : encode(bounds[name])));
  if ((gt && gte) || (lt && lte)) fail("may have one of gt and gte, and one of lt and lte");
  const types = new Set([gt, gte, lt, lte].flatMap((text) => text![0] ?? []));
  const [type] = types;
  if (types.size > 1 || type === MISSING) fail("must have one type, and must not be null");
  if (type === undefined) return WHOLE;
  const from = gt ? gt + AFTER : gte || type;
  const end = lte ? lte + AFTER : lt || String.fromCharCode(type.charCodeAt(0) + 1);
  return { from, end: end > from ? end : from };
}
