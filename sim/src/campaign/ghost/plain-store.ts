import type { KvShape } from "@quorate/kv";
import { KvChanges } from "./kv-changes.ts";

type Command = KvShape["command"];
/** A command that reads or changes keys. `compact` only removes old changes. */
type DataCommand = Exclude<Command, { readonly kind: "compact" }>;
type Result = KvShape["result"];
type Refused = Extract<Result, { readonly kind: "refused" }>;
type AppliedResult = Exclude<Result, Refused | { readonly kind: "compact" }>;
type Query = KvShape["query"];
type Answer = KvShape["answer"];
/**
 * A key as a tuple: name, value, create revision, modification revision, version, session, and log
 * time of expiry.
 */
export type PlainEntry = NonNullable<Extract<Answer, { readonly kind: "get" }>["entry"]>;
type KeyRange = Extract<DataCommand, { readonly kind: "delete" }>["range"];
type Compare = Extract<DataCommand, { readonly kind: "transaction" }>["when"][number];
type Operator = Extract<Compare, { readonly kind: "value" }>["operator"];
type Lifetime = readonly [session: number, expiresAtMs: number];

const FOREVER: Lifetime = [0, 0];
// Flags of commands and queries. They must have the same values as in the production store.
const PREVIOUS = 1;
const EPHEMERAL = 2;
const KEEP_VALUE = 4;
const KEEP_LIFETIME = 8;
const DESCENDING = 16;
const KEYS_ONLY = 32;
const COUNT_ONLY = 64;

/** Properties of the step in which a command is applied. */
export interface CommandContext {
  readonly revision: number;
  readonly logTimeMs: number;
  readonly session: number;
  readonly lives: (session: number) => boolean;
  /**
   * The result of the production store. `PlainStore` does not know the locks, so it learns from
   * this result whether the conditions on locks were met.
   */
  readonly actual: Result;
}

/**
 * A deliberately simple reimplementation of the key-value store: a map, and the full history of
 * each key. It applies the same commands as the production machine. It has no limits on sizes.
 */
export class PlainStore {
  readonly changes: KvChanges = new KvChanges();
  readonly #currentKeys = new Map<string, PlainEntry>();
  /**
   * The history of each key, ascending by revision. Null means that the key was absent from that
   * revision on.
   */
  readonly #history = new Map<string, { readonly revision: number; readonly key: PlainEntry | null }[]>();

