/** etcd's rules for keys, on a map. Bytes are Latin-1 texts, which sort as bytes do, and a header is its revision. */

export interface KeyValue {
  readonly key: string;
  readonly value: string;
  readonly create_revision: number;
  readonly mod_revision: number;
  readonly version: number;
  readonly lease: string;
}

export type Keys = ReadonlyMap<string, KeyValue>;
export type Certainty = "yes" | "maybe" | "no";

/** What a request meets besides the keys. */
export interface Surroundings {
  /** That of the last change. */
  readonly revision: number;
  readonly isGuest: boolean;
  keysAt(revision: number): Keys;
  isCompacted(revision: number): Certainty;
  isGone(lease: string): Certainty;
}

export const NO_LEASE = "0";
/** The prefixes of a guest's token. */
export const GUEST = { read: "a", write: "a/" };
export const COMPACTED = "mvcc: required revision has been compacted";
export const FUTURE = "mvcc: required revision is a future revision";
export const LEASE_NOT_FOUND = "requested lease not found";
export const DENIED = "permission denied";

const SORT_FIELDS = ["key", "version", "create_revision", "mod_revision", "value"];
export const COMPARED_FIELDS = ["version", "create_revision", "mod_revision", "value", "lease"];
const DESCEND = 2;
/** EQUAL, GREATER, LESS and NOT_EQUAL. */
const RESULTS = [[0], [1], [-1], [-1, 1]];

export const absent = (key: string): KeyValue => ({
  key,
  value: "",
  create_revision: 0,
  mod_revision: 0,
  version: 0,
  lease: NO_LEASE,
});
const order = (one, other): number => (one < other ? -1 : one > other ? 1 : 0);
const isWithin = (revision: number, min = 0, max = 0): boolean => revision >= min && revision <= (max || Infinity);

export function isIn({ key: from, range_end: end = "" }, key: string): boolean {
  return end === "" ? key === from : key >= from && (end === "\0" || key < end);
}

export function select(keys: Keys, range): KeyValue[] {
  return [...keys.values()].filter(({ key }) => isIn(range, key)).sort((one, other) => order(one.key, other.key));
}

export function isBelow(prefix: string, { key, range_end: end = "" }): boolean {
  const prefixEnd = prefix.slice(0, -1) + String.fromCodePoint(prefix.codePointAt(prefix.length - 1)! + 1);
  return key.startsWith(prefix) && (end === "" || end.startsWith(prefix) || end === prefixEnd);
}

/** Evaluates one `RequestOp`. If it meets an error, its response and keys mean nothing. */
export class PlainRequest {
  readonly keys: Map<string, KeyValue>;
  readonly response;
  readonly errors = new Map<string, Certainty>();
  readonly #before: Keys;
  readonly #around: Surroundings;
  readonly #nextRevision: number;
  #revision: number;

  constructor(operation, before: Keys, around: Surroundings, nextRevision: number) {
    this.keys = new Map(before);
    this.#before = before;
    this.#around = around;
    this.#revision = around.revision;
    this.#nextRevision = nextRevision;
    this.#check(operation);
    this.response = this.#apply(operation);
  }

  get certainErrors(): string[] {
    return [...this.errors].filter(([, certainty]) => certainty === "yes").map(([error]) => error);
  }

