/** Requests of few bytes that would take much memory if a node decoded them, for each way into a node. */
import {
  concatenate,
  countValues,
  encodeCbor,
  encodeTuple,
  encodeWithMaps,
  PersistentMap,
  VALUES_MAX,
} from "@quorate/base";
import type { ClientFrame } from "@quorate/client";
import {
  COMMIT_ADDRESS,
  commitRequests,
  EFFECTS_MACHINE,
  effectsCommands,
  RANGES_ADDRESS,
  rangesCommands,
} from "@quorate/keyed";
import { frameOf } from "../scripted-socket.ts";

export const FILLERS: readonly unknown[] = [0, {}, [], new Uint8Array(0), new Map(), new Date(0), { 1000: 0 }];

/** Returns an encoded list of `filler` that has at least `values` values, and fewer without its last item. */
export function listOf(filler: unknown, values: number = VALUES_MAX + 1): Uint8Array {
  const item = encodeCbor(filler);
  const length = Math.ceil((values - countValues(encodeCbor([]))) / countValues(item));
  const head = Buffer.from([0x9a, 0, 0, 0, 0]);
  head.writeUInt32BE(length, 1);
  return concatenate([head, Buffer.alloc(length * item.length, item)]);
}

const call = (machine: string, command: Uint8Array): ClientFrame => frameOf("call", 1, { machine, command });
const partsOf = (...commands: Uint8Array[]) =>
  commands.map(
    (command, index) =>
      ({ kind: "command", index, address: "rooms", command, expected: null, isNegated: false }) as const,
  );
const commitOf = (...commands: Uint8Array[]): ClientFrame => {
  const groups = commands.map((command, index) => ({ group: 2 + index, parts: partsOf(command) }));
  return call(COMMIT_ADDRESS, commitRequests.encode({ kind: "commit", groups, claimant: null, patienceMs: 2_000 }));
};

/** Each returns a request with about `values` values. */
export const WAYS_IN: Readonly<Record<string, (filler: unknown, values?: number) => ClientFrame>> = {
  "a command": (...list) => call("rooms", listOf(...list)),
  "a command with an idempotency key": (...list) => call("rooms@1k", encodeTuple(["key", "sum", listOf(...list)])),
  "a command of kv": (...list) => call("kv", listOf(...list)),
  "a query": (...list) => frameOf("read", 1, { query: listOf(...list) }),
  "a watch": (...list) => frameOf("watch", 1, { request: listOf(...list) }),
  "a followed query": (...list) => frameOf("watch", 1, { request: encodeCbor({ read: listOf(...list) }) }),
  "a request to the node": (...list) => frameOf("node-request", 1, { content: listOf(...list) }),
  "a part of a transaction": (...list) => commitOf(listOf(...list)),
  "all parts of a transaction": (filler, values = VALUES_MAX + 1) =>
    commitOf(listOf(filler, values / 2), listOf(filler, values / 2)),
  "a step of a transaction": (...list) =>
    call(RANGES_ADDRESS, rangesCommands.encode({ kind: "apply", claimant: null, parts: partsOf(listOf(...list)) })),
  "an effect": (...list) => {
    const channel = JSON.stringify(["rooms", "a", "rooms", "b"]);
    const effect = { kind: "deliver", group: 2, id: 1, asOf: 1, after: 0, version: 1, channel } as const;
    return call(EFFECTS_MACHINE, effectsCommands.encode({ ...effect, bytes: listOf(...list) }));
  },
  "a value of a PersistentMap": (...list) => {
    // The map would take long to encode the list itself. So the list replaces a text of its size.
    const value = listOf(...list);
    const command = encodeWithMaps(PersistentMap.from([["key", "x".repeat(Math.max(2 ** 16, value.length))]]));
    command.set(value, command.length - Math.max(2 ** 16, value.length) - 5);
    return call("rooms", command);
  },
};
