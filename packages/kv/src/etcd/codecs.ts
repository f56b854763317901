/** The bytes of the messages in `messages.ts`. Each is the tuple `[ETCD_TAG, body]`. */
import {
  checkBoolean,
  checkList,
  checkInt,
  checkNullable,
  checkTuple,
  type Codec,
  type Conversion,
  expectText,
  expectTuple,
  type Kinds,
  listField,
  messageCodec,
  nameField,
  unionField,
} from "@quorate/base";
import {
  bytes,
  createEventField,
  integer,
  kvCodecs,
  kvFields,
  LIST_LENGTH_MAX,
  nonNegativeInteger as natural,
  operator,
  range,
  refused,
  text,
} from "../machine/codecs.ts";
import {
  type EtcdChange,
  type EtcdCommand,
  type EtcdCompare,
  type EtcdOperation,
  type EtcdOperationDone,
  type EtcdQuery,
  type EtcdShape,
  forEtcd,
  type ForEtcd,
  isForEtcd,
  type StoreShape,
} from "./messages.ts";

/** No other message begins with this number. It is below 24, so it is the second byte. */
const ETCD_TAG = 23;
export const LEASE_SECONDS_MAX = 9_000_000_000;
/** Leaves half of the safe integers for the steps that follow. */
const CONTINUED_REVISION_MAX = 2 ** 52;

function id(value: unknown): string {
  const digits = expectText(value, 20);
  if (!/^(?:0|-?[1-9]\d*)$/.test(digits)) throw new TypeError("expected the id of a lease");
  return digits;
}

/** A list within the union that `union` returns. `decodeTuple` bounds the depth. */
function nestedList<T>(union: () => Conversion<T>): Conversion<readonly T[]> {
  return listField(
    { encode: (value) => union().encode(value), decode: (item) => union().decode(item) },
    LIST_LENGTH_MAX,
  );
}

const texts = checkList(text, LIST_LENGTH_MAX);
const entry = checkTuple(text, bytes, natural, natural, natural, id);
const entries = checkList(entry, LIST_LENGTH_MAX);
const comparedNumber = { range, operator, operand: integer };
const compare = unionField<EtcdCompare>({
  value: [1, { range, operator, operand: bytes }],
  version: [2, comparedNumber],
  createRevision: [3, comparedNumber],
  modRevision: [4, comparedNumber],
  lease: [5, { range, operator, operand: id }],
});

const operations = nestedList(() => operation);
const operation: Conversion<EtcdOperation> = unionField<EtcdOperation>({
  put: [1, { key: text, value: checkNullable(bytes), lease: checkNullable(id), withPrevious: checkBoolean }],
  delete: [2, { range, withPrevious: checkBoolean }],
  transaction: [3, { when: listField(compare, LIST_LENGTH_MAX), operations, otherwise: operations }],
  range: [
    4,
    {
      range,
      revision: natural,
      after: text,
      limit: natural,
      returns: nameField({ entries: 0, keys: 1, count: 2 }),
      sortBy: nameField({ key: 0, version: 1, createRevision: 2, modRevision: 3, value: 4 }),
      isDescending: checkBoolean,
      filter: checkTuple(integer, integer, integer, integer),
    },
  ],
});

const command = unionField<EtcdCommand>({
  write: [1, { operation, scope: texts }],
  grant: [2, { id, ttlSeconds: checkInt(1, LEASE_SECONDS_MAX) }],
  renew: [3, { id, scope: texts }],
  revoke: [4, { id, scope: texts }],
  inspect: [5, { id, withKeys: checkBoolean, scope: texts }],
  compact: [6, { revision: integer }],
  open: [7, { clusterId: natural }],
  resume: [8, {}],
  continue: [9, { revision: checkInt(0, CONTINUED_REVISION_MAX) }],
  import: [10, { source: id, operation }],
});

const revision = natural;
const operationResults: Kinds<EtcdOperationDone> = {
  put: [1, { revision, previous: checkNullable(entry) }],
  delete: [2, { revision, count: natural, previous: entries }],
  transaction: [3, { revision, succeeded: checkBoolean, results: nestedList(() => operationResult) }],
  range: [4, { revision, entries, count: natural, next: checkNullable(text) }],
};
const operationResult: Conversion<EtcdOperationDone> = unionField(operationResults);
const result = unionField<EtcdShape["result"]>({
  refused,
  ...operationResults,
  lease: [5, { revision, id, ttlSeconds: natural, leftSeconds: integer, keys: texts }],
  leases: [6, { revision, ids: texts }],
  status: [
    7,
    { revision, oldestRevision: natural, clusterId: checkNullable(natural), bytes: natural, isFull: checkBoolean },
  ],
  failed: [8, { why: nameField({ "no-lease": 0, "lease-exists": 1, "foreign-lease": 2, "future-revision": 3 }) }],
  imports: [9, { revision, spans: checkList(checkTuple(natural, natural), LIST_LENGTH_MAX) }],
});

const change: Conversion<EtcdChange> = { encode: (same) => same, decode: checkTuple(entry, checkNullable(entry)) };

function tagged<T>({ encode, decode }: Conversion<T>): Codec<T> {
  return messageCodec({
    encode: (body) => [ETCD_TAG, encode(body)],
    decode: (item) => decode(expectTuple(item, 2)[1]),
  });
}

export const etcdCodecs: { readonly [K in keyof EtcdShape]: Codec<EtcdShape[K]> } = {
  command: tagged(command),
  result: tagged(result),
  query: tagged(
    unionField<EtcdQuery>({ read: [1, { operation }], status: [2, {}], leases: [3, {}], imports: [4, { source: id }] }),
  ),
  answer: tagged(result),
  watch: tagged(kvFields.watch),
  event: tagged(createEventField(change)),
};

function either<Plain extends object, Body>(plain: Codec<Plain>, etcd: Codec<Body>): Codec<Plain | ForEtcd<Body>> {
  return {
    encode: (message) => (isForEtcd(message) ? etcd.encode(message.body as Body) : plain.encode(message)),
    decode: (encoded) => (encoded[1] === ETCD_TAG ? forEtcd(etcd.decode(encoded)) : plain.decode(encoded)),
  };
}

export const storeCodecs: { readonly [K in keyof StoreShape]: Codec<StoreShape[K]> } = {
  command: either(kvCodecs.command, etcdCodecs.command),
  result: either(kvCodecs.result, etcdCodecs.result),
  query: either(kvCodecs.query, etcdCodecs.query),
  answer: either(kvCodecs.answer, etcdCodecs.answer),
  watch: either(kvCodecs.watch, etcdCodecs.watch),
  event: either(kvCodecs.event, etcdCodecs.event),
};
