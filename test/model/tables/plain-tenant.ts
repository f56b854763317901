/** A tenant of a table as a map, which every query filters and sorts. */
import { flip, isOutdated, migrates, NAMED_SINCE, SIZE_INDEXES, UNIQUE_SINCE } from "./commands.ts";

type Records = Map<unknown, Record<string, unknown>>;

export interface Tenant {
  /** As a release without the migration sees them. */
  records: Records;
  number: number;
  /** Whether a transaction has left something here. */
  isListed: boolean;
  /** Whether a release with the unique index has written here. The index may exist earlier. */
  isUnique: boolean;
  /** Whether a release with the migration has written here. Older ones may be shut out earlier. */
  isMigrated: boolean;
  /** The calls of `deleteTenant` that have begun. Until their last step, any record may be gone. */
  deletions: number;
}

/** What one transaction does to one tenant. */
interface Draft {
  readonly release: number;
  readonly before: Records;
  readonly records: Records;
  number: number;
  /** Whether `nextNumber` skips the keys that are taken. */
  skips: boolean;
  readonly written: Set<unknown>;
  /** The transaction must fail with one of these. */
  readonly errors: string[];
}

export function emptyTenant(deletions = 0): Tenant {
  return { records: new Map(), number: 0, isListed: false, isUnique: false, isMigrated: false, deletions };
}

/** Converts between the records of the model and those that a release sees. */
export function viewOf(place: string, release: number, records: Records): Records {
  return new Map([...records].map(([id, record]) => [id, migrates(place, release) ? flip(record) : record]));
}

/**
 * Applies the parts of a transaction, and returns `{ answers }`; or applies none, and returns `{ error }`.
 *
 * @param real - decides what the model leaves open.
 * @param ending - `throws` if the function throws after its last part; `alone` for a call outside of a transaction.
 */
export function commit(
  tenants: Record<string, Tenant>,
  release: number,
  parts,
  real,
  ending: "commits" | "throws" | "alone" = "commits",
) {
  const throws = ending === "throws";
  const drafts = new Map<string, Draft>();
  for (const [place] of parts) drafts.set(place, draftOf(release, viewOf(place, release, tenants[place].records)));
  for (const [place, draft] of drafts) {
    draft.number = tenants[place].number;
    const operations = parts.filter(([each]) => each === place).map(([, operation]) => operation);
    const numbers = real?.answers?.filter((_, at) => parts[at][0] === place && parts[at][1][0] === "nextNumber") ?? [];
    draft.skips = throws ? hasThrownInTrial(draft, operations, numbers) : mayBecomeTakenKey(draft, operations);
    if (draft.skips && ending === "commits") draft.errors.push("REFUSED");
  }
  const answers = parts.map(([place, [name, ...parameters]], index) => {
    const answer = OPERATIONS[name](drafts.get(place), ...parameters);
    return tenants[place].deletions > 0 ? real?.answers?.[index] : answer;
  });
  const [certain, possible] = [[], []];
  for (const [place, draft] of drafts) {
    const { isUnique, isMigrated, deletions } = tenants[place];
    if (deletions > 0) possible.push(real?.error);
    const errors = deletions > 0 ? [] : certain;
    errors.push(...draft.errors);
    if (isOutdated(place, release)) (isMigrated && changedIds(draft).length > 0 ? errors : possible).push("NOT_ACTIVE");
    const triesUniqueness = migrates(place, release) && release >= UNIQUE_SINCE && !isMigrated;
    if (triesUniqueness && [...draft.before.values()].some((each) => sharesSlug(draft.before, each)))
      possible.push("not-unique");
    if (addsDuplicate(draft)) (isUnique || release >= UNIQUE_SINCE ? errors : possible).push("not-unique");
  }
  if (real?.error !== undefined && [...certain, ...possible].includes(real.error)) return { error: real.error };
  // A refused write shows only at the commit, or at a read that depends on it.
  if (throws) return { answers };
  if (certain.length > 0) return { error: certain[0] };
  for (const [place, draft] of drafts) {
    const [tenant, changed] = [tenants[place], changedIds(draft)];
    tenant.records = viewOf(place, release, draft.records);
    tenant.number = draft.number;
    tenant.isListed ||= tenant.records.size + tenant.number > 0;
    tenant.isUnique ||= release >= UNIQUE_SINCE && changed.some((id) => draft.records.has(id));
    tenant.isMigrated ||= migrates(place, release) && changed.some((id) => draft.records.has(id));
  }
  return { answers };
}

export function read(records: Records, release: number, [name, ...parameters]): unknown {
  return OPERATIONS[name](draftOf(release, records), ...parameters);
}

function draftOf(release: number, before: Records): Draft {
  return { release, before, records: new Map(before), number: 0, skips: false, written: new Set(), errors: [] };
}

/** A function that throws never reaches the commit. It skips only in the trial that follows the use of a taken key. */
function hasThrownInTrial({ number }: Draft, operations, numbers: readonly number[]): boolean {
  return operations.length > numbers.length && numbers.some((each, index) => each !== number + 1 + index);
}

