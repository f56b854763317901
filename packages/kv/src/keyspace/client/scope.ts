import { QuorateError } from "@quorate/base";
import { type Span, tenantPrefix } from "@quorate/ranges";
import { KvEntry } from "../../client/entry.ts";
import { toKvError } from "../../client/errors.ts";
import {
  type Compare,
  type CompareKey,
  FLAG_EPHEMERAL,
  type KeyChange,
  type KeyRange,
  type KeyTuple,
  type OperationDone,
  type Refused,
  refused,
  type KvTransaction,
  type TransactionOperation,
} from "../../machine/command.ts";
import { KV_LIMITS } from "../../machine/limits.ts";
import { isDescending } from "../../machine/range.ts";
import { findInvalidKeySize } from "../../machine/step.ts";
import { parseReason } from "../machine/refusal-reason.ts";
import { prefixSpan, spanOfRange } from "../routing.ts";

/** An operation that keyspaces have. */
export type FlatOperation = Exclude<TransactionOperation, KvTransaction>;

/** Converts between the keys of one tenant and routing keys. */
export class Scope {
  readonly prefix: string;
  readonly #end: string;

  constructor(name: string, tenant: string) {
    this.prefix = tenantPrefix(name, tenant);
    this.#end = prefixSpan(this.prefix).end;
  }

  routingKey(key: string): string {
    const size = key === "" ? null : findInvalidKeySize(key, KV_LIMITS.keyBytesMax);
    if (size !== null) throw toKvError(refused("TOO_LARGE", "key", size, KV_LIMITS.keyBytesMax));
    return this.prefix + key;
  }

  /** Returns the routing keys of `range` that follow `after` in the given order. An empty span has equal bounds. */
  span(range: KeyRange, after: string = "", descending: boolean = false): Span {
    const end = range.end === "" ? this.#end : this.routingKey(range.end);
    const span = { ...spanOfRange({ kind: range.kind, from: this.routingKey(range.from), end }) };
    if (after !== "") {
      const last = this.routingKey(after);
      if (descending && last < span.end) span.end = last;
      if (!descending && last >= span.from) span.from = `${last}\0`;
    }
    return span.from < span.end ? span : { from: span.from, end: span.from };
  }

  range(range: KeyRange): KeyRange {
    if (range.kind === "key") return { kind: "key", from: this.routingKey(range.from), end: "" };
    return { kind: "span", ...this.span(range) };
  }

  condition(condition: Compare): CompareKey {
    if ("range" in condition) return { ...condition, range: this.range(condition.range) };
    throw unsupported(`the condition ${condition.kind}`, "Locks and sessions belong to the main group: use kv");
  }

  /** Converts an operation of a transaction. */
  operation(operation: TransactionOperation): FlatOperation {
    if (operation.kind === "transaction") throw unsupported("nested transactions", "Use transact");
    if (operation.kind === "range") {
      if (operation.after === "") return { ...operation, range: this.range(operation.range) };
      const span = this.span(operation.range, operation.after, isDescending(operation.flags));
      return { ...operation, range: { kind: "span", ...span }, after: "" };
    }
    if (operation.kind === "delete") {
      if (operation.limit === 0) return { ...operation, range: this.range(operation.range) };
      throw unsupported("a limit for deleteRange in a transaction", "Call deleteRange by itself");
    }
    if ("flags" in operation && (operation.flags & FLAG_EPHEMERAL) !== 0)
      throw unsupported("ephemeral keys", "A session belongs to one group: use ttlMs, or kv");
    return { ...operation, key: this.routingKey(operation.key) };
  }

  key(routingKey: string): string {
    return routingKey.slice(this.prefix.length);
  }

  /** Changes `tuple`, which was just decoded, in place. */
  readonly tuple = <T extends KeyTuple | null>(tuple: T): T => {
    if (tuple !== null) (tuple as unknown as string[])[0] = this.key(tuple[0]);
    return tuple;
  };

  readonly entry = (tuple: KeyTuple): KvEntry => new KvEntry(this.tuple(tuple));

  change({ key, entry, previous, cause }: KeyChange): KeyChange {
    return { key: this.key(key), entry: this.tuple(entry), previous: this.tuple(previous), cause };
  }

  result<Done extends OperationDone>(done: Done): Done {
    switch (done.kind) {
      case "put":
        return done.previous === null ? done : { ...done, previous: this.tuple(done.previous) };
      case "delete":
        return { ...done, previous: done.previous.map(this.tuple) };
      case "compareAndSet":
        return { ...done, found: this.tuple(done.found) };
      case "range":
        return { ...done, entries: done.entries.map(this.tuple), next: this.key(done.next) };
      case "transaction":
        return { ...done, results: done.results.map((result) => this.result(result)) };
      default:
        return done;
    }
  }

  /** Throws KvError for a refusal, and TypeError for a message of another kind than expected. */
  expect<Message extends { readonly kind: string }, K extends Message["kind"]>(
    kind: K,
    message: Message,
  ): Extract<Message, { readonly kind: K }> {
    if (message.kind === kind) return message as Extract<Message, { readonly kind: K }>;
    if (message.kind !== "refused")
      throw new TypeError(`A keyspace sent a message of kind ${message.kind}, not ${kind}.`);
    const refusal = message as unknown as Refused;
    const { subject } = refusal;
    throw toKvError({ ...refusal, subject: subject.startsWith(this.prefix) ? this.key(subject) : subject });
  }
}

export function unsupported(what: string, instead: string): QuorateError {
  return new QuorateError("BAD_OPTION", `Keyspaces do not support ${what}. ${instead}. Nothing was sent.`, {
    outcome: "not-applied",
  });
}

/** Returns the error of a keyspace for the `REFUSED` error of a transaction over groups. */
export function refusalError({ detail, reason }: QuorateError): QuorateError {
  const text = `${detail["reason"]}`;
  const refusal = parseReason(text);
  return refusal === null ? new QuorateError("REFUSED", text, { outcome: "not-applied", reason }) : toKvError(refusal);
}
