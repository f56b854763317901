/** Compares what two machines produce. Only the bytes decide. They are decoded to explain a difference. */
import { type Codec, decodeWithMaps, listDifferences, reasonOf, showData } from "@quorate/base";
import { type Effect, LOG, QUEUE, routeOf } from "@quorate/machine";

/** Longer values are shown by the parts that differ. */
const SHORT_LENGTH_MAX = 60;
const SHOWN_BYTES = 16;

export interface Observed {
  /** The bytes in hexadecimal, with a `|` between chunks or items; or `THREW`. */
  readonly exact: string;
  /** Returns the value, or what was thrown. */
  decode(): unknown;
}

/** Stands for any error: its text may differ between JavaScript engines. */
export const THREW = "threw";

export function observe<T>(codec: Codec<T>, value: T): Observed {
  return observeBytes(codec, codec.encode(value));
}

export function observeBytes(codec: Pick<Codec<unknown>, "decode">, bytes: Uint8Array): Observed {
  const copy = new Uint8Array(bytes);
  return { exact: copy.toHex(), decode: () => decodeOrKeep((source) => codec.decode(source), copy) };
}

export function observeList(items: readonly Observed[]): Observed {
  return { exact: items.map(({ exact }) => `${exact}|`).join(""), decode: () => items.map((item) => item.decode()) };
}

export function observeEffect({ channel, bytes }: Effect): Observed {
  return {
    exact: `${channel} ${bytes.toHex()}`,
    decode: () => decodeOrKeep(() => decodeEffect({ channel, bytes }), bytes),
  };
}

function decodeEffect({ channel, bytes }: Effect): unknown {
  const [, , to, key] = routeOf(channel);
  const value = decodeOrKeep(decodeWithMaps, bytes);
  if (to === LOG) return { log: key, value };
  return to === QUEUE ? { queue: key, job: value } : { to, command: value };
}

/** A faulty codec or an unknown format must not hide the failure that is being explained. */
export function decodeOrKeep(decode: (bytes: Uint8Array) => unknown, bytes: Uint8Array): unknown {
  try {
    return decode(bytes.slice());
  } catch {
    return bytes;
  }
}

export function assertSame(actual: Observed, expected: Observed, what: string): void {
  if (actual.exact === expected.exact) return;
  const [one, other] = [show(actual), show(expected)];
  const isShort = one !== other && Math.max(one.length, other.length) <= SHORT_LENGTH_MAX;
  if (isShort || actual.exact === THREW || expected.exact === THREW) throw new Error(`${what} is ${one}, not ${other}`);
  throw new Error(`${what} differs: ${describeDifference(actual, expected, "value")}`);
}

export function show(observed: Observed): string {
  return observed.exact === THREW ? `an error (${reasonOf(observed.decode())})` : showData(observed.decode());
}

/** Names the parts that differ, by paths that begin with `name`; or else the first bytes that do. */
export function describeDifference(actual: Observed, expected: Observed, name: string): string {
  const [one, other] = [actual.decode(), expected.decode()];
  const isDecoded = !(one instanceof Uint8Array || other instanceof Uint8Array);
  const differences = isDecoded ? listDifferences(one, other, name) : [];
  if (differences.length > 0) return differences.join("; ");
  const [left, right] = [actual.exact.replaceAll("|", ""), expected.exact.replaceAll("|", "")];
  if (left === right) return "the same bytes are cut into different chunks";
  let index = 0;
  while (left[index] === right[index]) index++;
  const offset = Math.floor(index / 2);
  const excerpt = (text: string): string => text.slice(2 * offset, 2 * (offset + SHOWN_BYTES)) || "missing";
  const bytes = `the bytes from offset ${offset} are ${excerpt(left)}, not ${excerpt(right)}`;
  return isDecoded ? `both decode to ${showData(one)}, but ${bytes}` : bytes;
}
