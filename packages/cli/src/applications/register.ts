import { setTimeout as delay } from "node:timers/promises";

import type { Command } from "commander";

import { QuorateError } from "@quorate/base";
import { retryWithin } from "@quorate/client";
import { createNodeClock } from "@quorate/log/node";
import type { CallOptions } from "@quorate/machine";
import {
  isTransient,
  type Quorums,
  REGISTER_CALL_MS_MAX,
  registers,
  type Registers,
  ringRegisters,
  type RingRegisters,
} from "@quorate/sdk";
import { jsonValue, printValue, valueFrom } from "../coordinate/kv/kv-value.ts";
import { type CommonOptions, deadlineOf, identityOf, splitList, timeoutOf, wholeNumber } from "../shared/options.ts";
import { print, printJson, printMessage } from "../shared/output.ts";
import { areNamed, parseStore, type StoreOption, withIdentityPerStore } from "./register-stores.ts";

interface RegisterOptions extends Omit<CommonOptions, "endpoints"> {
  readonly store: readonly StoreOption[];
  readonly writeQuorum?: number;
  readonly readQuorum?: number;
}

interface ChangeOptions extends RegisterOptions {
  readonly add?: readonly string[];
  readonly remove?: readonly string[];
  readonly copies?: number;
  readonly acceptLoss: boolean;
}

/** Before it exits, a command gives the stores beyond its quorum this long. */
const SLOWER_STORES_MS = 1_000;
const parseQuorum = wholeNumber(1, 100);

/** Adds the commands of `quorate register`. */
export function addRegister(program: Command): void {
  const group = program.command("register");
  const add = (name: string, description: string): Command =>
    withIdentityPerStore(
      group
        .command(name)
        .description(description)
        .argument("<name>", "name of the registers")
        .requiredOption(
          "--store <list>",
          "addresses of one cluster, separated by commas, after NAME= in a ring; repeat it for each store, each followed by its own --tls or --token-file if they differ",
          parseStore,
        )
        .option("-w, --write-quorum <count>", "stores that must have a value (default: a majority)", parseQuorum)
        .option("--json", "print JSON", false),
    );
  const addCall = (name: string, description: string): Command =>
    add(name, description)
      .argument("<key>")
      .option("-r, --read-quorum <count>", "stores whose versions are compared (default: a majority)", parseQuorum);

  addCall("get", "read a register")
    .option("--raw", "write the exact bytes of the value to a pipe or file, without a line feed", false)
    .action(get);
  addCall("put", "write a register")
    .argument("<value>", "the value; - reads it from standard input")
    .action(async (name: string, key: string, value: string, options: RegisterOptions) => {
      const bytes = await valueFrom(value);
      printWritten(key, options, await callStores(name, options, (all, limit) => all.put(key, bytes, limit)));
    });
  addCall("del", "delete a register").action(async (name: string, key: string, options: RegisterOptions) =>
    printWritten(key, options, await callStores(name, options, (all, limit) => all.delete(key, limit))),
  );
  add("repair", "make all stores equal, and let new, wiped or restored stores count")
    .option("--accept-loss", "refill stores even if too few others are intact; acknowledged writes may be LOST", false)
    .action(repair);
  const parseNames = (text: string, earlier: readonly string[] = []): string[] => [...earlier, ...splitList(text)];
  add("change", "add or remove stores while calls go on, and spread the keys over them by consistent hashing")
    .option("--add <names>", "stores to add, separated by commas; each needs a --store", parseNames)
    .option("--remove <names>", "stores to remove, which may be dead", parseNames)
    .option("-n, --copies <count>", "stores that have each key (default: as before)", parseQuorum)
    .option("-r, --read-quorum <count>", "the lowest read quorum in use", parseQuorum)
    .option("--accept-loss", "go on with any majority of the stores; acknowledged writes may be LOST", false)
    .action(change);
}

async function get(name: string, key: string, options: RegisterOptions & { readonly raw: boolean }): Promise<void> {
  const entry = await callStores(name, options, (all, limit) => all.get(key, limit));
  if (entry === null) process.exitCode = 1;
  if (options.json)
    printJson({ key, ...(entry === null ? { value: null } : { ...jsonValue(entry), version: entry.version }) });
  else if (entry === null) printMessage(`no key "${key}"`);
  else printValue(entry, options.raw);
}

async function repair(name: string, options: RegisterOptions & { readonly acceptLoss: boolean }): Promise<void> {
  const { acceptLoss } = options;
  const result = await withStores(name, options, (all) => all.repair({ ...timeoutOf(options), acceptLoss }));
  if (options.json) printJson(result);
  else
    print(
      `${areNamed(options.store) ? "all stores have their keys" : "all stores are equal"}: ${result.keys} keys, ${result.copied} copied, ${result.refilled} stores refilled`,
    );
}

async function change(name: string, options: ChangeOptions): Promise<void> {
  if (!areNamed(options.store))
    throw new QuorateError("BAD_OPTION", "the stores of a ring need names. Write --store NAME=ADDRESS", {
      outcome: "not-applied",
    });
  const { add = [], remove = [], copies: n, acceptLoss } = options;
  const wanted = {
    add,
    remove,
    acceptLoss,
    ...(n === undefined ? {} : { n }),
    ...quorumsOf(options),
    ...timeoutOf(options),
  };
  const result = await withStores(name, options, (all) => (all as RingRegisters).changeStores(wanted));
  const { stores, copied, deleted, missed } = result;
  if (missed.length > 0) printMessage(`${missed.join(", ")} missed the change. Run: quorate register repair`);
  if (options.json) printJson(result);
  else print(`each key is in ${result.n} of the stores ${stores.join(", ")}: ${copied} copied, ${deleted} deleted`);
}

function quorumsOf({ writeQuorum: w, readQuorum: r }: RegisterOptions): Quorums {
  return { ...(w === undefined ? {} : { w }), ...(r === undefined ? {} : { r }) };
}

function printWritten(key: string, { json }: RegisterOptions, { version }: { readonly version: string }): void {
  if (json) printJson({ key, version });
  else print(`version ${version}`);
}

/** One call may take only so long. For a longer `--timeout`, it is repeated unless it may have written something. */
function callStores<T>(
  name: string,
  options: RegisterOptions,
  call: (all: Registers, limit: CallOptions) => Promise<T>,
): Promise<T> {
  const mayRetry = ({ outcome, cause }: QuorateError): boolean => outcome === "not-applied" && isTransient(cause);
  return withStores(name, options, (all) => {
    const endMs = deadlineOf(timeoutOf(options));
    const leftMs = (): number => Math.max(1, Math.min(REGISTER_CALL_MS_MAX, Math.ceil(endMs - performance.now())));
    return retryWithin(createNodeClock(), timeoutOf(options), () => call(all, { timeoutMs: leftMs() }), mayRetry);
  });
}

async function withStores<T>(name: string, options: RegisterOptions, work: (all: Registers) => Promise<T>): Promise<T> {
  const { connect } = await import("@quorate/server/connect");
  const stores = options.store.map(({ endpoints, identity }) =>
    connect({ endpoints, onWarning: printMessage, ...identityOf(identity) }),
  );
  try {
    const common = { name, ...quorumsOf(options) };
    const all = areNamed(options.store)
      ? ringRegisters({
          ...common,
          stores: Object.fromEntries(options.store.map((store, index) => [store.name, stores[index]!])),
        })
      : registers({ ...common, stores });
    const result = await work(all);
    await Promise.race([all.flush(), delay(SLOWER_STORES_MS, undefined, { ref: false })]);
    return result;
  } finally {
    await Promise.all(stores.map((store) => store.close()));
  }
}
