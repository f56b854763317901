import { routerOf } from "@quorate/client";
import {
  COMMIT_ADDRESS,
  decodeReport,
  keyed,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  rangesCommands,
  rangesQueries,
} from "@quorate/keyed";
import { DELETE_STATE, fromReducer, refuse } from "@quorate/machine";
import { groupOf, initialGroupMap } from "@quorate/ranges";
import type { TestContext } from "node:test";
import { type ClusterOptions, startCluster } from "../virtual-cluster.ts";

export const accounts = keyed(
  fromReducer({
    name: "accounts",
    version: 1,
    initial: 0,
    apply(balance: number, by: number | "throw") {
      if (by === "throw") throw new Error("broken");
      if (balance + by < 0) refuse("not enough money");
      return [balance + by, balance + by];
    },
  }),
);

export const blobs = keyed(
  fromReducer({ name: "blobs", version: 1, initial: "", apply: (all: string, more: string) => [all + more, null] }),
);

/** A room that exists only while it has the token. */
export const holders = keyed(
  fromReducer({
    name: "holders",
    version: 1,
    initial: false,
    apply: (_had, has: boolean) => [has || DELETE_STATE, null],
  }),
);

export const MACHINES = [accounts, blobs, holders];
const GROUPS = [2, 3, 4];
const map = initialGroupMap(1, GROUPS.length, []);

/** Returns the names of rooms that a group owns at first. */
export function keysIn(group: number, count = 1): string[] {
  const keys: string[] = [];
  for (let index = 0; keys.length < count; index++) if (groupOf(map, "", `k${index}`) === group) keys.push(`k${index}`);
  return keys;
}

export async function startBank(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await startCluster(t, { groups: GROUPS.length, machines: MACHINES, ...options });
  const q = cluster.connect();
  const [a, b, c] = GROUPS.map((group) => q.keyed(accounts).at(keysIn(group)[0]!));
  await a!.call(100);
  /** Counts the intents, outcomes, claims, uploads and pauses of all groups. */
  const countLeft = async () => {
    let count = 0;
    for (const group of GROUPS) {
      const { bytes } = await routerOf(q.client)
        .callerOf(group)
        .read(RANGES_MACHINE, rangesQueries.encode({ kind: "status" }));
      const { intents, outcomes, claims, uploads, pauses } = decodeReport("status", bytes);
      count += intents + outcomes + claims + uploads + pauses;
    }
    return count;
  };
  const balances = () => Promise.all([a!, b!, c!].map((account) => account.read()));
  return { cluster, world: cluster.world, q, a: a!, b: b!, c: c!, countLeft, balances };
}

/** Returns the kind of the command of the protocol in a frame; empty if it has none. */
export function stepOf(frame: { kind: string; machine?: string; command?: Uint8Array }): string {
  if (frame.kind !== "call") return "";
  return frame.machine === COMMIT_ADDRESS
    ? "commit"
    : frame.machine === RANGES_ADDRESS
      ? rangesCommands.decode(frame.command!).kind
      : "";
}