  /** Applies a command and returns its result. A refused command changes nothing. */
  apply(command: Command, context: CommandContext): Result {
    // This store never compacts its history, so it has no result of its own for this command.
    if (command.kind === "compact") return context.actual;
    const step = new PlainStep(this.#currentKeys, context);
    const result = step.apply(command, context.actual);
    if (result.kind !== "refused") this.#commit(step, context.revision);
    return result;
  }

  /** Deletes the keys of these sessions. */
  endSessions(sessions: readonly number[], revision: number): void {
    if (sessions.length === 0) return;
    for (const key of [...this.#currentKeys.values()]) if (sessions.includes(key[5])) this.#set(key[0], null, revision);
  }

  /** Deletes expired keys, but at most `max`. The first ones to expire are deleted first. */
  deleteExpired(logTimeMs: number, revision: number, max: number = Infinity): void {
    for (const [name] of this.#listExpired(logTimeMs).slice(0, max)) this.#set(name, null, revision);
  }

  /** Deletes the expired keys that a command reads or changes. */
  deleteExpiredFor(command: Command, logTimeMs: number, revision: number): void {
    const ranges = rangesIn(command);
    for (const [name] of this.#listExpired(logTimeMs))
      if (ranges.some((range) => isIn(name, range))) this.#set(name, null, revision);
  }

  /** Returns the keys in a range at a revision, in order. */
  keysAt(revision: number, range: KeyRange): readonly PlainEntry[] {
    const names =
      range.kind === "key" ? [range.from] : [...this.#history.keys()].filter((name) => isIn(name, range)).sort();
    return names.map((name) => this.#keyAt(name, revision)).filter((key) => key !== null);
  }

  /** Returns the answer to a query; null for queries that cannot be computed here. */
  query(query: Query, revision: number): Answer | null {
    switch (query.kind) {
      case "status":
      case "queue":
        return null;
      case "transaction": {
        if (query.when.length > 0) return null;
        const results = query.operations.map((range) => pageOf(this.keysAt(revision, range.range), range));
        return { kind: "transaction", succeeded: true, results };
      }
      case "get":
        return { kind: "get", entry: this.#keyAt(query.key, query.atRevision || revision) };
      case "range":
        return pageOf(this.keysAt(query.atRevision || revision, query.range), query);
    }
  }

  #listExpired(logTimeMs: number): readonly PlainEntry[] {
    return [...this.#currentKeys.values()]
      .filter(([, , , , , , expiresAtMs]) => expiresAtMs !== 0 && expiresAtMs <= logTimeMs)
      .sort((one, other) => one[6] - other[6] || (one[0] < other[0] ? -1 : 1));
  }

  #keyAt(name: string, revision: number): PlainEntry | null {
    return this.#history.get(name)?.findLast((each) => each.revision <= revision)?.key ?? null;
  }

  #commit(step: PlainStep, revision: number): void {
    for (const [name, key] of step.changedKeys)
      if (key !== null || this.#currentKeys.has(name)) this.#set(name, key, revision);
  }

  #set(name: string, key: PlainEntry | null, revision: number): void {
    if (key === null) this.#currentKeys.delete(name);
    else this.#currentKeys.set(name, key);
    this.#history.getOrInsert(name, []).push({ revision, key });
    this.changes.add({ revision, key: name, value: key === null ? null : key[1]! });
  }
}

/**
 * The execution of one command. The command sees its own writes. Queries and other commands see
 * them only after it has ended.
 */
class PlainStep {
  /** The new state of each key that the command changed. */
  readonly changedKeys = new Map<string, PlainEntry | null>();
  readonly #keysBefore: ReadonlyMap<string, PlainEntry>;
  readonly #context: CommandContext;

  constructor(before: ReadonlyMap<string, PlainEntry>, context: CommandContext) {
    this.#keysBefore = before;
    this.#context = context;
  }

  /**
   * @param actual - the result of the production store for the same command; null if the command is
   * part of a transaction.
   */
  apply(command: DataCommand, actual: Result | null): AppliedResult | Refused {
    switch (command.kind) {
      case "put": {
        const { key: name, value, flags, ttlMs } = command;
        const before = this.#get(name);
        const keeps = (flags & KEEP_VALUE) !== 0;
        if (keeps && before === null) return createRefusal("KEY_ABSENT", name);
        const refusal = this.#put(name, keeps ? before![1]! : value!, flags, ttlMs);
        return refusal ?? { kind: "put", previous: (flags & PREVIOUS) === 0 ? null : before };
      }
      case "delete": {
        const { range, limit, flags } = command;
        const all = this.#keysIn(range);
        const deletedKeys = limit === 0 ? all : all.slice(0, limit);
        for (const [name] of deletedKeys) this.changedKeys.set(name, null);
        const previous = (flags & PREVIOUS) === 0 ? [] : deletedKeys;
        return { kind: "delete", count: deletedKeys.length, previous, more: deletedKeys.length < all.length };
      }
      case "compareAndSet": {
        const { key: name, expected, value, flags, ttlMs } = command;
        const found = this.#get(name);
        if (!isExpected(found, expected)) return { kind: "compareAndSet", swapped: false, found };
        const refusal = value === null ? null : this.#put(name, value, flags, ttlMs);
        if (value === null && found !== null) this.changedKeys.set(name, null);
        return refusal ?? { kind: "compareAndSet", swapped: true, found };
      }
      case "increment": {
        const before = this.#get(command.key);
        const text = before === null ? "0" : String.fromCharCode(...before[1]!);
        if (!/^(?:0|-?[1-9][0-9]{0,15})$/u.test(text)) return createRefusal("NOT_A_NUMBER", command.key);
        const sum = Number(text) + command.by;
        this.#set(command.key, new TextEncoder().encode(String(sum)), lifetimeOf(before));
        return { kind: "increment", value: sum };
      }
      case "append": {
        const before = this.#get(command.key);
        const value = Uint8Array.of(...(before?.[1] ?? []), ...command.tail);
        this.#set(command.key, value, lifetimeOf(before));
        return { kind: "append", bytes: value.length };
      }
      case "transaction":
        return this.#transaction(command, actual);
      case "range":
        return pageOf(this.#keysIn(command.range), command);
    }
  }

  #transaction(
    { when, operations, otherwise }: Extract<DataCommand, { readonly kind: "transaction" }>,
    actual: Result | null,
  ): AppliedResult | Refused {
    const isLockHeld = actual?.kind === "transaction" && actual.succeeded;
    const succeeded = when.every((each) => (each.kind === "lockHeld" ? isLockHeld : this.#isTrue(each)));
    const results: AppliedResult[] = [];
    for (const each of succeeded ? operations : otherwise) {
      const result = this.apply(each, null);
      if (result.kind === "refused") return result;
      results.push(result);
    }
    return { kind: "transaction", succeeded, results };
  }

  #get(name: string): PlainEntry | null {
    const changedKey = this.changedKeys.get(name);
    return changedKey === undefined ? (this.#keysBefore.get(name) ?? null) : changedKey;
  }

  #keysIn(range: KeyRange): readonly PlainEntry[] {
    const names = new Set([...this.#keysBefore.keys(), ...this.changedKeys.keys()]);
    return [...names]
      .filter((name) => isIn(name, range))
      .sort()
      .map((name) => this.#get(name))
      .filter((key) => key !== null);
  }

  #put(name: string, value: Uint8Array, flags: number, ttlMs: number): Refused | null {
    const { session, logTimeMs } = this.#context;
    const isEphemeral = (flags & EPHEMERAL) !== 0;
    if ((flags & KEEP_LIFETIME) !== 0) this.#set(name, value, lifetimeOf(this.#get(name)));
    else if (isEphemeral && session === 0) return createRefusal("NO_SESSION", name);
    else this.#set(name, value, [isEphemeral ? session : 0, ttlMs === 0 ? 0 : logTimeMs + ttlMs]);
    return null;
  }

  #set(name: string, value: Uint8Array, [session, expiresAtMs]: Lifetime): void {
    const { revision } = this.#context;
    const before = this.#get(name);
    const version = before === null ? 1 : before[3] === revision ? before[4] : before[4] + 1;
    this.changedKeys.set(name, [name, value, before?.[2] ?? revision, revision, version, session, expiresAtMs]);
  }

  #isTrue(compare: Exclude<Compare, { readonly kind: "lockHeld" }>): boolean {
    if (compare.kind === "sessionLives") return this.#context.lives(compare.session);
    const { range, operator } = compare;
    const keys = range.kind === "key" ? [this.#get(range.from)] : this.#keysIn(range);
    return keys.every((key) => {
      if (compare.kind === "value") {
        return key === null ? operator === "!=" : satisfies(compareBytes(key[1]!, compare.operand), operator);
      }
      const index = { version: 4, createRevision: 2, modRevision: 3, session: 5 } as const;
      return satisfies((key === null ? 0 : key[index[compare.kind]]) - compare.operand, operator);
    });
  }
}

/** Returns the keys that a command reads or changes. */
function rangesIn(command: Command): readonly KeyRange[] {
  if (command.kind === "compact") return [];
  if ("key" in command) return [{ kind: "key", from: command.key, end: "" }];
  if ("range" in command) return [command.range];
  const conditions = command.when.flatMap((condition) => ("range" in condition ? [condition.range] : []));
  return [...conditions, ...command.operations.flatMap(rangesIn), ...command.otherwise.flatMap(rangesIn)];
}

function createRefusal(code: Refused["code"], subject: string): Refused {
  return { kind: "refused", code, subject, size: 0, limit: 0 };
}

function lifetimeOf(key: PlainEntry | null): Lifetime {
  return key === null ? FOREVER : [key[5], key[6]];
}

function isIn(name: string, { kind, from, end }: KeyRange): boolean {
  if (kind === "key") return name === from;
  return kind === "prefix" ? name.startsWith(from) : name >= from && (end === "" || name < end);
}

function isExpected(
  key: PlainEntry | null,
  expected: Extract<DataCommand, { readonly kind: "compareAndSet" }>["expected"],
): boolean {
  if (expected.kind === "absent" || key === null) return expected.kind === "absent" && key === null;
  return expected.kind === "value" ? compareBytes(key[1]!, expected.value) === 0 : key[3] === expected.modRevision;
}

function satisfies(order: number, operator: Operator): boolean {
  return { "=": order === 0, "!=": order !== 0, "<": order < 0, ">": order > 0 }[operator];
}

function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const at = left.findIndex((byte, index) => byte !== right[index]);
  return at < 0 || at >= right.length ? left.length - right.length : left[at]! - right[at]!;
}

function pageOf(
  keys: readonly PlainEntry[],
  { after, limit, flags }: Pick<Extract<DataCommand, { readonly kind: "range" }>, "after" | "limit" | "flags">,
): Extract<Answer, { readonly kind: "range" }> {
  const isDescending = (flags & DESCENDING) !== 0;
  const ordered = isDescending ? [...keys].reverse() : keys;
  const remainingKeys =
    after === "" ? ordered : ordered.filter(([name]) => (isDescending ? name < after : name > after));
  const page = limit === 0 ? remainingKeys : remainingKeys.slice(0, limit);
  const next = page.length < remainingKeys.length ? page.at(-1)![0] : "";
  const count = page.length;
  if ((flags & COUNT_ONLY) !== 0) return { kind: "range", entries: [], count, next };
  const entries = (flags & KEYS_ONLY) === 0 ? page : page.map(([name, , ...rest]): PlainEntry => [name, null, ...rest]);
  return { kind: "range", entries, count, next };
}
