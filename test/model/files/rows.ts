/** The oracle: every value that each row has had. The writes of a row take turns, so their order is known. */
import assert from "node:assert/strict";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";

export const KEYSPACE = "orders";
export const NAMES = Array.from({ length: 24 }, (_, index) => `r${String(index).padStart(2, "0")}`);
export const PATIENT = { timeoutMs: 30_000 };

/** Undefined stands for a row that does not exist. */
export type Value = string | undefined;
export type StoreName = "kv" | "keyspace" | "rooms";

export const idOf = (value: Value): string => value?.split(" ")[1] ?? "";

/** A call returns only the id of the old value, so that files have a value only in its row. */
export const cells = keyed(
  fromReducer({ name: "cells", version: 1, initial: "", apply: (state, next) => [next ?? DELETE_STATE, idOf(state)] }),
);

interface Store {
  /** Returns the id of the old value. */
  write(name: string, value: Value): Promise<string>;
  read(name: string): Promise<Value>;
  scan(options?: { after?: string; descending?: boolean }): AsyncIterable<[name: string, value: string]>;
}

export const keysOf = (client: Quorate, store: StoreName) => (store === "kv" ? client.kv : client.keyspace(KEYSPACE));

export function storeOf(client: Quorate, store: StoreName): Store {
  if (store === "rooms") {
    const rooms = client.keyed(cells);
    return {
      write: (name, value) => rooms.at(name).call(value ?? null, PATIENT),
      read: async (name) => (await rooms.at(name).read(null, PATIENT)) || undefined,
      scan: ({ after } = {}) => rooms.entries({ ...(after && { after }), ...PATIENT }),
    };
  }
  const keys = keysOf(client, store);
  const options = { previous: true, ...PATIENT };
  return {
    write: async (name, value) =>
      idOf((await (value === undefined ? keys.delete(name, options) : keys.put(name, value, options))).previous?.text),
    read: async (name) => (await keys.get(name, PATIENT))?.text,
    async *scan(paging = {}) {
      for await (const { key, text } of keys.scan({ prefix: "r" }, { ...paging, ...PATIENT })) yield [key, text];
    },
  };
}

class Row {
  /** Oldest first. Those after `acknowledged` are being written. */
  readonly values: Value[] = [undefined];
  acknowledged = 0;
  lastWrite: Promise<unknown> = Promise.resolve();
}

/** The values that each row has had during some time, by store and name. */
export type Possible = (store: StoreName, name: string) => Value[];

export class Rows {
  readonly #rows = new Map(["kv", "keyspace", "rooms"].map((store) => [store, NAMES.map(() => new Row())]));
  #valueCount = 0;

  /** No two values are equal. */
  newValue(store: StoreName, bytes: number): string {
    return `${store} ${++this.#valueCount} `.padEnd(bytes, "~");
  }

  /** Waits for the earlier writes of these rows. `send` gets their values, and must make each go through `values`. */
  change(store: StoreName, names: string[], values: Value[], send: (old: Value[]) => Promise<void>): Promise<void> {
    const rows = names.map((name) => this.#row(store, name));
    const write = Promise.all(rows.map(({ lastWrite }) => lastWrite)).then(async () => {
      const old = rows.map((row) => row.values.at(-1));
      for (const row of rows) row.values.push(...values);
      await send(old);
      for (const row of rows) row.acknowledged = row.values.length - 1;
    });
    for (const row of rows) row.lastWrite = write;
    return write;
  }

  /** Call before a read begins, and call the result once it has ended. */
  beginRead(): () => Possible {
    const all = [...this.#rows.values()].flat();
    const first = new Map(all.map((row) => [row, row.acknowledged]));
    return () => {
      const possible = new Map(all.map((row) => [row, row.values.slice(first.get(row))]));
      return (store, name) => possible.get(this.#row(store, name))!;
    };
  }

  #row(store: StoreName, name: string): Row {
    return this.#rows.get(store)![NAMES.indexOf(name)]!;
  }
}

export function assertPossible(what: string, found: Value, possible: Value[]): void {
  assert.ok(possible.includes(found), `${what} is ${JSON.stringify(found)}, not one of ${JSON.stringify(possible)}`);
}

/** Scans a store. `getPossible` is called afterwards. */
export async function checkScan(
  what: string,
  client: Quorate,
  store: StoreName,
  getPossible: () => Possible,
  options: Parameters<Store["scan"]>[0] = {},
): Promise<void> {
  const found = [];
  for await (const entry of storeOf(client, store).scan(options)) found.push(entry);
  const [possible, values] = [getPossible(), new Map(found)];
  const ordered = options.descending && store !== "rooms" ? NAMES.toReversed() : NAMES;
  const names = ordered.slice(ordered.indexOf(options.after!) + 1);
  assert.deepEqual(
    found.map(([name]) => name),
    names.filter((name) => values.has(name)),
  );
  for (const name of names) assertPossible(`${name} in ${store} of ${what}`, values.get(name), possible(store, name));
}
