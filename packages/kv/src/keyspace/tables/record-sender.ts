import { QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { covers, type Span } from "@quorate/ranges";
import { toKeyRange } from "../../client/entry.ts";
import { FLAG_COUNT_ONLY, FLAG_DESCENDING } from "../../machine/command.ts";
import type { Keyspace } from "../client/keyspace.ts";
import { hasCode, isInactiveCommand } from "../client/refusals.ts";
import type { KeyspaceRouter } from "../client/router.ts";
import { Scope } from "../client/scope.ts";
import { keyspaceCodecs } from "../machine/messages.ts";
import { KEYSPACE_MACHINE, spanOfTenant } from "../routing.ts";
import { NO_VALUE } from "../../machine/key-state.ts";
import { type IndexShape, PROBE_KEY } from "./layout.ts";
import type { RecordCommand } from "./record-command.ts";
import { anchorOfSelect, type SelectAnswer, type SelectQuery } from "./select-query.ts";

/** See `SelectQuery`. */
interface WantedPage {
  readonly index: IndexShape | null;
  readonly firstValue: string;
  readonly range: Span;
  readonly after: string;
  readonly limit: number;
  readonly descending: boolean;
  readonly onlyCounts: boolean;
}

/** Sends the requests that write one record, or read one page. Each `prefix` is that of the routing keys of a tenant. */
export class RecordSender {
  readonly #router: Pick<KeyspaceRouter, "ask">;

  constructor(router: Pick<KeyspaceRouter, "ask">) {
    this.#router = router;
  }

  /** Unless it is `written`, the write needs a transaction. `unprepared` means that this will likely change the layout. */
  async write(
    prefix: string,
    command: RecordCommand,
    options: CallOptions,
  ): Promise<"written" | "unprepared" | "declined"> {
    try {
      const bytes = keyspaceCodecs.command.encode(command);
      const reply = await this.#router.ask(command.key, options, async (caller, range, remaining) =>
        covers(range, spanOfTenant(prefix)) ? caller.call(KEYSPACE_MACHINE, bytes, remaining) : null,
      );
      return reply === null ? "declined" : "written";
    } catch (error) {
      if (!isInactiveCommand(error) && !hasCode(error, "REFUSED", "TOO_LARGE", "DENIED")) throw error;
      return (error as QuorateError).innerReason === "needs-transaction" ? "unprepared" : "declined";
    }
  }

  /** Returns null if the token may read only a part of the tenant. */
  async select({ name, tenant }: Keyspace, wanted: WantedPage, options: CallOptions): Promise<SelectAnswer | null> {
    const { index, firstValue, limit, descending } = wanted;
    const scope = new Scope(name, tenant);
    const { from, end } = scope.span(toKeyRange(wanted.range), wanted.after, descending);
    const query: SelectQuery = {
      kind: "select",
      prefix: scope.prefix,
      fields: index?.fields ?? [],
      indexKind: index?.kind ?? "plain",
      firstValue,
      from: scope.key(from),
      end: scope.key(end),
      limit,
      flags: (descending ? FLAG_DESCENDING : 0) | (wanted.onlyCounts ? FLAG_COUNT_ONLY : 0),
    };
    const bytes = keyspaceCodecs.query.encode(query);
    try {
      const reply = await this.#router.ask(anchorOfSelect(query), options, (caller, _, remaining) =>
        caller.read(KEYSPACE_MACHINE, bytes, remaining),
      );
      return scope.expect("select", keyspaceCodecs.answer.decode(reply.bytes));
    } catch (error) {
      if (!hasCode(error, "DENIED")) throw error;
      return null;
    }
  }

  /**
   * Returns whether the replicas of a tenant keep its indexes. It asks by a command that they must refuse.
   * The caller's transaction may have claimed the layout, so a command for that key would wait for its own caller.
   */
  async areIndexesKept(prefix: string, options: CallOptions): Promise<boolean> {
    const nothing = { action: "update", value: NO_VALUE, keyField: "", migration: "", unique: [] } as const;
    const bytes = keyspaceCodecs.command.encode({ kind: "record", key: prefix + PROBE_KEY, ...nothing });
    try {
      await this.#router.ask(prefix + PROBE_KEY, options, (caller, _, left) =>
        caller.call(KEYSPACE_MACHINE, bytes, left),
      );
    } catch (error) {
      if (isInactiveCommand(error)) return false;
      if (!(error instanceof QuorateError)) throw error;
      if (error.code !== "REFUSED")
        throw new QuorateError(error.code, error.message, {
          outcome: "not-applied",
          detail: error.detail,
          cause: error,
        });
    }
    return true;
  }
}
