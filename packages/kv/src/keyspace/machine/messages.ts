/** The messages of the keyspace machine: those of the key-value store with routing keys, pages, tenants and moves. */
import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNullable,
  checkText,
  checkTuple,
  type Codec,
  commandUnion,
  type Conversion,
  messageCodec,
  pooledMessageCodec,
  nameField,
  unionField,
  type VersionedField,
} from "@quorate/base";
import { kvCodecs, kvCommands, kvFields } from "../../machine/codecs.ts";
import {
  type Answer,
  type Command,
  type Compare,
  type Event,
  FLAG_EPHEMERAL,
  type KeyRange,
  type KeyTuple,
  type Query,
  type Result,
  type TransactionOperation,
  type WatchRequest,
} from "../../machine/command.ts";
import {
  APPENDED_ENTRIES_MAX,
  type Append,
  checkAppend,
  checkUnwatched,
  isAppend,
  readOfAppend,
  type Unwatched,
} from "../logs/log-commands.ts";
import { parseRoutingKey } from "../routing.ts";
import { type RecordCommand, toOperation } from "../tables/record-command.ts";
import { type SelectAnswer, SELECTED_MAX, type SelectQuery } from "../tables/select-query.ts";

/** Reads the keys from `from` up to `end`, as far as the group serves them. So a scan goes on while keys move. */
export interface PageQuery {
  readonly kind: "page";
  readonly from: string;
  readonly end: string;
  readonly limit: number;
  readonly flags: number;
}

/** A page of the keys from `from` up to `end`, which is the part of the query that the group serves. */
export interface PageAnswer {
  readonly kind: "page";
  readonly from: string;
  readonly end: string;
  readonly entries: readonly KeyTuple[];
  readonly count: number;
  /** The last key of the page if this part has more keys; otherwise empty. */
  readonly next: string;
}

/** Finds the tenants of all keyspaces that have keys from `from` on, as far as the group serves them. */
export interface TenantsQuery {
  readonly kind: "tenants";
  readonly from: string;
}

export interface TenantsAnswer {
  readonly kind: "tenants";
  /** `hhhh/NAME/TENANT/` of each tenant that has a key from the query's `from` up to `next`. */
  readonly prefixes: readonly string[];
  readonly next: string;
}

export const TENANTS_PER_ANSWER_MAX = 1_000;

/** Watched keys left at `revision`. Their later changes are those of `group` after `importRevision`. */
export interface MovedEvent {
  readonly kind: "moved";
  readonly revision: number;
  readonly from: string;
  readonly end: string;
  readonly group: number;
  readonly importRevision: number;
}

type OwnCommand = RecordCommand | Append | Unwatched;

export interface KeyspaceShape {
  command: Command | OwnCommand;
  result: Result;
  query: Exclude<Query, { readonly kind: "status" | "queue" }> | PageQuery | TenantsQuery | SelectQuery;
  answer: Answer | PageAnswer | TenantsAnswer | SelectAnswer;
  watch: WatchRequest;
  event: Event | MovedEvent;
}

/** In UTF-16 code units. A row of the meta table has a routing key in its key, and may be longer. */
const WRITTEN_KEY_LENGTH_MAX = 1400;
const IDEMPOTENCY_KEY_LENGTH_MAX = 200;
/** The number of the first additional kind of each message. */
const OWN_KIND = 16;

const text = checkText(1 << 20);
const count = checkInt(0, Number.MAX_SAFE_INTEGER);

/** Adds kinds to a union of the key-value store. */
function extended<Base, Own extends { readonly kind: string }>(
  base: Conversion<Base>,
  kinds: readonly Own["kind"][],
  own: Conversion<Own>,
): Conversion<Base | Own> {
  return {
    encode: (value) => (kinds.includes((value as Own).kind) ? own.encode(value as Own) : base.encode(value as Base)),
    decode: (item) => (Array.isArray(item) && item[0] >= OWN_KIND ? own.decode(item) : base.decode(item)),
  };
}

function checkedCodec<All, Supported extends All>(
  { encode, decode }: Conversion<All>,
  check: (message: All) => Supported,
): Codec<Supported> {
  return pooledMessageCodec<Supported>({ encode, decode: (item) => check(decode(item)) });
}

const appendFields = {
  prefix: text,
  known: count,
  entries: checkList(checkBytes(Number.MAX_SAFE_INTEGER), APPENDED_ENTRIES_MAX),
};
const appendIfFields = {
  ...appendFields,
  idempotencyKeys: checkList(checkText(IDEMPOTENCY_KEY_LENGTH_MAX), APPENDED_ENTRIES_MAX),
  expectedIndex: checkNullable(count),
  expectedRevision: checkNullable(count),
};

