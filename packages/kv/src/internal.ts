/** For the other packages of the workspace: users cannot import this file. ../README.md has a map of the package. */
export {
  type KvRange,
  KvEntry,
  type KvReadOptions,
  type LifetimeOptions,
  type PutOptions,
  type RangeOptions,
  type Value,
} from "./client/entry.ts";
export { KvError } from "./client/errors.ts";
export type { FollowedChange, FollowedMap, FollowOptions } from "./client/followed-map.ts";
export type { BoundWriteResult, Kv, KvPage, KvRead, KvStatus, WriteResult } from "./client/kv.ts";
export { kv } from "./client/kv-client.ts";
export type {
  Compared,
  Comparisons,
  Condition,
  ExpectedState,
  Operation,
  OperationResult,
  Operations,
  RangeOperationOptions,
  TransactionResult,
} from "./client/transaction.ts";
export { compare, operation, TransactionBuilder } from "./client/transaction-builder.ts";
export { type KvChange, KvWatch, type KvWatchEvent, type WatchOptions } from "./client/watch.ts";
export type * from "./machine/command.ts";
export { KV_LIMITS, type KvLimits } from "./machine/limits.ts";
export { KV_NAME } from "./machine/machine.ts";
export { kvMachine } from "./store-machine.ts";
export { textOfValue } from "./client/entry.ts";
export { toKvError } from "./client/errors.ts";
export { etcdCodecs, LEASE_SECONDS_MAX, storeCodecs } from "./etcd/codecs.ts";
export { ETCD_IMPORTS_SINCE, ETCD_SINCE } from "./etcd/codecs.ts";
export { ETCD_KEYS_FACTOR, ETCD_VALUE_FACTOR, LEASES_MAX } from "./etcd/etcd-store.ts";
export * from "./etcd/messages.ts";
export { arrange, countEntryBytes } from "./etcd/select.ts";
export { kvCodecs } from "./machine/codecs.ts";
export { FLAG_COUNT_ONLY, FLAG_KEYS_ONLY, FLAG_NO_DELETES, FLAG_NO_PUTS, FLAG_PREVIOUS } from "./machine/command.ts";
export { FLAG_DESCENDING, FLAG_EPHEMERAL, FLAG_KEEP_LIFETIME } from "./machine/command.ts";
export { NO_VALUE } from "./machine/key-state.ts";
export { isInBounds, toBounds } from "./machine/range.ts";
export { etcdAddressOf, KV_VERSION, toPlainCommand } from "./store-machine.ts";
export { countReplacements, type KeyspaceRouter } from "./keyspace/client/router.ts";
export { keyspaceClient, tenantsClient } from "./keyspace/client/keyspace-client.ts";
export { type KeyspaceLimits, keyspaceMachine } from "./keyspace/machine/machine.ts";
export { asKvCommand, keyspaceCodecs, type KeyspaceShape } from "./keyspace/machine/messages.ts";
export { KEYSPACE_MACHINE, parseRoutingKey, prefixSpan, TENANT_LENGTH_MAX, tenantSpanOf } from "./keyspace/routing.ts";
export type * from "./keyspace/client/keyspace.ts";
export { scanWithLogTime } from "./keyspace/client/export.ts";
export { type GroupStream, GroupStreams } from "./keyspace/client/group-streams.ts";
export { findLastKeys } from "./keyspace/client/last-keys.ts";
export { refusalError } from "./keyspace/client/scope.ts";
export { NAMES_TOPIC, namesCodecs, type NamesPage, type NamesRequest } from "./keyspace/names.ts";
export * from "./keyspace/tables/layout.ts";
export type { RecordCommand } from "./keyspace/tables/record-command.ts";
export {
  findServingIndex,
  type SelectAnswer,
  SELECTED_MAX,
  type SelectedRecord,
} from "./keyspace/tables/select-query.ts";
export { RecordSender } from "./keyspace/tables/record-sender.ts";
export { describeDuplicate, namePlace, showKey } from "./keyspace/tables/words.ts";
export {
  cursorKey,
  decodeCursor,
  decodeEntry,
  decodeMark,
  encodeEntry,
  encodeMark,
  encodeReceipt,
  ENTRIES_END,
  entryKey,
  indexOfEntryKey,
  LATCH_KEY,
  LATCH_TTL_MS,
  LOG_KEYSPACES,
  readReceipt,
  RECEIPT_TTL_MS,
  receiptKey,
  withLink,
} from "./keyspace/logs/entry-format.ts";
export { APPENDED_ENTRIES_MAX, listConditionKeys, spanOfAppend } from "./keyspace/logs/log-commands.ts";
export { EntryCounts } from "./keyspace/logs/entry-counts.ts";
export {
  type AppendConditions,
  type CursorChange,
  type LatchConditions,
  LogSender,
} from "./keyspace/logs/log-sender.ts";
export { KEYSPACE_NAME_LENGTH_MAX } from "./keyspace/routing.ts";
export { dueDateIn, dueDateOf, dueMark, JobKeys, jobName, QUEUES_PREFIX } from "./queues/job-keys.ts";
