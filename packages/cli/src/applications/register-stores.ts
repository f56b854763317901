/** Parses the stores of `quorate register`, with their names and credentials. */
import { type Command, InvalidArgumentError } from "commander";

import { parseEndpoints, parsePath, withIdentity } from "../shared/options.ts";

export interface StoreOption {
  /** Empty if the stores have no names. */
  readonly name: string;
  readonly endpoints: readonly string[];
  readonly identity: { tls?: string; tokenFile?: string };
}

export function parseStore(text: string, earlier: readonly StoreOption[] = []): StoreOption[] {
  const [, name = "", addresses = text] = /^([^=:/]+)=(.*)$/.exec(text) ?? [];
  if (earlier.length > 0 && areNamed(earlier) !== (name !== ""))
    throw new InvalidArgumentError("give a name to all stores, or to none");
  if (name !== "" && earlier.some((store) => store.name === name))
    throw new InvalidArgumentError("another store has this name");
  return [...earlier, { name, endpoints: parseEndpoints(addresses), identity: {} }];
}

export function areNamed(stores: readonly StoreOption[]): boolean {
  return stores.some(({ name }) => name !== "");
}

/** Adds the options of `withIdentity`, and fills in the `identity` of each store. */
export function withIdentityPerStore(command: Command): Command {
  withIdentity(command);
  assignToStores(command, "tls", "tls");
  assignToStores(command, "token-file", "tokenFile");
  return command;
}

/**
 * If a flag follows two or more stores, each applies to the `--store` before it, and one before all stores applies to those
 * without their own. Otherwise the last one applies to all stores, so that a script can override its default.
 */
function assignToStores(command: Command, flag: string, field: keyof StoreOption["identity"]): void {
  const stores = (): readonly StoreOption[] => command.opts<{ store?: StoreOption[] }>().store ?? [];
  const byStore = new Map<StoreOption | undefined, string>();
  command.on(`option:${flag}`, (text: string) => byStore.set(stores().at(-1), parsePath(text)));
  command.hook("preAction", () => {
    const common = command.opts<StoreOption["identity"]>()[field];
    const isPerStore = stores().filter((store) => byStore.has(store)).length > 1;
    for (const store of stores()) {
      const value = isPerStore ? (byStore.get(store) ?? byStore.get(undefined)) : common;
      if (value !== undefined) store.identity[field] = value;
    }
  });
}