export const keyspaceCommands: VersionedField<OwnCommand, "log"> = commandUnion<OwnCommand, "log">({
  record: {
    number: OWN_KIND,
    since: { log: 6 },
    fields: {
      key: text,
      action: nameField({ put: 0, insert: 1, update: 2, delete: 3 }),
      value: checkBytes(Number.MAX_SAFE_INTEGER),
      keyField: text,
      migration: text,
      unique: checkList(checkList(text, 4), 1_000),
    },
  },
  appendEntries: { number: OWN_KIND + 1, since: { log: 7 }, fields: appendFields },
  appendIf: { number: OWN_KIND + 3, since: { log: 8 }, fields: appendIfFields },
  appendLatched: {
    number: OWN_KIND + 4,
    since: { log: 10 },
    fields: { ...appendIfFields, latchMax: checkNullable(count), setsLatch: checkBoolean },
  },
  appendEffects: {
    number: OWN_KIND + 5,
    since: { log: 11 },
    fields: { ...appendFields, source: count, cursor: count, nextCursor: count },
  },
  unwatched: {
    number: OWN_KIND + 2,
    since: { log: 7 },
    // `checkUnwatched` refuses the other kinds.
    fields: {
      readAt: count,
      operation: {
        encode: kvFields.command.encode,
        decode: (item) => kvFields.command.decode(item) as Unwatched["operation"],
      },
    },
  },
});
const ownQueries = unionField<PageQuery | TenantsQuery | SelectQuery>({
  page: [OWN_KIND, { from: text, end: text, limit: count, flags: checkInt(0, 511) }],
  tenants: [OWN_KIND + 1, { from: text }],
  select: [
    OWN_KIND + 2,
    {
      prefix: text,
      fields: checkList(text, 4),
      indexKind: nameField({ plain: 0, named: 1, unique: 2 }),
      firstValue: text,
      from: text,
      end: text,
      limit: checkInt(1, SELECTED_MAX),
      flags: checkInt(0, 511),
    },
  ],
});
const ownAnswers = unionField<PageAnswer | TenantsAnswer | SelectAnswer>({
  page: [OWN_KIND, { from: text, end: text, entries: kvFields.keys, count, next: text }],
  tenants: [OWN_KIND + 1, { prefixes: checkList(text, TENANTS_PER_ANSWER_MAX), next: text }],
  select: [
    OWN_KIND + 2,
    {
      layout: checkNullable(checkBytes(Number.MAX_SAFE_INTEGER)),
      isServed: checkBoolean,
      records: checkList(checkTuple(text, text, checkBytes(Number.MAX_SAFE_INTEGER)), SELECTED_MAX),
      count,
      next: text,
      neighbors: checkList(text, 2),
    },
  ],
});
const moved = unionField<MovedEvent>({
  moved: [OWN_KIND, { revision: count, from: text, end: text, group: count, importRevision: count }],
});

/** Decoding also refuses what needs a single log, or a session. */
export const keyspaceCodecs: { readonly [K in keyof KeyspaceShape]: Codec<KeyspaceShape[K]> } = {
  command: checkedCodec(
    extended(
      kvFields.command,
      ["record", "appendEntries", "appendIf", "appendLatched", "appendEffects", "unwatched"],
      keyspaceCommands,
    ),
    checkCommand,
  ),
  result: kvCodecs.result,
  query: checkedCodec(extended(kvFields.query, ["page", "tenants", "select"], ownQueries), checkQuery),
  answer: messageCodec(extended(kvFields.answer, ["page", "tenants", "select"], ownAnswers)),
  watch: checkedCodec(kvFields.watch, (request) => ({ ...request, range: checkRange(request.range) })),
  event: messageCodec(extended(kvFields.event, ["moved"], moved)),
};

/** Returns the first version of the log in which keyspaces take `command`. */
export function logVersionFor(command: KeyspaceShape["command"]): number {
  return command.kind === "record" || isAppend(command) || command.kind === "unwatched"
    ? keyspaceCommands.versionOf(command, "log")
    : kvCommands.versionOf(command, "keyspaceLog");
}

function checkCommand(command: KeyspaceShape["command"]): KeyspaceShape["command"] {
  if (command.kind === "compact") return command;
  if (isAppend(command)) checkAppend(command);
  else if (command.kind === "unwatched") {
    checkUnwatched(command);
    checkOperation(command.operation);
  } else if (command.kind !== "transaction") checkOperation(command.kind === "record" ? toOperation(command) : command);
  else {
    command.when.forEach(checkCondition);
    command.operations.forEach(checkOperation);
    command.otherwise.forEach(checkOperation);
  }
  return command;
}

/** Returns a command of the key-value store that names the same keys. For an append, it only reads. */
export function asKvCommand(command: KeyspaceShape["command"]): Command {
  if (isAppend(command)) return readOfAppend(command);
  if (command.kind === "unwatched") return command.operation;
  return command.kind === "record" ? toOperation(command) : command;
}

function checkQuery(query: Query | PageQuery | TenantsQuery | SelectQuery): KeyspaceShape["query"] {
  if (query.kind === "status" || query.kind === "queue") throw unsupported(query.kind);
  if (query.kind === "tenants") return query;
  if (query.kind === "transaction") checkCommand(query);
  else if (query.kind === "select") {
    if (parseRoutingKey(query.prefix)?.key !== "") throw new TypeError("select needs the prefix of a tenant");
  } else if (query.kind === "page") {
    if (query.from >= query.end) throw new TypeError("the span of the page is empty");
  } else if (query.atRevision !== 0) throw unsupported("reads of past revisions");
  else if (query.kind === "range") checkRange(query.range);
  return query;
}

function checkOperation(operation: TransactionOperation): void {
  if (operation.kind === "transaction") throw unsupported("nested transactions");
  if ("range" in operation) return void checkRange(operation.range);
  if ("flags" in operation && (operation.flags & FLAG_EPHEMERAL) !== 0) throw unsupported("ephemeral keys");
  if (operation.key.length > WRITTEN_KEY_LENGTH_MAX && !operation.key.startsWith("!"))
    throw new TypeError(`a routing key has at most ${WRITTEN_KEY_LENGTH_MAX} characters`);
}

function checkCondition(condition: Compare): void {
  if (!("range" in condition)) throw unsupported(`condition ${condition.kind}`);
  checkRange(condition.range);
}

function checkRange(range: KeyRange): KeyRange {
  const isOpen = range.kind === "span" ? range.end === "" : range.kind === "prefix" && /^\uffff*$/.test(range.from);
  if (isOpen) throw unsupported("ranges without an end");
  return range;
}

function unsupported(what: string): TypeError {
  return new TypeError(`keyspaces have no ${what}`);
}
