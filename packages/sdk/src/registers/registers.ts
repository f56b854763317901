/** The functions that users call to get registers, with the checks of their arguments. */
import { argument, asWrite } from "@quorate/base";
import { KV_LIMITS } from "@quorate/kv";
import { CONNECTION_RULE } from "../connection-parts.ts";
import { NAME_RULE } from "../recipes/name-rule.ts";
import { QuorumRegisters } from "./calls.ts";
import type { ChangeStoresOptions } from "./change.ts";
import { CALL_MS_MAX } from "./quorum.ts";
import { keyPrefixOf } from "./store.ts";
import type { Registers, RegistersOptions, RingRegisters, RingRegistersOptions } from "./types.ts";

const STORES_MAX = 31;
/** Each answer of a store carries all names. */
const NAMED_STORES_MAX = 100;
const encoder = new TextEncoder();

const storeName: argument.ArgumentRule = (value) =>
  typeof value === "string" && /^[\w.-]{1,32}$/.test(value)
    ? ""
    : "1 to 32 letters, digits, dots, hyphens or underscores";

const namedStores: argument.ArgumentRule = (value) => {
  const entries = typeof value === "object" && value !== null && !Array.isArray(value) ? Object.entries(value) : [];
  if (entries.length === 0 || entries.length > NAMED_STORES_MAX)
    return `an object with 1 to ${NAMED_STORES_MAX} connections by name`;
  for (const [name, store] of entries) {
    if (storeName(name) !== "") return `an object whose names have ${storeName(name)}`;
    if (CONNECTION_RULE(store) !== "") return `an object in which "${name}" is ${CONNECTION_RULE(store)}`;
  }
  return "";
};

/**
 * Returns the registers of this name. Run `repair()` once before their first use.
 *
 * @example
 * ```ts
 * import { connect, registers } from "quorate";
 *
 * const stores = ["east:7401", "west:7401", "north:7401"].map((address) => connect(address));
 * const status = registers({ name: "status", stores });
 * await status.put("ann", "away", { w: 1, r: 1 }); // works while only one store answers
 * ```
 */
export function registers(options: RegistersOptions): Registers {
  const stores = argument.listOf(CONNECTION_RULE, 1, STORES_MAX);
  const quorum = checkOptions("registers", arguments, stores, () => options.stores.length);
  const byPlace = new Map(options.stores.map((store, index) => [`${index + 1}`, store]));
  const handle = new QuorumRegisters(options.name, byPlace, options, false);
  return argument.withCheckedArguments<Registers>("registers", handle, signaturesOf(options.name, quorum));
}

/**
 * Returns registers whose stores have names, and can be added and removed. Run `repair()` once before their first use.
 * Each store has every key until the first `changeStores()`.
 *
 * @example
 * ```ts
 * import { connect, ringRegisters } from "quorate";
 *
 * const stores = Object.fromEntries(["a", "b", "c", "d"].map((name) => [name, connect(`${name}:7401`)]));
 * const status = ringRegisters({ name: "status", stores });
 * await status.changeStores({ add: ["d"], n: 3 }); // each key is then in three of the four stores
 * ```
 */
export function ringRegisters(options: RingRegistersOptions): RingRegisters {
  const { abortSignal, duration, flag, listOf, oneOf } = argument;
  const quorum = checkOptions("ringRegisters", arguments, namedStores, () => NAMED_STORES_MAX);
  const stores = new Map(Object.entries(options.stores));
  const changeFields = argument.options({
    add: listOf(oneOf(...stores.keys())),
    remove: listOf(storeName),
    n: quorum,
    w: quorum,
    r: quorum,
    acceptLoss: flag,
    timeoutMs: duration,
    signal: abortSignal,
  });
  const isConsistent = ({ add = [], remove = [] }: ChangeStoresOptions = {}): boolean =>
    !add.some((name) => remove.includes(name));
  const change: argument.ArgumentRule = (value) =>
    changeFields(value) ||
    (isConsistent(value as ChangeStoresOptions) ? "" : "a change that does not add and remove the same store");
  const handle = new QuorumRegisters(options.name, stores, options, true);
  return argument.withCheckedArguments<RingRegisters>("ringRegisters", handle, {
    ...signaturesOf(options.name, quorum),
    changeStores: asWrite({ options: change }),
  });
}

/** Returns the rule for W and R. `quorumMax` is called once the stores are known to be valid. */
function checkOptions(
  functionName: string,
  values: ArrayLike<unknown>,
  stores: argument.ArgumentRule,
  quorumMax: () => number,
): argument.ArgumentRule {
  const { checkArguments, fields, knownFields, optional, wholeNumber } = argument;
  const required = { name: NAME_RULE, stores };
  checkArguments(functionName, { options: fields(required) }, values);
  const quorum = wholeNumber(1, quorumMax());
  const all = knownFields({ ...required, n: optional(quorum), w: optional(quorum), r: optional(quorum) });
  checkArguments(functionName, { options: all }, values);
  return quorum;
}

function signaturesOf(name: string, quorum: argument.ArgumentRule): Record<keyof Registers, argument.Signature | null> {
  const { abortSignal, duration, flag } = argument;
  const keyBytesMax = KV_LIMITS.keyBytesMax - encoder.encode(keyPrefixOf(name)).length;
  const key: argument.ArgumentRule = (value) =>
    argument.text(1)(value) ||
    (encoder.encode(value as string).length > keyBytesMax ? `a string of at most ${keyBytesMax} bytes` : "");
  const timeoutMs: argument.ArgumentRule = (value) =>
    typeof value === "number" && value > 0 && value <= CALL_MS_MAX ? "" : `above 0 and at most ${CALL_MS_MAX}`;
  const callOptions = argument.options({ n: quorum, w: quorum, r: quorum, timeoutMs, signal: abortSignal });
  return {
    get: { key, options: callOptions },
    put: asWrite({ key, value: argument.textOrBytes, options: callOptions }),
    delete: { key, options: callOptions },
    repair: asWrite({
      options: argument.options({ n: quorum, w: quorum, acceptLoss: flag, timeoutMs: duration, signal: abortSignal }),
    }),
    flush: null,
  };
}
