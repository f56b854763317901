import { QuorateError } from "./errors.ts";
import { nearestName } from "./near-miss.ts";

/**
 * Checks one argument. Returns an empty string if the argument is valid. Otherwise, returns the
 * words that say in the error message what the argument must be, for instance `a string`.
 */
export type ArgumentRule = (value: unknown) => string;

/**
 * The rules for the arguments of one function. The keys are the names of the arguments, in the
 * order in which the function takes them.
 */
export type Signature = Readonly<Record<string, ArgumentRule>>;

/**
 * Accepts a string of `lengthMin` to `lengthMax` characters. By default, any length is allowed.
 * Refuses half a surrogate pair, since UTF-8 cannot represent it.
 */
export function text(lengthMin: number = 0, lengthMax: number = Infinity): ArgumentRule {
  const lengthWords =
    lengthMax < Infinity ? ` of ${lengthMin} to ${lengthMax} characters` : lengthMin > 0 ? " that is not empty" : "";
  return (value) => {
    if (typeof value !== "string" || value.length < lengthMin || value.length > lengthMax)
      return `a string${lengthWords}`;
    return UNPAIRED_SURROGATE.test(value) ? WELL_FORMED : "";
  };
}

/** Accepts a name of 1 to `lengthMax` characters that can stand between slashes. */
export function pathPart(lengthMax: number): ArgumentRule {
  const rule = text(1, lengthMax);
  return (value) => rule(value) || ((value as string).includes("/") ? 'a string without "/"' : "");
}

/** Accepts a whole number from `from` to `to`, both included. */
export function wholeNumber(from: number, to: number = Number.MAX_SAFE_INTEGER): ArgumentRule {
  const rangeWords = to === Number.MAX_SAFE_INTEGER ? `of ${from} or more, below 2^53` : `from ${from} to ${to}`;
  return (value) => {
    // Refuse −0: it is not encoded as a whole number, so a node would refuse the message.
    const isRight = Number.isSafeInteger(value) && !Object.is(value, -0) && isBetween(value, from, to);
    return isRight ? "" : `a whole number ${rangeWords}`;
  };
}

/** Accepts milliseconds of 0 or more. Fractions and `Infinity` are allowed. */
export const duration: ArgumentRule = (value) =>
  typeof value === "number" && value >= 0 ? "" : "milliseconds of 0 or more";

/** Accepts `true` or `false`. */
export const flag: ArgumentRule = (value) => (typeof value === "boolean" ? "" : "true or false");

/** Accepts a string or bytes. Refuses half a surrogate pair, which UTF-8 cannot represent. */
export const textOrBytes: ArgumentRule = (value) => {
  if (typeof value === "string") return UNPAIRED_SURROGATE.test(value) ? WELL_FORMED : "";
  return value instanceof Uint8Array
    ? ""
    : "a string or a Uint8Array; turn other values into one first, for instance with JSON.stringify";
};

/** Accepts at most `lengthMax` bytes. */
export function bytes(lengthMax: number): ArgumentRule {
  return (value) =>
    value instanceof Uint8Array && value.length <= lengthMax ? "" : `a Uint8Array of at most ${lengthMax} bytes`;
}

/** Accepts any value. */
export const anything: ArgumentRule = () => "";

/** Accepts a function. */
export const callback: ArgumentRule = (value) => (typeof value === "function" ? "" : "a function");

/** Accepts an `AbortSignal`. */
export const abortSignal: ArgumentRule = (value) =>
  typeof value === "object" && value !== null && "aborted" in value && "addEventListener" in value
    ? ""
    : "an AbortSignal";

/** Accepts one of `words`. */
export function oneOf(...words: readonly string[]): ArgumentRule {
  return (value) => (words.includes(value as string) ? "" : `one of ${words.map((word) => `"${word}"`).join(", ")}`);
}

/** Accepts `undefined`, and what `rule` accepts. */
export function optional(rule: ArgumentRule): ArgumentRule {
  return (value) => (value === undefined ? "" : rule(value));
}

/** Accepts `null`, and what `rule` accepts. */
export function nullable(rule: ArgumentRule): ArgumentRule {
  return (value) => {
    const expected = value === null ? "" : rule(value);
    return expected === "" ? "" : `null, or ${expected}`;
  };
}

