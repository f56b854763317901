import {
  type Check,
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNullable,
  checkNumber,
  checkOneOf,
  checkText,
  checkTuple,
  type Codec,
  type CommandKinds,
  commandList,
  commandUnion,
  type Conversion,
  type Kinds,
  listField,
  messageCodec,
  pooledMessageCodec,
  nameField,
  objectField,
  unionField,
  type VersionedField,
} from "@quorate/base";
import {
  type Answer,
  type Command,
  type Compare,
  type Expected,
  type KeyChange,
  type KeyRange,
  type KeyTuple,
  type KvShape,
  type OperationDone,
  type Operator,
  PUT_DONE,
  type Query,
  type RangeRead,
  type RangeDone,
  type Refused,
  type Result,
  type TransactionOperation,
  type WatchRequest,
} from "./command.ts";
import type { WatchEvent } from "./watch.ts";

/**
 * The decoder refuses longer texts, longer lists and more deeply nested transactions. These bounds
 * only reject absurd input. The limits of the store itself are in `KvLimits`.
 */
const TEXT_LENGTH_MAX = 1 << 20;
export const LIST_LENGTH_MAX: number = 1 << 20;
export const NESTING_MAX = 16;

export const nonNegativeInteger: Check<number> = checkInt(0, Number.MAX_SAFE_INTEGER);
const count = nonNegativeInteger;
export const integer: Check<number> = checkInt(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
export const bytes: Check<Uint8Array> = checkBytes(Number.MAX_SAFE_INTEGER);
export const text: Check<string> = checkText(TEXT_LENGTH_MAX);
const flags = checkInt(0, 511);
const logTimeMs = checkNumber(0, Number.MAX_VALUE);
/** At most a hundred years. */
const ttlMs = checkInt(0, 100 * 365 * 86_400_000);

export const range: Conversion<KeyRange> = objectField<KeyRange>({
  kind: nameField({ key: 1, prefix: 2, span: 3 }),
  from: text,
  end: text,
});
/**
 * Two machines take these commands. `kv` counts the versions of that machine. Keyspaces have only one version, so
 * `keyspaceLog` is the version of the log from which they take the command.
 */
type Scale = "kv" | "keyspaceLog";

const expected = commandUnion<Expected, Scale>({
  absent: { number: 0, since: { kv: 1, keyspaceLog: 1 }, fields: {} },
  value: { number: 1, since: { kv: 1, keyspaceLog: 1 }, fields: { value: bytes } },
  revision: { number: 2, since: { kv: 1, keyspaceLog: 1 }, fields: { modRevision: nonNegativeInteger } },
});
export const operator: Conversion<Operator> = nameField({ "=": 1, "!=": 2, "<": 3, ">": 4 });
const numberComparisonFields = { range, operator, operand: nonNegativeInteger };
const compares = commandList(
  commandUnion<Compare, Scale>({
    value: { number: 1, since: { kv: 1, keyspaceLog: 1 }, fields: { range, operator, operand: bytes } },
    version: { number: 2, since: { kv: 1, keyspaceLog: 1 }, fields: numberComparisonFields },
    createRevision: { number: 3, since: { kv: 1, keyspaceLog: 1 }, fields: numberComparisonFields },
    modRevision: { number: 4, since: { kv: 1, keyspaceLog: 1 }, fields: numberComparisonFields },
    session: { number: 5, since: { kv: 1, keyspaceLog: 1 }, fields: numberComparisonFields },
    lockHeld: { number: 6, since: { kv: 1, keyspaceLog: 1 }, fields: { lock: text, token: nonNegativeInteger } },
    sessionLives: { number: 7, since: { kv: 1, keyspaceLog: 1 }, fields: { session: nonNegativeInteger } },
  }),
  LIST_LENGTH_MAX,
);

const RANGE_READ = 7;
const rangeReadFields = { range, after: text, limit: count, flags };

/**
 * Returns how the fields of each kind of operation are encoded. `depth` is the number of
 * transactions around the operation.
 */
function createOperationFields(depth: number): CommandKinds<TransactionOperation, Scale> {
  const operations =
    depth === NESTING_MAX
      ? tooDeepOperations
      : commandList(commandUnion(createOperationFields(depth + 1)), LIST_LENGTH_MAX);
  return {
    put: {
      number: 1,
      since: { kv: 1, keyspaceLog: 1 },
      fields: { key: text, value: checkNullable(bytes), flags, ttlMs },
    },
    delete: { number: 2, since: { kv: 1, keyspaceLog: 1 }, fields: { range, limit: count, flags } },
    compareAndSet: {
      number: 3,
      since: { kv: 1, keyspaceLog: 1 },
      fields: { key: text, expected, value: checkNullable(bytes), flags, ttlMs },
    },
    increment: { number: 4, since: { kv: 1, keyspaceLog: 1 }, fields: { key: text, by: integer } },
    append: { number: 5, since: { kv: 1, keyspaceLog: 1 }, fields: { key: text, tail: bytes } },
    transaction: {
      number: 6,
      since: { kv: 1, keyspaceLog: 1 },
      fields: { when: compares, operations, otherwise: operations },
    },
    range: { number: RANGE_READ, since: { kv: 1, keyspaceLog: 1 }, fields: rangeReadFields },
  };
}

/**
 * Used for the operations of a transaction that is nested too deeply. Encoding them works, but
 * decoding them always throws.
 */
const tooDeepOperations: VersionedField<readonly TransactionOperation[], Scale> = {
  encode: (operations) => operations.map(kvCommands.encode),
  decode: () => {
    throw new TypeError(`expected at most ${NESTING_MAX} nested transactions`);
  },
  // No version takes them.
  versionOf: () => 1,
  listPaths: () => [],
};

export const kvCommands: VersionedField<Command, Scale> = commandUnion<Command, Scale>({
  ...createOperationFields(0),
  compact: { number: 8, since: { kv: 1, keyspaceLog: 4 }, fields: { revision: nonNegativeInteger } },
});

const key = checkTuple(
  text,
  checkNullable(bytes),
  nonNegativeInteger,
  nonNegativeInteger,
  count,
  nonNegativeInteger,
  logTimeMs,
);
const keys = checkList(key, LIST_LENGTH_MAX);
export const refused: Kinds<Refused>["refused"] = [
  0,
  {
    code: checkOneOf(
      "TOO_LARGE",
      "RESULT_TOO_LARGE",
      "TOO_MANY",
      "STORE_FULL",
      "KEY_ABSENT",
      "NOT_A_NUMBER",
      "OUT_OF_RANGE",
      "NO_SESSION",
      "COMPACTED",
    ),
    subject: text,
    size: count,
    limit: count,
  },
];
const rangeDone: Kinds<RangeDone>["range"] = [7, { entries: keys, count, next: text }];

function createResultFields(depth: number): Kinds<OperationDone> {
  const results =
    depth === NESTING_MAX ? tooDeepResults : listField(unionField(createResultFields(depth + 1)), LIST_LENGTH_MAX);
  return {
    put: [1, { previous: checkNullable(key) }],
    delete: [2, { count, previous: keys, more: checkBoolean }],
    compareAndSet: [3, { swapped: checkBoolean, found: checkNullable(key) }],
    increment: [4, { value: integer }],
    append: [5, { bytes: count }],
    transaction: [6, { succeeded: checkBoolean, results }],
    range: rangeDone,
  };
}

const tooDeepResults: Conversion<readonly OperationDone[]> = {
  encode: (results) => results.map(resultField.encode),
  decode: tooDeepOperations.decode as Conversion<never>["decode"],
};

const resultField: Conversion<Result> = unionField<Result>({
  refused,
  ...createResultFields(0),
  compact: [8, { compactedTo: nonNegativeInteger }],
});

const rangeReads = listField(unionField<RangeRead>({ range: [RANGE_READ, rangeReadFields] }), LIST_LENGTH_MAX);
function queueName(value: unknown): string {
  const name = text(value);
  if (name.includes("/")) throw new TypeError("expected the name of a queue, without a slash");
  return name;
}

const queryField = unionField<Query>({
  get: [1, { key: text, atRevision: nonNegativeInteger }],
  range: [2, { range, after: text, limit: count, flags, atRevision: nonNegativeInteger }],
  status: [3, {}],
  transaction: [4, { when: compares, operations: rangeReads, otherwise: rangeReads }],
  queue: [5, { queue: queueName, list: nameField({ free: 1, marks: 2 }), after: text, limit: count }],
});
const answerField = unionField<Answer>({
  refused,
  get: [1, { entry: checkNullable(key) }],
  status: [
    3,
    {
      keys: count,
      bytes: count,
      lastRevision: nonNegativeInteger,
      compactedTo: nonNegativeInteger,
      historyRevisions: count,
      historyBytes: count,
    },
  ],
  transaction: [
    4,
    { succeeded: checkBoolean, results: listField(unionField<RangeDone>({ range: rangeDone }), LIST_LENGTH_MAX) },
  ],
  range: rangeDone,
});

const changeField = objectField<KeyChange>({
  key: text,
  entry: checkNullable(key),
  previous: checkNullable(key),
  cause: nameField({ command: 0, expired: 1, "session-ended": 2 }),
});
const eventField = createEventField(changeField);

export function createEventField<C>(change: Conversion<C>): Conversion<WatchEvent<C>> {
  return unionField<WatchEvent<C>>({
    changes: [
      1,
      {
        revision: nonNegativeInteger,
        changes: listField(change, LIST_LENGTH_MAX),
        fragment: count,
        last: checkBoolean,
      },
    ],
    progress: [2, { revision: nonNegativeInteger }],
    compacted: [3, { revision: nonNegativeInteger }],
  });
}

const watchField = objectField<WatchRequest>({ range, afterRevision: nonNegativeInteger, flags });

/** The conversions that the messages of keyspaces extend. */
export const kvFields: { readonly [K in Exclude<keyof KvShape, "result">]: Conversion<KvShape[K]> } & {
  readonly keys: Check<readonly KeyTuple[]>;
} = {
  command: kvCommands,
  query: queryField,
  answer: answerField,
  watch: watchField,
  event: eventField,
  keys,
};

const resultCodec = messageCodec(resultField);
const putDoneBytes = resultCodec.encode(PUT_DONE);

/**
 * Encodes and decodes the commands, queries, results and events of the key-value machine. The
 * machine and its clients share these codecs. Decoding checks every field.
 */
export const kvCodecs: { readonly [K in keyof KvShape]: Codec<KvShape[K]> } = {
  command: pooledMessageCodec(kvCommands),
  result: {
    encode: (value) => (value === PUT_DONE ? putDoneBytes : resultCodec.encode(value)),
    decode: resultCodec.decode,
  },
  query: messageCodec(queryField),
  answer: messageCodec(answerField),
  watch: messageCodec(watchField),
  event: messageCodec(eventField),
};
