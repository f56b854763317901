import { type QuorateError } from "@quorate/base";
import type { Caller, CallOptions, PlannedCommand, Reply } from "@quorate/machine";
import { covers, hasKey, KEYSPACE_MACHINE, type Span, spanOfKey } from "@quorate/ranges";
import { type Delete, FLAG_KEYS_ONLY, type Put, type Result } from "../../machine/command.ts";
import { findSmallerLimit } from "../client/keyspace-client.ts";
import type { Keyspace } from "../client/keyspace.ts";
import { hasCode, isInactiveCommand } from "../client/refusals.ts";
import { readPage } from "../client/reads.ts";
import type { KeyspaceRouter } from "../client/router.ts";
import { Scope } from "../client/scope.ts";
import { keyspaceCodecs, type KeyspaceShape } from "../machine/messages.ts";
import {
  type Append,
  type AppendEffects,
  type AppendIf,
  type AppendLatched,
  listConditionKeys,
  spanOfAppend,
  type Unwatched,
} from "./log-commands.ts";

/** A kind of command that the version of a group's log lacks is not tried again for this long. */
const UPGRADE_PAUSE_MS = 5_000;

type Place = Pick<Keyspace, "name" | "tenant">;

type LogCommand = Append | Unwatched;

export type LatchConditions = Pick<AppendLatched, "latchMax" | "setsLatch">;

export type AppendConditions = Pick<AppendIf, "idempotencyKeys" | "expectedIndex" | "expectedRevision">;

const UNCONDITIONAL: AppendConditions = { idempotencyKeys: [], expectedIndex: null, expectedRevision: null };

export type CursorChange = Pick<AppendEffects, "source" | "cursor" | "nextCursor">;

export interface Deletion {
  readonly span: Span;
  /** The most keys that one command deletes. */
  readonly stepKeysMax: number;
  /** Reads whether the keys may still go. It is asked before each command. */
  isJustified(): Promise<boolean>;
}

/** Sends the commands of logs, for one connection. */
export class LogSender {
  readonly #router: KeyspaceRouter;
  /** The kinds of commands that the version of a group's log lacks. */
  readonly #pausedUntilMs = new Map<LogCommand["kind"], number>();

  constructor(router: KeyspaceRouter) {
    this.#router = router;
  }