/**
 * Accepts a list of `lengthMin` to `lengthMax` items that `rule` accepts. By default, any length is
 * allowed.
 */
export function listOf(rule: ArgumentRule, lengthMin: number = 0, lengthMax: number = Infinity): ArgumentRule {
  const lengthWords =
    lengthMax < Infinity ? ` of ${lengthMin} to ${lengthMax} items` : lengthMin > 0 ? " that is not empty" : "";
  return (value) => {
    if (!Array.isArray(value) || value.length < lengthMin || value.length > lengthMax) return `a list${lengthWords}`;
    for (const item of value) {
      const expected = rule(item);
      if (expected === "") continue;
      const given = typeof item === "object" ? "" : `, not ${show(item)}`;
      return `a list in which each item is ${expected}${given}`;
    }
    return "";
  };
}

/** Accepts what at least one of `rules` accepts. */
export function anyOf(...rules: readonly ArgumentRule[]): ArgumentRule {
  return (value) => {
    const expected = rules.map((rule) => rule(value));
    return expected.includes("") ? "" : expected.join(", or ");
  };
}

/** Accepts an object whose fields follow `rules`, such as a connection or an entry. It may have others. */
export function fields(rules: Signature): ArgumentRule {
  const rulesByName = Object.entries(rules);
  return (value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return "an object";
    for (const [name, rule] of rulesByName) {
      const fieldValue = (value as Record<string, unknown>)[name];
      const expected = rule(fieldValue);
      if (expected === "") continue;
      // "Not an object" would mislead if only a field, an item or the length is wrong.
      const isWrongInside =
        Array.isArray(fieldValue) || (show(fieldValue) === "an object" && expected.includes("an object"));
      const given = isWrongInside ? "" : `, not ${show(fieldValue)}`;
      return `an object whose ${name} is ${expected}${given}`;
    }
    return "";
  };
}

/** Accepts an object of options whose fields follow `rules`, and refuses any other field unless it is `undefined`. */
export function knownFields(rules: Signature): ArgumentRule {
  const [rule, names] = [fields(rules), Object.keys(rules)];
  const known = new Set(names);
  return (value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return "an object";
    // These have no fields to check, so they would pass for empty options.
    if (NO_OPTIONS.has(Object.prototype.toString.call(value))) return "a plain object";
    const given = value as Readonly<Record<string, unknown>>;
    for (const name in given) {
      if (known.has(name) || given[name] === undefined) continue;
      if (name === "idempotencyKey")
        return `an object without "idempotencyKey", which this call cannot obey. ${USE_TRANSACT}`;
      const meant = nearestName(name, names);
      if (meant !== undefined && given[meant] === undefined)
        return `an object with "${meant}" in place of ${show(name)}`;
      return `an object without ${show(name)} (${names.length === 0 ? "it has no options" : `known are ${names.join(", ")}`})`;
    }
    return rule(value);
  };
}

/** Like {@link knownFields}, but the object and each of its fields may be left out. */
export function options(rules: Signature): ArgumentRule {
  return optional(knownFields(allOptional(rules)));
}

/** Like {@link knownFields}, for stored commands. Their results have its words, so these must never change. */
export function exactFields(rules: Signature): ArgumentRule {
  const rule = fields(rules);
  return (value) => {
    const expected = rule(value);
    if (expected !== "") return expected;
    const other = Object.keys(value as object).find((name) => !Object.hasOwn(rules, name));
    return other === undefined ? "" : `an object without ${show(other)} (known are ${Object.keys(rules).join(", ")})`;
  };
}

/**
 * Checks the arguments of a public function. Call it before the function has any effect.
 *
 * @param functionName - name of the function as its caller writes it, for instance `kv.put`.
 * @param values - all arguments of the call, such as `arguments`. Those beyond the signature are refused.
 * @throws QuorateError `BAD_OPTION`, whose message names the argument, the given value and the
 * values that are accepted.
 */
export function checkArguments(functionName: string, signature: Signature, values: ArrayLike<unknown>): void {
  let index = 0;
  for (const name in signature) {
    const value = values[index++];
    let expected: string;
    let cause: unknown;
    try {
      expected = signature[name]!(value);
    } catch (thrown) {
      // The value threw when it was read, for instance in a getter.
      expected = "a plain value";
      cause = thrown;
    }
    if (expected === "") continue;
    const message = `${functionName}: ${name} must be ${expected}. Given: ${show(value)}. Nothing was sent.`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: name }, cause });
  }
  if (values.length > index) refuseSurplus(functionName, Object.keys(signature), values);
}

