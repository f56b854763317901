import type { Caller, CallOptions } from "@quorate/machine";
import { covers, KEYSPACE_MACHINE, type Span } from "@quorate/ranges";
import { type Delete, FLAG_KEYS_ONLY, type Put, type Result } from "../../machine/command.ts";
import { findSmallerLimit } from "../client/keyspace-client.ts";
import type { Keyspace } from "../client/keyspace.ts";
import { hasCode, isUnknownCommand, UPGRADE_PAUSE_MS } from "../client/older-nodes.ts";
import { readPage } from "../client/reads.ts";
import type { KeyspaceRouter } from "../client/router.ts";
import { Scope } from "../client/scope.ts";
import { keyspaceCodecs, type KeyspaceShape } from "../machine/messages.ts";
import { type AppendEntries, spanOfAppend, type Unwatched } from "./log-commands.ts";

type Place = Pick<Keyspace, "name" | "tenant">;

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
  #pausedUntilMs = -Infinity;

  constructor(router: KeyspaceRouter) {
    this.#router = router;
  }

  /** Returns the index of the last new entry; null if nothing was changed, and the append needs a newer `known` or a transaction. */
  async append(
    { name }: Place,
    known: number,
    entries: readonly Uint8Array[],
    options: CallOptions,
  ): Promise<number | null> {
    const scope = new Scope(name, "");
    const command: AppendEntries = { kind: "appendEntries", prefix: scope.prefix, known, entries };
    const span = spanOfAppend(command);
    try {
      const result = await this.#router.ask(span.from, options, async (caller, range, remaining) =>
        covers(range, span) ? this.#sendIfKnown(caller, command, remaining) : null,
      );
      return result === null ? null : scope.expect("increment", result).value;
    } catch (error) {
      if (hasCode(error, "REFUSED")) return null;
      throw error;
    }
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

  async #sendUnwatched(caller: Caller, operation: Put | Delete, readAt: number, options: CallOptions): Promise<Result> {
    const result = await this.#sendIfKnown(caller, { kind: "unwatched", operation, readAt }, options);
    return result ?? send(caller, operation, options);
  }

  /** Returns null if the group has nodes of an earlier release. */
  async #sendIfKnown(caller: Caller, command: AppendEntries | Unwatched, options: CallOptions): Promise<Result | null> {
    if (this.#router.nowMs() < this.#pausedUntilMs) return null;
    try {
      return await send(caller, command, options);
    } catch (error) {
      if (!isUnknownCommand(error)) throw error;
      this.#pausedUntilMs = this.#router.nowMs() + UPGRADE_PAUSE_MS;
      return null;
    }
  }
}

async function send(caller: Caller, command: KeyspaceShape["command"], options: CallOptions): Promise<Result> {
  const reply = await caller.call(KEYSPACE_MACHINE, keyspaceCodecs.command.encode(command), options);
  return keyspaceCodecs.result.decode(reply.bytes);
}
