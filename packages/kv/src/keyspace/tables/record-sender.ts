import { QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { covers } from "@quorate/ranges";
import { hasCode, isUnknownCommand, UPGRADE_PAUSE_MS } from "../client/older-nodes.ts";
import type { KeyspaceRouter } from "../client/router.ts";
import { keyspaceCodecs } from "../machine/messages.ts";
import { KEYSPACE_MACHINE, spanOfTenant } from "../routing.ts";
import { NO_VALUE } from "../../machine/key-state.ts";
import { LAYOUT_KEY } from "./layout.ts";
import type { RecordCommand } from "./record-command.ts";

/** Sends the commands that write one record. Each `prefix` is that of the routing keys of a tenant. */
export class RecordSender {
  readonly #router: Pick<KeyspaceRouter, "ask" | "nowMs">;
  #pausedUntilMs = -Infinity;

  constructor(router: Pick<KeyspaceRouter, "ask" | "nowMs">) {
    this.#router = router;
  }

  /** Returns false if nothing was changed, and the write needs a transaction. */
  async write(prefix: string, command: RecordCommand, options: CallOptions): Promise<boolean> {
    if (this.#pausedUntilMs > -Infinity && this.#router.nowMs() < this.#pausedUntilMs) return false;
    try {
      const bytes = keyspaceCodecs.command.encode(command);
      const reply = await this.#router.ask(command.key, options, async (caller, range, remaining) =>
        covers(range, spanOfTenant(prefix)) ? caller.call(KEYSPACE_MACHINE, bytes, remaining) : null,
      );
      return reply !== null;
    } catch (error) {
      if (isUnknownCommand(error)) this.#pausedUntilMs = this.#router.nowMs() + UPGRADE_PAUSE_MS;
      else if (!hasCode(error, "REFUSED", "TOO_LARGE", "DENIED")) throw error;
      return false;
    }
  }

  /** Returns whether the replicas of a tenant keep its indexes. It asks by a command that they must refuse. */
  async areIndexesKept(prefix: string, options: CallOptions): Promise<boolean> {
    const nothing = { action: "update", value: NO_VALUE, keyField: "", migration: "", unique: [] } as const;
    const bytes = keyspaceCodecs.command.encode({ kind: "record", key: prefix + LAYOUT_KEY, ...nothing });
    try {
      await this.#router.ask(prefix + LAYOUT_KEY, options, (caller, _, left) =>
        caller.call(KEYSPACE_MACHINE, bytes, left),
      );
    } catch (error) {
      if (isUnknownCommand(error)) return false;
      if (!(error instanceof QuorateError)) throw error;
      if (error.code !== "REFUSED") throw new QuorateError(error.code, "not-applied", error.message, error.detail);
    }
    return true;
  }
}
