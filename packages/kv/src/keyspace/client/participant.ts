/** How a keyspace takes part in `atomic` and `transact`. */
import { argument, QuorateError } from "@quorate/base";
import { READ_KEYS_MAX } from "@quorate/keyed";
import type { Participant, PlannedCommand, ReadCheck, TransactionScope } from "@quorate/machine";
import { type Span, spanOfKey } from "@quorate/ranges";
import { PAGE_OPTIONS, range as rangeRule } from "../../client/argument-rules.ts";
import { type KvEntry, toKeyRange } from "../../client/entry.ts";
import type { Condition, Operation, OperationResult } from "../../client/transaction.ts";
import { BUILDER_ARGUMENTS, OPERATION_ARGUMENTS } from "../../client/transaction-arguments.ts";
import { encodeRangeFlags, operation, toOperationResult } from "../../client/transaction-builder.ts";
import {
  type DeleteDone,
  FLAG_COUNT_ONLY,
  FLAG_KEYS_ONLY,
  type KeyRange,
  type OperationDone,
  type RangeDone,
  type RangeRead,
} from "../../machine/command.ts";
import { isDescending } from "../../machine/range.ts";
import { keyspaceCodecs } from "../machine/messages.ts";
import { KEYSPACE_MACHINE, spanOfRange } from "../routing.ts";
import type { KeyspaceInTransaction } from "./keyspace.ts";
import { readKey, readPages } from "./reads.ts";
import type { KeyspaceRouter } from "./router.ts";
import type { FlatOperation, Scope } from "./scope.ts";

const COUNT_ARGUMENTS = { range: rangeRule };
const RANGE_ARGUMENTS = { range: rangeRule, options: argument.options(PAGE_OPTIONS) };

const CONDITION_HOLDS = keyspaceCodecs.result.encode({ kind: "transaction", succeeded: true, results: [] });

export function createParticipant(
  router: KeyspaceRouter,
  scope: Scope,
): Participant<Operation, OperationResult, KeyspaceInTransaction, Condition> {
  const plan = (given: Operation): PlannedCommand<OperationResult> => {
    argument.checkArguments("do", BUILDER_ARGUMENTS.do, [[given]]);
    const command = scope.operation(given.command);
    const span = "range" in command ? spanToRoute(command.range) : spanOfKey(command.key);
    return {
      address: KEYSPACE_MACHINE,
      span,
      onlyReads: command.kind === "range",
      encode: (piece) => keyspaceCodecs.command.encode(cutOperation(command, piece)),
      decode: (results) => toOperationResult(scope.result(joinResults(command, results.map(decodeDone)))),
    };
  };
  return {
    connection: router.connection,
    plan,
    planCondition(given) {
      argument.checkArguments("when", BUILDER_ARGUMENTS.when, [[given]]);
      const condition = scope.condition(given.compare);
      return {
        address: KEYSPACE_MACHINE,
        span: spanToRoute(condition.range),
        encode(piece) {
          const when = [{ ...condition, range: cutRange(condition.range, piece) }];
          return keyspaceCodecs.command.encode({ kind: "transaction", when, operations: [], otherwise: [] });
        },
        decode: () => undefined,
        expected: CONDITION_HOLDS,
        onlyReads: true,
      };
    },
    view: (transaction) => createView(router, scope, transaction, (each) => transaction.write(plan(each))),
  };
}

/** Any group can answer for an empty range, but the command needs one. */
function spanToRoute(range: KeyRange): Span {
  const span = spanOfRange(range);
  return span.from < span.end ? span : spanOfKey(span.from);
}

function cutRange(range: KeyRange, { from, end }: Span): KeyRange {
  return range.kind === "key" || range.from === range.end ? range : { kind: "span", from, end };
}

function cutOperation(command: FlatOperation, piece: Span): FlatOperation {
  if (!("range" in command)) return command;
  const range = cutRange(command.range, piece);
  // If a count reaches its limit within a later piece, only the keys tell where it ends.
  const needsKeys = command.kind === "range" && command.limit > 0 && (command.flags & FLAG_COUNT_ONLY) !== 0;
  return { ...command, range, flags: needsKeys ? (command.flags & ~FLAG_COUNT_ONLY) | FLAG_KEYS_ONLY : command.flags };
}