/**
 * For a function whose arguments another one checks.
 *
 * @param advice - what to do with a surplus argument, if leaving it out is not the remedy.
 * @throws QuorateError `BAD_OPTION` if `values` has more than the `parameters`.
 */
export function refuseSurplus(
  functionName: string,
  parameters: readonly string[],
  values: ArrayLike<unknown>,
  advice?: string,
): void {
  for (let index = parameters.length; index < values.length; index++)
    if (values[index] !== undefined) throw surplusError(functionName, parameters, index, values[index], advice);
}

/** The message shows no value, because it may be a token. */
function surplusError(
  functionName: string,
  parameters: readonly string[],
  index: number,
  surplus: unknown,
  advice: string = LEAVE_OUT,
): QuorateError {
  const isObject =
    typeof surplus === "object" && surplus !== null && Object.getPrototypeOf(surplus) === Object.prototype;
  const given = isObject ? `{ ${Object.keys(surplus).join(", ")} }` : `of the type ${typeof surplus}`;
  const message =
    `${functionName}(${parameters.join(", ")}) cannot obey a further argument (${given}). ` +
    `${isObject && "idempotencyKey" in surplus ? USE_TRANSACT : advice}. Nothing was sent.`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: index + 1 } });
}

/**
 * Returns the methods of `target`, each wrapped to check its arguments first.
 *
 * @param signatures - the rules of each method; `null` if it takes no arguments.
 * @param throwingMethods - the methods that throw an error if an argument is invalid, or "throws"
 * if all methods do. The other methods return a promise that rejects.
 */
export function withCheckedArguments<T extends object>(
  targetName: string,
  target: T,
  signatures: { readonly [K in keyof T]: Signature | null },
  throwingMethods: readonly (keyof T)[] | "throws" = [],
): T {
  const checked: Partial<Record<keyof T, unknown>> = {};
  for (const name of Reflect.ownKeys(signatures) as (keyof T)[]) {
    const signature = signatures[name] ?? {};
    const calledMethod = `${targetName}.${String(name)}`;
    const method = target[name] as (...values: unknown[]) => unknown;
    // V8 would pretenure a function literal that is assigned to a property, and handles are often short-lived.
    const checkedMethod = (...values: unknown[]): unknown => {
      try {
        checkArguments(calledMethod, signature, values);
      } catch (error) {
        if (throwingMethods === "throws" || throwingMethods.includes(name)) throw error;
        // oxlint-disable-next-line no-restricted-globals -- clients call this, machines never do
        return Promise.reject(error as Error);
      }
      return method.apply(target, values);
    };
    checked[name] = checkedMethod;
  }
  return checked as T;
}

const NO_OPTIONS = /* @__PURE__ */ new Set([
  "[object AbortSignal]",
  "[object Date]",
  "[object Map]",
  "[object Promise]",
  "[object Set]",
]);
const USE_TRANSACT = "Remove it, or make the change within q.transact(run, { idempotencyKey, request })";
const LEAVE_OUT = "Leave it out. If a listener or map passes it, wrap the call in an arrow function";
const WELL_FORMED = "a well-formed text, without half an emoji (half a surrogate pair)";
const UNPAIRED_SURROGATE = /[\uD800-\uDFFF]/u;

function allOptional(rules: Signature): Signature {
  return Object.fromEntries(Object.entries(rules).map(([name, rule]) => [name, optional(rule)]));
}

function isBetween(value: unknown, from: number, to: number): boolean {
  return (value as number) >= from && (value as number) <= to;
}

/** Describes a value in a few words, without running any code of it, such as `toString`. */
function show(value: unknown): string {
  if (typeof value === "string")
    return value.length > 60 ? `a string of ${value.length} characters` : JSON.stringify(value);
  if (typeof value === "object" && value !== null) return "an object";
  if (Object.is(value, -0)) return "-0";
  return typeof value === "function" || typeof value === "symbol" ? `a ${typeof value}` : String(value);
}
