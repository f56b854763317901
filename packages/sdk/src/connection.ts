import type { ActorDefinition } from "@quorate/actor";
import type { QueueDefinition, RoomDefinition, TableDefinition } from "@quorate/app";
import type { AsyncClosable } from "@quorate/base";
import type { Client } from "@quorate/client";
import type { Keyspace, Kv, Tenants } from "@quorate/kv";
import type { LockClient } from "@quorate/lock";
import type { KeyedMachineDefinition } from "@quorate/keyed";
import type { CallOptions, MachineDefinition, Shape } from "@quorate/machine";
import type { ActorClient, ActorClientOptions } from "./actors/actor-client.ts";
import type { Queue } from "./app/queue-types.ts";
import type { Rooms } from "./app/rooms.ts";
import type { Table } from "./app/tables/types.ts";
import type { Transaction, TransactOptions } from "./app/transaction.ts";
import type { KeyedClientOf } from "./keyed-client.ts";
import type { ReplicatedStore, ReplicateOptions, SeedOptions, StoreReplica } from "./stores/shared/store-types.ts";
import type { ReplicatedLog } from "./logs/types.ts";
import type { MachineClientOf } from "./machine-client.ts";
import type { ScheduleOptions } from "./recipes/calendar-types.ts";
import type { Atomic } from "./transactions/atomic.ts";

/**
 * A connection to a cluster: its key-value store, its locks, and the application's own state
 * machines. `await using` closes it at the end of the block.
 */