  #meet(error: string, certainty: Certainty | boolean): void {
    if (certainty === true || certainty === "yes") this.errors.set(error, "yes");
    else if (certainty === "maybe" && !this.errors.has(error)) this.errors.set(error, "maybe");
  }

  /** Checks what does not depend on the keys, in both branches. Returns the writes. */
  #check({ request_range: range, request_put: put, request_delete_range: deletion, request_txn: txn }) {
    for (const each of txn === undefined ? [range ?? put ?? deletion] : (txn.compare ?? [])) {
      this.#meet("key is not provided", each.key === "");
      this.#meet(DENIED, this.#around.isGuest && !isBelow((put ?? deletion) ? GUEST.write : GUEST.read, each));
    }
    this.#meet("value is provided", put?.ignore_value === true && (put.value ?? "") !== "");
    this.#meet("lease is provided", put?.ignore_lease === true && (put.lease ?? NO_LEASE) !== NO_LEASE);
    if (txn === undefined) return range ? [] : [{ ...(put ?? deletion), isPut: put !== undefined }];
    const clash = (one, other) => (one.isPut && isIn(other, one.key)) || (other.isPut && isIn(one, other.key));
    return [txn.success ?? [], txn.failure ?? []].flatMap((branch) => {
      const writes = branch.map((each) => this.#check(each));
      const clashesWithEarlier = (own, index: number) =>
        own.some((one) =>
          writes
            .slice(0, index)
            .flat()
            .some((other) => clash(one, other)),
        );
      this.#meet("duplicate key given in txn request", writes.some(clashesWithEarlier));
      return writes.flat();
    });
  }

  #apply({ request_range, request_put, request_delete_range, request_txn }) {
    if (request_range) return { response_range: this.#range(request_range) };
    if (request_put) return { response_put: this.#put(request_put) };
    if (request_delete_range) return { response_delete_range: this.#delete(request_delete_range) };
    const { compare = [], success = [], failure = [] } = request_txn;
    const succeeded = compare.every((each) => this.#holds(each));
    const responses = (succeeded ? success : failure).map((each) => this.#apply(each));
    return { response_txn: { header: this.#revision, succeeded, responses } };
  }

  /** Even a nested comparison sees the keys from before the request. */
  #holds({ target = 0, result = 0, ...compare }): boolean {
    const field = COMPARED_FIELDS[target]!;
    const valueOf = (fields) => (field === "lease" ? BigInt(fields.lease) : fields[field]);
    const found = select(this.#before, compare);
    if (found.length === 0 && field === "value") return false;
    const operand = valueOf({ ...absent(""), ...compare });
    return (found.length > 0 ? found : [absent("")]).every((kv) =>
      RESULTS[result]!.includes(order(valueOf(kv), operand)),
    );
  }

  #range({ revision = 0, limit = 0, sort_target = 0, sort_order = 0, keys_only, count_only, ...request }) {
    this.#meet(FUTURE, revision > this.#around.revision);
    if (revision > 0) this.#meet(COMPACTED, this.#around.isCompacted(revision));
    const found = select(revision > 0 ? this.#around.keysAt(revision) : this.keys, request);
    const [field, direction] = [SORT_FIELDS[sort_target]!, sort_order === DESCEND ? -1 : 1];
    const kvs = (count_only ? [] : found)
      .filter((kv) => isWithin(kv.mod_revision, request.min_mod_revision, request.max_mod_revision))
      .filter((kv) => isWithin(kv.create_revision, request.min_create_revision, request.max_create_revision))
      .sort((one, other) => direction * order(one[field], other[field]))
      .map((kv) => (keys_only ? { ...kv, value: "" } : kv));
    const page = kvs.slice(0, limit > 0 ? limit : Infinity);
    return { header: this.#revision, kvs: page, more: page.length < kvs.length, count: found.length };
  }

  #put({ key, value = "", lease = NO_LEASE, prev_kv, ignore_value, ignore_lease }) {
    const previous = this.keys.get(key);
    this.#meet("key not found", previous === undefined && Boolean(ignore_value || ignore_lease));
    if (lease !== NO_LEASE) {
      const isForeign = (kv: KeyValue) => kv.lease === lease && !kv.key.startsWith(GUEST.write);
      this.#meet(LEASE_NOT_FOUND, this.#around.isGone(lease));
      this.#meet(DENIED, this.#around.isGuest && [...this.#before.values()].some(isForeign));
    }
    const old = previous ?? absent(key);
    this.#revision = this.#nextRevision;
    this.keys.set(key, {
      key,
      value: ignore_value ? old.value : value,
      create_revision: old.create_revision || this.#revision,
      mod_revision: this.#revision,
      version: old.version + 1,
      lease: ignore_lease ? old.lease : lease,
    });
    return { header: this.#revision, prev_kv: (prev_kv && previous) || null };
  }

  #delete(request) {
    const found = select(this.keys, request);
    for (const { key } of found) this.keys.delete(key);
    if (found.length > 0) this.#revision = this.#nextRevision;
    return { header: this.#revision, deleted: found.length, prev_kvs: request.prev_kv ? found : [] };
  }
}
