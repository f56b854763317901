/** The random sources of a simulated process. */
import { seededCrypto } from "../../world/seeded-crypto.ts";
import type { PlatformFunction } from "../../world/traps.ts";
import { isPoolOfMasks } from "./sockets/masks.ts";

type Fillable = ArrayBufferLike | (ArrayBufferView & { readonly BYTES_PER_ELEMENT?: number });

/** Returns the stand-ins by the names of their traps. */
export function seededSources(random: () => number): Record<string, PlatformFunction> {
  const { getRandomValues, randomUUID } = seededCrypto(random);
  const fill = (target: Fillable, offset?: number, count?: number): Fillable => {
    const bytes = selectBytes(target, offset, count);
    if (isPoolOfMasks(bytes.length)) bytes.fill(1);
    else getRandomValues(bytes);
    return target;
  };
  const randomBytes = orCallback((size: number) => getRandomValues(Buffer.alloc(size)));
  return {
    ...Object.fromEntries(
      ["randomBytes", "pseudoRandomBytes", "prng", "rng"].map((name) => [`crypto.${name}`, randomBytes]),
    ),
    "Math.random": random,
    "crypto.getRandomValues": getRandomValues,
    "crypto.randomUUID": randomUUID,
    "crypto.randomUUIDv7"() {
      const date = Date.now().toString(16).padStart(12, "0");
      return `${date.slice(0, 8)}-${date.slice(8)}-7${randomUUID().slice(15)}`;
    },
    "crypto.randomInt": orCallback((first: number, second?: number) =>
      second === undefined ? Math.floor(random() * first) : first + Math.floor(random() * (second - first)),
    ),
    "crypto.randomFillSync": fill,
    "crypto.randomFill": orCallback(fill),
  };
}

/** `offset` and `count` are in elements of `target`. */
function selectBytes(target: Fillable, offset: number = 0, count?: number): Uint8Array {
  const view: Exclude<Fillable, ArrayBufferLike> = ArrayBuffer.isView(target) ? target : new Uint8Array(target);
  const unit = view.BYTES_PER_ELEMENT ?? 1;
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  return bytes.subarray(unit * offset, count === undefined ? undefined : unit * (offset + count));
}

function orCallback(draw: PlatformFunction): PlatformFunction {
  return (...values: unknown[]): unknown => {
    const done = typeof values.at(-1) === "function" ? (values.pop() as (error: null, value: unknown) => void) : null;
    const value = draw(...(values as never[]));
    return done === null ? value : queueMicrotask(() => done(null, value));
  };
}
