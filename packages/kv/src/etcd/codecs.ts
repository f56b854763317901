/** The bytes of the messages in `messages.ts`. Each is the tuple `[ETCD_TAG, body]`. */
import {
  checkBoolean,
  checkInt,
  checkList,
  checkNullable,
  checkTuple,
  type Codec,
  commandList,
  commandUnion,
  type Conversion,
  expectText,
  expectTuple,
  type Kinds,
  listField,
  pooledMessageCodec,
  nameField,
  unionField,
  type VersionedField,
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

/** The first version of `kv` that serves etcd's clients. */
export const ETCD_SINCE = 3;
/** From this version on, one step may change more keys, and a lease may have as many. */
export const ETCD_IMPORTS_SINCE = 4;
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
const compare = commandUnion<EtcdCompare, "kv">({
  value: { number: 1, since: { kv: ETCD_SINCE }, fields: { range, operator, operand: bytes } },
  version: { number: 2, since: { kv: ETCD_SINCE }, fields: comparedNumber },
  createRevision: { number: 3, since: { kv: ETCD_SINCE }, fields: comparedNumber },
  modRevision: { number: 4, since: { kv: ETCD_SINCE }, fields: comparedNumber },
  lease: { number: 5, since: { kv: ETCD_SINCE }, fields: { range, operator, operand: id } },
});

const operations = commandList<EtcdOperation, "kv">(
  {
    encode: (value) => operation.encode(value),
    decode: (item) => operation.decode(item),
    versionOf: (value, scale) => operation.versionOf(value, scale),
    listPaths: (outer) => operation.listPaths(outer),
  },
  LIST_LENGTH_MAX,
);
const operation: VersionedField<EtcdOperation, "kv"> = commandUnion<EtcdOperation, "kv">({
  put: {
    number: 1,
    since: { kv: ETCD_SINCE },
    fields: { key: text, value: checkNullable(bytes), lease: checkNullable(id), withPrevious: checkBoolean },
  },
  delete: { number: 2, since: { kv: ETCD_SINCE }, fields: { range, withPrevious: checkBoolean } },
  transaction: {
    number: 3,
    since: { kv: ETCD_SINCE },
    fields: { when: commandList(compare, LIST_LENGTH_MAX), operations, otherwise: operations },
  },
  range: {
    number: 4,
    since: { kv: ETCD_SINCE },
    fields: {
      range,
      revision: natural,
      after: text,
      limit: natural,
      returns: nameField({ entries: 0, keys: 1, count: 2 }),
      sortBy: nameField({ key: 0, version: 1, createRevision: 2, modRevision: 3, value: 4 }),
      isDescending: checkBoolean,
      filter: checkTuple(integer, integer, integer, integer),
    },
  },
});

export const etcdCommands: VersionedField<EtcdCommand, "kv"> = commandUnion<EtcdCommand, "kv">({
  write: { number: 1, since: { kv: ETCD_SINCE }, fields: { operation, scope: texts } },
  grant: { number: 2, since: { kv: ETCD_SINCE }, fields: { id, ttlSeconds: checkInt(1, LEASE_SECONDS_MAX) } },
  renew: { number: 3, since: { kv: ETCD_SINCE }, fields: { id, scope: texts } },
  revoke: { number: 4, since: { kv: ETCD_SINCE }, fields: { id, scope: texts } },
  inspect: { number: 5, since: { kv: ETCD_SINCE }, fields: { id, withKeys: checkBoolean, scope: texts } },
  compact: { number: 6, since: { kv: ETCD_SINCE }, fields: { revision: integer } },
  open: { number: 7, since: { kv: ETCD_SINCE }, fields: { clusterId: natural } },
  resume: { number: 8, since: { kv: ETCD_IMPORTS_SINCE }, fields: {} },
  continue: { number: 9, since: { kv: ETCD_IMPORTS_SINCE }, fields: { revision: checkInt(0, CONTINUED_REVISION_MAX) } },
  import: { number: 10, since: { kv: ETCD_IMPORTS_SINCE }, fields: { source: id, operation } },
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
  return pooledMessageCodec({
    encode: (body) => [ETCD_TAG, encode(body)],
    decode: (item) => decode(expectTuple(item, 2)[1]),
  });
}

export const etcdCodecs: { readonly [K in keyof EtcdShape]: Codec<EtcdShape[K]> } = {
  command: tagged(etcdCommands),
  result: tagged(result),
  query: tagged(
    unionField<EtcdQuery>({
      read: [1, { operation }],
      status: [2, {}],
      leases: [3, {}],
      imports: [4, { source: id }],
      get: [5, { key: text }],
    }),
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