  /**
   * Returns the index of the last new entry. Returns null if nothing was changed: the append needs a newer `known` or a
   * transaction, or a condition is false.
   */
  async append(
    { name }: Place,
    known: number,
    entries: readonly Uint8Array[],
    conditions: AppendConditions | null,
    latch: LatchConditions | null,
    options: CallOptions,
  ): Promise<number | null> {
    const scope = new Scope(name, "");
    const plain: Append = { kind: "appendEntries", prefix: scope.prefix, known, entries };
    let command: Append = conditions === null ? plain : { ...plain, ...conditions, kind: "appendIf" };
    if (latch !== null && this.mayLatch) command = { ...UNCONDITIONAL, ...command, ...latch, kind: "appendLatched" };
    try {
      const result = await this.#askOwner(command, options, (caller, left) =>
        this.#sendIfActive(caller, command, left),
      );
      return result === null ? null : scope.expect("increment", result).value;
    } catch (error) {
      if (hasCode(error, "REFUSED")) return null;
      throw error;
    }
  }

  /** Returns the index of the last new entry; null if no single group has the keys (rule 72). */
  async appendEffects(
    { name }: Place,
    known: number,
    entries: readonly Uint8Array[],
    change: CursorChange,
    options: CallOptions,
  ): Promise<number | null> {
    const scope = new Scope(name, "");
    const command: Append = { kind: "appendEffects", prefix: scope.prefix, known, entries, ...change };
    const result = await this.#askOwner(command, options, (caller, left) => send(caller, command, left));
    return result === null ? null : scope.expect("increment", result).value;
  }

  /** Returns the part of a transaction that advances a cursor. */
  planCursor({ name }: Place, change: CursorChange): PlannedCommand<unknown> {
    const command: Append = {
      kind: "appendEffects",
      prefix: new Scope(name, "").prefix,
      known: 0,
      entries: [],
      ...change,
    };
    return {
      address: KEYSPACE_MACHINE,
      span: spanOfKey(listConditionKeys(command)[0]!),
      encode: () => keyspaceCodecs.command.encode(command),
      decode: () => undefined,
    };
  }

  /** Returns what `append` would have returned for a request that was settled as applied. */
  readAppended({ name }: Place, { bytes }: Reply): number {
    return new Scope(name, "").expect("increment", keyspaceCodecs.result.decode(bytes)).value;
  }

  /** Whether `appendIf` is thought to be active. */
  get mayPlanAppends(): boolean {
    return !this.#isPaused("appendIf");
  }

  /** Whether `appendLatched` is thought to be active. Otherwise `append` leaves the latch out. */
  get mayLatch(): boolean {
    return !this.#isPaused("appendLatched");
  }

  /** Whether one group has the log from the entry `known` on. */
  hasOneOwner({ name }: Place, known: number, options: CallOptions): Promise<boolean> {
    const span = spanOfAppend({ prefix: new Scope(name, "").prefix, known });
    return this.#router.ask(span.from, options, async (_, range) => covers(range, span));
  }

  /**
   * Returns the part of a transaction that appends `entries` (log rule 21).
   *
   * @param forgetKnown - is called if the log has lost the entry `known`.
   */
  planAppend(
    { name }: Place,
    known: number,
    entries: readonly Uint8Array[],
    forgetKnown: () => void,
  ): PlannedCommand<unknown> {
    const command: Append = { kind: "appendIf", prefix: new Scope(name, "").prefix, known, entries, ...UNCONDITIONAL };
    const needsFallback = (error: unknown): boolean => {
      if (isInactiveCommand(error)) this.#pause("appendIf");
      else if (hasCode(error, "REFUSED") && (error as QuorateError).innerReason === "log-ends-earlier") forgetKnown();
      else return false;
      return true;
    };
    return {
      address: KEYSPACE_MACHINE,
      span: spanOfAppend(command),
      encode: () => keyspaceCodecs.command.encode(command),
      decode: () => undefined,
      shared: { needsFallback },
    };
  }

  async putUnwatched({ name, tenant }: Place, key: string, value: Uint8Array, options: CallOptions): Promise<void> {
    const scope = new Scope(name, tenant);
    const put: Put = { kind: "put", key: scope.routingKey(key), value, flags: 0, ttlMs: 0 };
    scope.expect(
      "put",
      await this.#router.ask(put.key, options, (caller, _, left) => this.#sendUnwatched(caller, put, 0, left)),
    );
  }

  /** Deletes keys, the lowest first (log rule 13). Returns false once that is no longer justified. The time limit applies to each step. */
  async deleteUnwatched({ name, tenant }: Place, deletion: Deletion, options: CallOptions): Promise<boolean> {
    const scope = new Scope(name, tenant);
    const span = scope.span({ kind: "span", ...deletion.span });
    let limit = deletion.stepKeysMax;
    for (let { from } = span; from < span.end;) {
      const page = await readPage(this.#router, { from, end: span.end }, 1, FLAG_KEYS_ONLY, options);
      if (page.count === 0) {
        from = page.covered.end;
        continue;
      }
      if (!(await deletion.isJustified())) return false;
      // Later pages then need not pass the tombstones.
      from = page.entries[0]![0];
      const operation: Delete = { kind: "delete", range: { kind: "span", from, end: page.end }, limit, flags: 0 };
      try {
        scope.expect(
          "delete",
          await this.#sendUnwatched(this.#router.callerOf(page.group), operation, page.revision, options),
        );
      } catch (error) {
        if (!hasCode(error, "REFUSED", "WRONG_GROUP")) limit = findSmallerLimit(error, limit);
      }
    }
    return true;
  }

  /** Returns null unless one group has all keys of `command`. */
  #askOwner(
    command: Append,
    options: CallOptions,
    ask: (caller: Caller, remaining: CallOptions) => Promise<Result | null>,
  ): Promise<Result | null> {
    const span = spanOfAppend(command);
    const keys = listConditionKeys(command);
    return this.#router.ask(span.from, options, async (caller, range, remaining) =>
      covers(range, span) && keys.every((key) => hasKey(range, key)) ? ask(caller, remaining) : null,
    );
  }

  async #sendUnwatched(caller: Caller, operation: Put | Delete, readAt: number, options: CallOptions): Promise<Result> {
    const result = await this.#sendIfActive(caller, { kind: "unwatched", operation, readAt }, options);
    return result ?? send(caller, operation, options);
  }

  /** Returns null if the version of the group's log lacks the command. */
  async #sendIfActive(caller: Caller, command: LogCommand, options: CallOptions): Promise<Result | null> {
    if (this.#isPaused(command.kind)) return null;
    try {
      return await send(caller, command, options);
    } catch (error) {
      if (!isInactiveCommand(error)) throw error;
      this.#pause(command.kind);
      return null;
    }
  }

  #isPaused(kind: LogCommand["kind"]): boolean {
    return this.#router.nowMs() < (this.#pausedUntilMs.get(kind) ?? -Infinity);
  }

  #pause(kind: LogCommand["kind"]): void {
    this.#pausedUntilMs.set(kind, this.#router.nowMs() + UPGRADE_PAUSE_MS);
  }
}

async function send(caller: Caller, command: KeyspaceShape["command"], options: CallOptions): Promise<Result> {
  const reply = await caller.call(KEYSPACE_MACHINE, keyspaceCodecs.command.encode(command), options);
  return keyspaceCodecs.result.decode(reply.bytes);
}
