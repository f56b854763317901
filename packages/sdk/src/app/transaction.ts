import type { DeferredQueue, QueueDefinition, RoomDefinition, TableDefinition } from "@quorate/app";
import type { CallOptions, Transactional } from "@quorate/machine";
import type { DeferredRoom } from "./rooms.ts";
import type { TableHandle } from "./tables/types.ts";

/** The argument of the function of `transact`. Its reads are checked at the commit, and its writes wait for it. */
export interface Transaction {
  /** Returns a room of a keyed machine, a keyspace or a log. */
  in<View>(target: Transactional<never, unknown, View>): View;
  room<State, Calls, Reads>(
    room: RoomDefinition<State, Calls, Reads>,
  ): {
    at(id: string): DeferredRoom<State, Calls, Reads>;
  };
  table<Row, Key, Indexed, Named = unknown>(
    table: TableDefinition<Row, Key, Indexed, Named>,
  ): {
    at(tenant: string): TableHandle<Row, Key, Indexed, void, Named>;
  };
  /** The queue must be deployed. */
  queue<Data>(queue: QueueDefinition<Data>): DeferredQueue<Data>;
}

/** Options of `transact`. */
export interface TransactOptions extends CallOptions {
  /**
   * Not empty, of any length. It needs `request`. The result is stored with the transaction for 24 hours. A transaction
   * with the same key and request returns that result, and runs nothing. An error is not stored. A key that a user has
   * sent must include that user.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * Plain data that names the operation and its arguments, such as `["refund", orderId, cents]`. If the
   * `idempotencyKey` was used for another request, `transact` throws `REFUSED`. The order of fields does not matter.
   */
  readonly request?: unknown;
}