function decodeDone(bytes: Uint8Array): OperationDone {
  // A refusal aborts the transaction, so it is never a result.
  return keyspaceCodecs.result.decode(bytes) as OperationDone;
}

function joinResults(command: FlatOperation, results: readonly OperationDone[]): OperationDone {
  if (command.kind === "range") return joinPages(command, results as readonly RangeDone[]);
  if (command.kind !== "delete") return results[0]!;
  const pieces = results as readonly DeleteDone[];
  const count = pieces.reduce((sum, piece) => sum + piece.count, 0);
  return { kind: "delete", count, previous: pieces.flatMap((piece) => piece.previous), more: false };
}

function joinPages({ limit, flags }: RangeRead, pieces: readonly RangeDone[]): RangeDone {
  const ordered = isDescending(flags) ? pieces.toReversed() : pieces;
  const firstCut = ordered.findIndex((page) => page.next !== "");
  const pages = firstCut < 0 ? ordered : ordered.slice(0, firstCut + 1);
  let entries = pages.flatMap((page) => page.entries);
  let count = pages.reduce((sum, page) => sum + page.count, 0);
  let { next } = pages.at(-1)!;
  if (limit > 0 && count > limit) [entries, count, next] = [entries.slice(0, limit), limit, entries[limit - 1]![0]];
  return { kind: "range", entries: (flags & FLAG_COUNT_ONLY) === 0 ? entries : [], count, next };
}

function createView(
  router: KeyspaceRouter,
  scope: Scope,
  transaction: TransactionScope,
  write: (each: Operation) => void,
): KeyspaceInTransaction {
  const read = (span: Span, limit: number, flags: number): Promise<{ entries: KvEntry[]; count: number }> =>
    transaction.read(KEYSPACE_MACHINE, span, async (options) => {
      const value = { entries: [] as KvEntry[], count: 0 };
      const checks: ReadCheck[] = [];
      for await (const page of readPages(
        router,
        span,
        Math.min(limit || Infinity, READ_KEYS_MAX + 1),
        flags,
        options,
      )) {
        value.count += page.count;
        for (const tuple of page.entries) value.entries.push(scope.entry(tuple));
        checks.push({ span: page.covered, keys: page.count, revision: page.revision });
      }
      if (value.count <= READ_KEYS_MAX) return { value, checks };
      const message = `A transaction may read ${READ_KEYS_MAX} keys, and the range has more. Set a limit, or use scan.`;
      throw new QuorateError("TOO_LARGE", message, { outcome: "not-applied", detail: { keysMax: READ_KEYS_MAX } });
    });
  return {
    async get(...values) {
      argument.checkArguments("get", OPERATION_ARGUMENTS.get, values);
      const [key] = values;
      const routingKey = scope.routingKey(key);
      return transaction.read(KEYSPACE_MACHINE, spanOfKey(routingKey), async (options) => {
        const { entry, revision } = await readKey(router, scope, routingKey, options);
        return { value: entry, checks: [{ span: spanOfKey(routingKey), keys: entry === null ? 0 : 1, revision }] };
      });
    },
    async range(range, options = {}) {
      argument.checkArguments("range", RANGE_ARGUMENTS, arguments);
      const keys = toKeyRange(range);
      const { limit = 0, after, descending, keysOnly = false } = options;
      const flags = encodeRangeFlags({ descending: descending ?? false, keysOnly });
      // One more key shows whether the range goes on.
      const { entries } = await read(scope.span(keys, after, descending), limit && limit + 1, flags);
      const hasMore = limit > 0 && entries.length > limit;
      return hasMore ? { entries: entries.slice(0, limit), next: entries[limit - 1]!.key } : { entries, next: "" };
    },
    async count(...values) {
      argument.checkArguments("count", COUNT_ARGUMENTS, values);
      return { count: (await read(scope.span(toKeyRange(values[0])), 0, FLAG_COUNT_ONLY)).count };
    },
    put: (...values) => write(operation.put(...values)),
    touch: (...values) => write(operation.touch(...values)),
    delete: (...values) => write(operation.delete(...values)),
    deleteRange: (...values) => write(operation.deleteRange(...values)),
    increment: (...values) => write(operation.increment(...values)),
    append: (...values) => write(operation.append(...values)),
  };
}
