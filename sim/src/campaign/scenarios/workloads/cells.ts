import { type Keyspace, keyspaceCodecs, type KvEntry, operation, type OperationResult } from "@quorate/kv";
import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { type CallOptions, type Composite, fromReducer, type ReadOptions, refuse } from "@quorate/machine";
import type { Atomic, Quorate, Transaction } from "@quorate/sdk";
import { keyTarget, roomTarget, type Target } from "./workload.ts";

export type List = readonly number[];

/** A command appends a number, or returns the list. */
export const lists: KeyedMachineDefinition<List, number | "read" | "refuse", List> = keyed(
  fromReducer<List, number | "read" | "refuse", List>({
    name: "lists",
    version: 1,
    initial: [],
    apply(list, command) {
      if (command === "refuse") refuse("as asked");
      return command === "read" ? [list, list] : [[...list, command], []];
    },
  }),
);

/** A list in a room, or in a key of a keyspace. */
export interface Cell {
  readonly name: string;
  /** The name of the room, or the key. */
  readonly key: string;
  readonly target: Target;
  read(options: ReadOptions, quorate: Quorate): Promise<List>;
  append(element: number, options: CallOptions, quorate: Quorate): Promise<unknown>;
  /** Adds an append, or a read for null. */
  addTo(atomic: Atomic, element: number | null, quorate: Quorate): void;
  /** Converts the result of a read of `addTo`. */
  listOf(result: unknown): List;
  /** With `byRange`, a key is read together with its neighbours. */
  readIn(transaction: Transaction, quorate: Quorate, byRange: boolean): Promise<List>;
  appendIn(transaction: Transaction, element: number, quorate: Quorate): void;
  /** Reads the state of a group that owns the key. */
  peek(composite: Composite): List;
}

export function listOfEntry(entry: Pick<KvEntry, "value"> | null | undefined): List {
  return Array.from(entry?.value ?? [], (byte) => String.fromCharCode(byte))
    .join("")
    .split(",")
    .slice(0, -1)
    .map(Number);
}

export function roomCell(key: string): Cell {
  const { name, codecs } = lists;
  const roomOf = (quorate: Quorate) => quorate.keyed(lists).at(key);
  return {
    name: `room ${key}`,
    key,
    target: roomTarget(name, key),
    read: (options, quorate) => roomOf(quorate).read(null, options),
    append: (element, options, quorate) => roomOf(quorate).call(element, options),
    addTo: (atomic, element, quorate) => void atomic.call(roomOf(quorate), element ?? "read"),
    listOf: (result) => result as List,
    readIn: (transaction, quorate) => transaction.in(roomOf(quorate)).read(),
    appendIn: (transaction, element, quorate) => transaction.in(roomOf(quorate)).call(element),
    peek(composite) {
      const answer = codecs.answer.decode(
        composite.query(name, codecs.query.encode({ kind: "ask", key, query: null })),
      );
      return (answer as { answer: List }).answer;
    },
  };
}

export function keyCell(keyspace: string, tenant: string, key: string): Cell {
  const target = keyTarget(key, keyspace, tenant);
  const spaceOf = (quorate: Quorate): Keyspace =>
    tenant === "" ? quorate.keyspace(keyspace) : quorate.tenants(keyspace).at(tenant);
  return {
    name: `${keyspace}/${tenant}/${key}`,
    key,
    target,
    read: async (options, quorate) => listOfEntry(await spaceOf(quorate).get(key, options)),
    append: (element, options, quorate) => spaceOf(quorate).append(key, `${element},`, options),
    addTo: (atomic, element, quorate) =>
      void atomic.do(spaceOf(quorate), element === null ? operation.get(key) : operation.append(key, `${element},`)),
    listOf: (result) => listOfEntry((result as Extract<OperationResult, { kind: "range" }>).entries[0]),
    async readIn(transaction, quorate, byRange) {
      const space = transaction.in(spaceOf(quorate));
      if (!byRange) return listOfEntry(await space.get(key));
      const { entries } = await space.range({ from: key, end: `${key.split("/")[0]!}~` });
      return listOfEntry(entries.find((entry) => entry.key === key));
    },
    appendIn: (transaction, element, quorate) => transaction.in(spaceOf(quorate)).append(key, `${element},`),
    peek(composite) {
      const query = keyspaceCodecs.query.encode({ kind: "get", key: target.key, atRevision: 0 });
      const answer = keyspaceCodecs.answer.decode(composite.query(target.machine, query));
      return answer.kind === "get" && answer.entry !== null ? listOfEntry({ value: answer.entry[1]! }) : [];
    },
  };
}
