import type { DueTable, RowMachine, Shardable } from "@quorate/machine";
import { type Command, FLAG_COUNT_ONLY, FLAG_KEYS_ONLY, type KeyRange } from "../../machine/command.ts";
import type { History } from "../../machine/history.ts";
import type { KvLimits } from "../../machine/limits.ts";
import { type Bounds, boundsAfter, isDescending, toBounds } from "../../machine/range.ts";
import type { Store } from "../../machine/store.ts";
import type { TableKeeper } from "../tables/table-keeper.ts";
import { asKvCommand, keyspaceCodecs, type KeyspaceShape } from "./messages.ts";
import { refillKeys } from "./refill.ts";
import { decodeStates } from "./state-lists.ts";

/** What {@link describeRows} needs from the keyspace machine. */
export interface KeyspaceParts {
  readonly store: Store;
  readonly history: History;
  readonly limits: KvLimits;
  readonly tables: TableKeeper;
  readonly shardable: Pick<Shardable<KeyspaceShape>, "measure">;
  reservedKeys(): ((key: string) => boolean) | undefined;
}

/** Keys that a command may read. */
type Read = string | { readonly bounds: Bounds; readonly descending: boolean; readonly keysMax: number };

/** Tells the log which rows the steps of a keyspace read. */
export function describeRows({ store, history, limits, tables, shardable, reservedKeys }: KeyspaceParts): RowMachine {
  const [rows, expiry] = [store.rows!, store.expiry as DueTable];
  const prefetch = (read: Read): void => {
    if (rows.isWhole) return;
    if (typeof read === "string") return rows.prefetch(() => store.find(read));
    rows.prefetch(() => {
      const states = store.statesIn(read.bounds, "", read.descending);
      for (let count = 0; count < read.keysMax && states.next().done !== true;) count++;
    });
  };
  const readsOf = (command: Uint8Array): readonly Read[] =>
    rows.isWhole ? [] : listReads(asKvCommand(keyspaceCodecs.command.decode(command)), limits, rows.meanRowBytes);
  const prefetchCommand = (bytes: Uint8Array): void => {
    if (rows.isWhole) return;
    const command = keyspaceCodecs.command.decode(bytes);
    listReads(asKvCommand(command), limits, rows.meanRowBytes).forEach(prefetch);
    // The entries depend on the old record, so a later attempt finds them.
    if (command.kind === "record")
      rows.prefetch(() =>
        tables
          .listReads(command)
          .forEach((read) =>
            prefetch(typeof read === "string" ? read : { bounds: read, descending: false, keysMax: 2 }),
          ),
      );
  };
  return {
    tables: { keys: rows, expiry: expiry.rows },
    refill: () => refillKeys(store, history, tables),
    prefetchDue: (logTimeMs) => expiry.prefetch(logTimeMs, limits.expiriesMax, prefetch, reservedKeys()),
    prefetchCommand,
    prefetchSpan: (bounds, keysMax) => prefetch({ bounds, descending: false, keysMax }),
    prefetchChanges: (changes) => decodeStates(changes).states.forEach(({ key }) => prefetch(key)),
    prefetchImport: (bounds) => prefetch({ bounds, descending: false, keysMax: 1 }),
    weighCommand: (command) =>
      readsOf(command).reduce(
        (bytes, read) => bytes + (typeof read === "string" ? rows.meanRowBytes : rows.weigh(read.bounds, read.keysMax)),
        0,
      ),
    estimate(span, keysMax, bytesMax) {
      const keyBytes = store.bytes / Math.max(1, store.size);
      const first = rows.divide(span, Math.min(keysMax, bytesMax / Math.max(1, keyBytes)));
      if (first === null) return shardable.measure(span, keysMax, bytesMax);
      return { keys: first.rows, bytes: first.rows * keyBytes, end: first.end };
    },
    estimatedKeysMax: () => rows.pageRowsMax,
  };
}

/** A page and a delete read one key more than they take, to tell whether there are others. */
function listReads(command: Command, limits: KvLimits, meanRowBytes: number): readonly Read[] {
  switch (command.kind) {
    case "compact":
      return [];
    case "transaction":
      return [
        ...command.when.flatMap((condition) => {
          if (!("range" in condition)) return [];
          // "There is no such key" is decided by the first one.
          const isAbsence = condition.operand === 0 && condition.operator === "=";
          return readOf(condition.range, isAbsence ? 1 : limits.rangeKeysMax);
        }),
        ...[...command.operations, ...command.otherwise].flatMap((each) => listReads(each, limits, meanRowBytes)),
      ];
    case "delete":
      return [readOf(command.range, Math.min(command.limit || Infinity, limits.changesMax + 1) + 1)];
    case "range": {
      const { range, after, limit, flags } = command;
      const pageKeys = (flags & FLAG_KEYS_ONLY) === 0 ? Math.ceil(limits.pageBytesMax / meanRowBytes) : Infinity;
      const keysMax = (flags & FLAG_COUNT_ONLY) === 0 ? Math.min(pageKeys, limits.pageKeysMax) : limits.countKeysMax;
      return [readOf(range, Math.min(limit || Infinity, keysMax) + 1, after, isDescending(flags))];
    }
    default:
      return [command.key];
  }
}

function readOf(range: KeyRange, keysMax: number, after: string = "", descending: boolean = false): Read {
  if (range.kind === "key") return range.from;
  return { bounds: boundsAfter(toBounds(range), after, descending), descending, keysMax };
}
