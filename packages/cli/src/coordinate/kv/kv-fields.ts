import { durationMs } from "@quorate/base";
import {
  converted,
  type Nullish,
  nullish,
  type Refuse,
  scalarText,
  type Schema,
  shown,
  text,
  wholeNumber,
} from "@quorate/io/json";
import { KV_LIMITS } from "@quorate/kv";

/** The store refuses a longer time to live. */
const TTL_MS_MAX = 100 * 365 * 86_400_000;

export const key: Schema<string> = converted(text, (name, refuse) => {
  const bytes = Buffer.byteLength(name);
  if (bytes > 0 && bytes <= KV_LIMITS.keyBytesMax) return name;
  return refuse(`a key must have 1 to ${KV_LIMITS.keyBytesMax} bytes, not ${bytes}`);
});

/** `Buffer.from` skips what is no base64, so only encoding the bytes again proves them right. */
const base64 = converted(text, (written, refuse) => {
  const digits = written.replace(/\s/g, "").replace(/={1,2}$/, "");
  const bytes = Buffer.from(digits, "base64");
  const isExact = bytes.toString("base64url") === digits.replaceAll("+", "-").replaceAll("/", "_");
  return isExact ? bytes : refuse(`${shown(written)} is not base64`);
});

const ttl = converted(text, (written, refuse) => {
  const ms = /[a-z]/i.test(written) ? durationMs(written) : null;
  if (ms !== null && ms <= TTL_MS_MAX) return ms;
  return refuse(`must be a duration with a unit, such as "30s" or "1h30m", up to 100 years, not ${shown(written)}`);
});

/** The fields that give a value. */
export const VALUE_FIELDS: { readonly value: Nullish<string>; readonly base64: Nullish<Buffer> } = {
  value: nullish(scalarText),
  base64: nullish(base64),
};

/** The fields that give a time to live. */
export const TTL_FIELDS: { readonly ttlMs: Nullish<number>; readonly ttl: Nullish<number> } = {
  ttlMs: nullish(wholeNumber(0, TTL_MS_MAX)),
  ttl: nullish(ttl),
};

type Given<T> = { readonly [Name in keyof T]?: T[Name] | null | undefined };

export function valueOf(given: Given<{ value: string; base64: Buffer }>, refuse: Refuse): Uint8Array {
  const fromText = typeof given.value === "string" ? Buffer.from(given.value) : null;
  const bytes = fromText ?? given.base64 ?? refuse(`no "value" or "base64"`);
  if (given.base64?.equals(bytes) === false) refuse(`"value" and "base64" differ: give only one`);
  if (bytes.length <= KV_LIMITS.valueBytesMax) return new Uint8Array(bytes);
  return refuse(`a value may have ${KV_LIMITS.valueBytesMax} bytes, not ${bytes.length}`);
}

/** Returns 0 for a key that does not expire. */
export function ttlMsOf(given: Given<{ ttlMs: number; ttl: number }>, refuse: Refuse): number {
  const ms = given.ttlMs ?? given.ttl ?? 0;
  return ms === (given.ttl ?? ms) ? ms : refuse(`"ttlMs" and "ttl" differ: give only one`);
}
