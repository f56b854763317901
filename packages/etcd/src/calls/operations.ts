/** Checks requests for keys as etcd does, and turns them into operations of the store. */
import {
  ETCD_NESTING_MAX,
  type EtcdCompare,
  type EtcdDelete,
  type EtcdOperation,
  type EtcdPut,
  type EtcdRange,
  type EtcdTransaction,
  isInBounds,
  type KeyRange,
  NO_LEASE,
  toBounds,
} from "@quorate/kv";
import { etcdError, ownError } from "../errors.ts";
import { keyToText, toKeyRange } from "../keys.ts";
import { ENUMS, type Received } from "../messages.ts";

/** For one list. A nested transaction has what the longest list around it leaves. */
const OPERATIONS_MAX = 128;
/** For a branch with all that is nested in it, because each write is compared with each other. */
const WRITES_MAX = 1_024;
/** These are in the order of `ENUMS`. */
const SORT_TARGETS = ["key", "version", "createRevision", "modRevision", "value"] as const;
const OPERATORS = ["=", ">", "<", "!="] as const;

export function toRange(request: Received<"RangeRequest">): EtcdRange {
  const range = rangeOf(request);
  const [sortBy, order] = [SORT_TARGETS[request.sort_target], ENUMS.SortOrder[request.sort_order]];
  if (sortBy === undefined || order === undefined) throw etcdError("invalid sort option");
  return {
    kind: "range",
    range,
    revision: Math.max(0, request.revision),
    after: "",
    limit: Math.max(0, request.limit),
    returns: request.count_only ? "count" : request.keys_only ? "keys" : "entries",
    sortBy,
    isDescending: order === "DESCEND",
    filter: [
      request.min_mod_revision,
      request.max_mod_revision,
      request.min_create_revision,
      request.max_create_revision,
    ],
  };
}

export function toPut({ key, value, lease, prev_kv, ignore_value, ignore_lease }: Received<"PutRequest">): EtcdPut {
  if (key.length === 0) throw etcdError("key is not provided");
  if (ignore_value && value.length > 0) throw etcdError("value is provided");
  if (ignore_lease && lease !== NO_LEASE) throw etcdError("lease is provided");
  return {
    kind: "put",
    key: keyToText(key),
    value: ignore_value ? null : value,
    lease: ignore_lease ? null : lease,
    withPrevious: prev_kv,
  };
}

export function toDelete(request: Received<"DeleteRequest">): EtcdDelete {
  return { kind: "delete", range: rangeOf(request), withPrevious: request.prev_kv };
}

export function toTransaction(request: Received<"TxnRequest">): EtcdTransaction {
  const transaction = convertTransaction(request, OPERATIONS_MAX, 1);
  listWrites(transaction);
  return transaction;
}

function convertTransaction(
  { compare, success, failure }: Received<"TxnRequest">,
  operationsMax: number,
  depth: number,
): EtcdTransaction {
  if (depth > ETCD_NESTING_MAX)
    throw ownError("invalidArgument", `at most ${ETCD_NESTING_MAX} transactions may be nested`);
  const left = operationsMax - Math.max(compare.length, success.length, failure.length);
  if (left < 0) throw etcdError("too many operations in txn request");
  const convert = (request: Received<"RequestOp">): EtcdOperation => {
    if (request.request_range !== null) return toRange(request.request_range);
    if (request.request_put !== null) return toPut(request.request_put);
    if (request.request_delete_range !== null) return toDelete(request.request_delete_range);
    if (request.request_txn !== null) return convertTransaction(request.request_txn, left, depth + 1);
    throw etcdError("key not found");
  };
  return {
    kind: "transaction",
    when: compare.map(toCompare),
    operations: success.map(convert),
    otherwise: failure.map(convert),
  };
}

function toCompare(compare: Received<"Compare">): EtcdCompare {
  const [range, operator, target] = [rangeOf(compare), OPERATORS[compare.result], ENUMS.CompareTarget[compare.target]];
  if (operator === undefined || target === undefined)
    throw ownError("invalidArgument", "a comparison has an unknown result or target");
  switch (target) {
    case "VERSION":
      return { kind: "version", range, operator, operand: compare.version };
    case "CREATE":
      return { kind: "createRevision", range, operator, operand: compare.create_revision };
    case "MOD":
      return { kind: "modRevision", range, operator, operand: compare.mod_revision };
    case "VALUE":
      return { kind: "value", range, operator, operand: compare.value };
    case "LEASE":
      return { kind: "lease", range, operator, operand: compare.lease };
  }
}

function rangeOf({ key, range_end }: Pick<Received<"RangeRequest">, "key" | "range_end">): KeyRange {
  if (key.length === 0) throw etcdError("key is not provided");
  return toKeyRange(key, range_end);
}

/** The keys that an operation may put or delete. */
interface Write {
  readonly isPut: boolean;
  readonly from: string;
  readonly end: string;
}

/** Throws if a key could be put twice, or put and deleted. The two branches of a transaction exclude each other. */
function listWrites(operation: EtcdOperation): readonly Write[] {
  if (operation.kind === "range") return [];
  if (operation.kind === "put") return [{ isPut: true, from: operation.key, end: `${operation.key}\0` }];
  if (operation.kind === "delete") return [{ isPut: false, ...toBounds(operation.range) }];
  return [operation.operations, operation.otherwise].flatMap((branch) => {
    const earlier: Write[] = [];
    for (const writes of branch.map(listWrites)) {
      if (earlier.length + writes.length > WRITES_MAX) throw etcdError("too many operations in txn request");
      if (writes.some((one) => earlier.some((other) => putsInto(one, other) || putsInto(other, one))))
        throw etcdError("duplicate key given in txn request");
      earlier.push(...writes);
    }
    return earlier;
  });
}

function putsInto(one: Write, other: Write): boolean {
  return one.isPut && isInBounds(other, one.from);
}