export interface Quorate extends AsyncClosable {
  /**
   * The key-value store of the main group: ordered keys, with transactions, expiry and watches.
   *
   * @example
   * ```ts
   * import { connect } from "quorate";
   *
   * await using q = connect();
   * await q.kv.put("greeting", "hello");
   * console.log((await q.kv.get("greeting"))?.text);
   * ```
   */
  readonly kv: Kv;
  /**
   * Locks and semaphores. `withLock` waits for a lock, runs a function, and releases the lock. A paused holder can
   * lose its lock, so a resource outside of Quorate must check the fencing token.
   *
   * @example
   * ```ts
   * import { connect } from "quorate";
   *
   * await using q = connect();
   * await q.lock.withLock("report", async (held) => {
   *   held.assertHeld();
   *   console.log("write the report with the fencing token", held.token);
   * });
   * ```
   */
  readonly lock: LockClient;
  /** The low-level client, which sends commands as bytes, and has `settle` and the status of nodes. */
  readonly client: Client;
  /** Name of this client in lock listings: `host:pid`, or `browser:` and random digits. */
  readonly owner: string;
  /**
   * Returns the rooms that `room` describes. The application must be deployed.
   *
   * @example
   * const balance = await q.room(accounts).at("ann").add(500);
   */
  room<State, Calls, Reads>(room: RoomDefinition<State, Calls, Reads>): Rooms<State, Calls, Reads>;
  /**
   * Returns the records that `table` describes.
   *
   * @example
   * const { records, next } = await q.table(invoices).at("acme").query("byStatus", { status: "open" }).page();
   */
  table<Row, Key, Indexed, Named = unknown>(
    table: TableDefinition<Row, Key, Indexed, Named>,
  ): Table<Row, Key, Indexed, Named>;
  /**
   * Returns the jobs that `queue` describes.
   *
   * @example
   * await q.queue(mails).work(({ data }) => send(data.to));
   */
  queue<Data>(queue: QueueDefinition<Data>): Queue<Data>;
  /**
   * Calls `run` at each time of a calendar, in one of the processes that call this with the same name. Times that
   * were missed cause one run. Resolves when `options.signal` aborts.
   *
   * @param run - should end when its signal aborts, because another process may then run it.
   * @example
   * void q.schedule("report", { cron: "0 3 * * *", timeZone: "Europe/Berlin" }, writeReport);
   */
  schedule(name: string, options: ScheduleOptions, run: (signal: AbortSignal) => unknown): Promise<void>;
  /**
   * Returns a key-value store that is spread over many groups, in the order of its keys.
   *
   * @param name - 1 to 64 characters, without `/`.
   */
  keyspace(name: string): Keyspace;
  /** Returns a keyspace with separate keys for each tenant. */
  tenants(name: string): Tenants;
  /**
   * Returns the sorted names of the keyspaces that have keys, with or without tenants. With a token, only those in
   * which it may read. The time limit applies to each page.
   */
  keyspaces(options?: CallOptions): Promise<string[]>;
  /**
   * Returns a log to append to and to follow. You need not create it.
   *
   * @param name - 1 to 60 characters, without `/`.
   * @example
   * ```ts
   * import { connect } from "quorate";
   *
   * await using q = connect();
   * const sales = q.log<{ seat: string }>("sales");
   * await sales.append({ seat: "A1" });
   * for (const { index, value } of await sales.read()) console.log(index, value.seat);
   * ```
   */
  log<Value = unknown>(name: string): ReplicatedLog<Value>;
  /**
   * Opens `store`, and keeps it up to date with the log `name`. It does not wait until the store has caught up:
   * `barrier` does.
   *
   * @example
   * ```ts
   * import { connect } from "quorate";
   *
   * await using q = connect();
   * let sum = 0;
   * const replica = await q.replicate<number, number>("sum", {
   *   open: () => "", // the saved position: a store in memory has none, and replays the log
   *   apply: (entries) => entries.map(({ value }) => (sum += value)),
   * });
   * console.log(await replica.call(5));
   * await replica.close();
   * ```
   */
  replicate<Command, Result>(
    name: string,
    store: ReplicatedStore<Command, Result>,
    options?: ReplicateOptions,
  ): Promise<StoreReplica<Command, Result>>;
  /**
   * Makes the data of `store` the state of all replicas that follow the log `name`, and closes the store. Without
   * `replace`, the log must be unused, and a repetition changes nothing.
   *
   * @example
   * ```ts
   * import { connect } from "quorate";
   * import { sqliteStore } from "quorate/sqlite";
   *
   * await using q = connect();
   * await q.seed("shop", sqliteStore("existing.db"));
   * ```
   */
  seed<Command, Result>(name: string, store: ReplicatedStore<Command, Result>, options?: SeedOptions): Promise<void>;
  /** Returns the typed client of one of the application's own state machines. */
  machine<S extends Shape>(definition: MachineDefinition<S>): MachineClientOf<S>;
  /** Returns the typed client of many small state machines, one for each key. */
  keyed<State, Command, Result, Query, Answer>(
    definition: KeyedMachineDefinition<State, Command, Result, Query, Answer>,
  ): KeyedClientOf<State, Command, Result, Query, Answer>;
  /** Returns the client of a kind of actor. Its calls go to the workers that `serveActors` has started. */
  actor<State, Message, Result, Resource>(
    definition: ActorDefinition<State, Message, Result, Resource>,
    options?: ActorClientOptions,
  ): ActorClient<Message, Result>;
  /** Begins a transaction over rooms and keyspaces. Nothing is sent before its `commit`. */
  atomic(): Atomic;
  /**
   * Calls `run`, and commits its writes if nothing that it has read has changed. Otherwise calls it again,
   * until `timeoutMs`. So `run` must have no other effects.
   *
   * @example
   * await q.transact(async (tx) => {
   *   const { balance } = await tx.room(accounts).at("ann").read();
   *   tx.room(accounts).at("ben").add(balance);
   *   tx.room(accounts).at("ann").add(-balance);
   * });
   */
  transact<T>(run: (transaction: Transaction) => T | Promise<T>, options?: TransactOptions): Promise<T>;
  /**
   * Ends the session, then closes the connections. Ephemeral keys are deleted immediately. Locks
   * that were not released become free after their lock delay, a second by default.
   *
   * Before that, it aborts the signals of the functions that run under locks, elections, queues, schedules and actors,
   * and waits up to 5 s for them to end.
   */
  close(): Promise<void>;
}
