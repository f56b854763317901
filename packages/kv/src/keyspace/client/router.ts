import { type Caller, type CallOptions, lineageOf } from "@quorate/machine";
import { MAIN_GROUP, type Span } from "@quorate/ranges";
import type { KvTransaction } from "../../machine/command.ts";
import type { Keyspace, KeyspaceTransactionResult } from "./keyspace.ts";

/** What the client of a keyspace needs from the connection. All keys are routing keys. */
export interface KeyspaceRouter {
  /** See `Participant.connection`. */
  readonly connection: object;
  /**
   * Calls `send` for the group that owns `key`, and again if that throws `WRONG_GROUP`. If the group is
   * known, the first call is synchronous, so that requests keep their order.
   */
  ask<O extends CallOptions, T>(
    key: string,
    options: O,
    send: (caller: Caller, range: Span & { readonly group: number }, remaining: O) => Promise<T>,
  ): Promise<T>;
  callerOf(group: number): Caller;
  /** Runs a transaction over groups. Its keys are those of `keyspace`, not routing keys. */
  commit(keyspace: Keyspace, transaction: KvTransaction, options: CallOptions): Promise<KeyspaceTransactionResult>;
  /** Yields the tenants of a keyspace. */
  tenantsOf(keyspace: string, options: CallOptions): AsyncIterable<string>;
  nowMs(): number;
}

/** Returns how often the connection has changed clusters. Only the caller of the main group has witnessed each change. */
export function countReplacements(router: Pick<KeyspaceRouter, "callerOf">): number {
  return lineageOf(router.callerOf(MAIN_GROUP)).replacements;
}