/** No drawn key comes from a number. So only a number that no write follows may be a taken key. */
function mayBecomeTakenKey({ before, number }: Draft, operations): boolean {
  const written = new Set<unknown>();
  let unstored: { number: number; wasWritten: boolean }[] = [];
  for (const [name, first] of operations) {
    if (name === "nextNumber") unstored.push({ number: ++number, wasWritten: written.has(number) });
    if (["put", "insert", "update"].includes(name)) unstored = [];
    if (["put", "insert", "update", "delete"].includes(name)) written.add(first.id ?? first);
  }
  const isAmong = (id): boolean => typeof id === "number" && id >= unstored[0]?.number && id <= number;
  return unstored.some(({ wasWritten }) => wasWritten) || [...before.keys()].some(isAmong);
}

function changedIds({ before, records, written }: Draft): unknown[] {
  return [...written].filter((id) => before.has(id) || records.has(id));
}

function sharesSlug(records: Records, { id, slug = null }): boolean {
  return slug !== null && [...records.values()].some((other) => other.id !== id && other.slug === slug);
}

/** Duplicates from before the index may stay. */
function addsDuplicate({ before, records }: Draft): boolean {
  return [...records.values()].some((each) => each.slug !== before.get(each.id)?.slug && sharesSlug(records, each));
}

const OPERATIONS = {
  put({ records, written }, record) {
    records.set(record.id, record);
    written.add(record.id);
  },
  insert(draft, record) {
    if (draft.records.has(record.id)) draft.errors.push("record-exists");
    OPERATIONS.put(draft, record);
  },
  update(draft, id, changes) {
    if (!draft.records.has(id)) return void draft.errors.push("record-missing");
    const record = { ...draft.records.get(id), ...changes };
    for (const field of Object.keys(changes)) if (changes[field] === undefined) delete record[field];
    OPERATIONS.put(draft, record);
  },
  delete({ records, written }, id) {
    records.delete(id);
    written.add(id);
  },
  putBad: () => "BAD_OPTION",
  putJunk: ({ errors }) => void errors.push("REFUSED"),
  nextNumber(draft) {
    do draft.number += 1;
    while (draft.skips && draft.records.has(draft.number));
    return draft.number;
  },
  get: ({ records }, id) => records.get(id) ?? null,
  getMany: ({ records }, ids) => ids.map((id) => records.get(id) ?? null),
  list: (draft, paging, wanted) => OPERATIONS.pages(draft, ["all", {}], paging, wanted),
  find(draft, [field, value], paging, wanted) {
    const fields = field === "color" ? ["color"] : SIZE_INDEXES[draft.release];
    return fields === null ? "BAD_OPTION" : select(draft, fields, { [field]: value }, paging, wanted);
  },
  count: (draft, byField) => lengthOf(OPERATIONS.find(draft, byField, {}, Infinity)),
  pages(draft, [method, ...parameters], paging, wanted) {
    if (method === "all") return select(draft, [], { id: parameters[0] }, paging, wanted);
    const [index, where] = parameters;
    if (draft.release < (index === "bySlug" ? UNIQUE_SINCE : NAMED_SINCE)) return "BAD_OPTION";
    if (index === "bySlug" && [...draft.before.values()].some((each) => sharesSlug(draft.before, each)))
      draft.errors.push("not-unique");
    const fields = { byColor: ["color"], bySize: SIZE_INDEXES[draft.release], bySlug: ["slug"] }[index];
    return select(draft, fields, where, paging, wanted);
  },
  first(draft, index, values) {
    if (Object.values(values).some((value) => rankOf(value) < 0)) return "BAD_OPTION";
    return OPERATIONS.pages(draft, ["query", index, values], {}, 1);
  },
  iterate: (draft, selection) => OPERATIONS.pages(draft, selection, {}, Infinity),
  countAll: (draft, selection) => lengthOf(OPERATIONS.iterate(draft, selection)),
};

const lengthOf = (found) => (Array.isArray(found) ? found.length : found);

function select({ records }: Draft, fields, where, { descending }, wanted: number) {
  const byFields = (one, other) =>
    [...fields, "id"].map((field) => compare(one[field], other[field])).find((order) => order !== 0) ?? 0;
  const found = [...records.values()]
    .filter((record) => Object.entries(where).every(([field, condition]) => matches(record[field], condition)))
    .toSorted(byFields);
  return (descending ? found.toReversed() : found).slice(0, wanted);
}

function matches(value, condition): boolean {
  if (condition?.constructor !== Object) return compare(value, condition) === 0;
  return Object.entries(condition).every(([name, bound]) => {
    const order = compare(value, bound);
    return rankOf(value) === rankOf(bound) && { gt: order > 0, gte: order >= 0, lt: order < 0, lte: order <= 0 }[name];
  });
}

/** A missing value comes first. */
const rankOf = (value): number => [Boolean, Date, Number, String].indexOf(value?.constructor);

function compare(one, other): number {
  return rankOf(one) - rankOf(other) || Number(one > other) - Number(one < other);
}
