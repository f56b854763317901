import { type argument, type Clock, LeaseClock, sharedInRelease } from "@quorate/base";
import { type Client, keyedFraction } from "@quorate/client";
import type { Kv } from "@quorate/kv";

/** What libraries on top of a connection need from its platform. */
export interface ConnectionParts {
  readonly clock: Clock;
  readonly leaseClock: LeaseClock;
  readonly seed: number;
  /** Returns `ID_LENGTH` hexadecimal digits that no connection has returned before. */
  newId(): string;
  /** Returns a number from 0 to below 1. */
  random(): number;
  /** Calls `onWarning` of the connection, after this turn. */
  warn(message: string): void;
}

export interface KvConnection {
  readonly client: Client;
  readonly kv: Kv;
}

export const ID_LENGTH = 24;

/** By `client`, which also the copy of a connection in an `EmbeddedNode` has. */
const partsByClient = /* @__PURE__ */ sharedInRelease("connectionParts", new WeakMap<Client, ConnectionParts>());

export function attachParts(client: Client, clock: Clock, seed: number, onWarning: (message: string) => void): void {
  const hex = (value: number): string => value.toString(16).padStart(ID_LENGTH / 2, "0");
  let count = 0;
  let draws = 0;
  let leaseClock: LeaseClock | undefined;
  partsByClient.set(client, {
    clock,
    seed,
    get leaseClock() {
      return (leaseClock ??= new LeaseClock(clock));
    },
    newId: () => hex(Math.floor(Math.abs(seed)) % 2 ** 48) + hex(++count),
    random: () => keyedFraction(seed, -2, ++draws),
    warn: (message) => clock.endOfTurn(() => onWarning(message)),
  });
}

export function partsOf({ client }: { readonly client: Client }): ConnectionParts {
  return partsByClient.get(client)!;
}

/** Returns undefined for a connection that a user has made by hand. */
export function findParts({ client }: { readonly client: Client }): ConnectionParts | undefined {
  return partsByClient.get(client);
}

export const CONNECTION_RULE: argument.ArgumentRule = (value) =>
  partsByClient.has((value as { readonly client: Client } | null | undefined)?.client as Client)
    ? ""
    : "a connection that connect() of the same release of Quorate returned";
