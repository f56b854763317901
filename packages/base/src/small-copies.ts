/**
 * Size of the buffer that small copies share. Retaining one copy retains at most this many bytes.
 */
const POOL_BYTES = 2048;
/**
 * Shorter copies do not use a shared buffer. They are cheap without one, because JavaScript engines
 * store the bytes of such short arrays in the array object itself.
 */
const POOLED_LENGTH_MIN = 65;
/** Longer copies get a buffer of their own. */
const POOLED_LENGTH_MAX = 512;

let pool: Uint8Array = new Uint8Array(POOL_BYTES);
let poolUsed = 0;

/**
 * Returns a copy of `bytes[from … end)`. Small copies share buffers of 2 KiB, because an
 * `ArrayBuffer` for each copy would cost far more memory and time than the copied bytes. So the
 * `.buffer` of a small copy may contain other copies, but never the rest of `bytes`. Never pass
 * such a copy to a user: a transfer of its buffer to another thread would empty the other copies.
 */
export function copyOf(bytes: Uint8Array, from: number, end: number): Uint8Array {
  const length = end - from;
  return isPooled(length) ? copyToPool(bytes.subarray(from, end)) : bytes.slice(from, end);
}

/** Like `copyOf`, for all of `bytes`. The copy of a `Buffer` is a plain `Uint8Array`. */
export function copyOfAll(bytes: Uint8Array): Uint8Array {
  return isPooled(bytes.length) ? copyToPool(bytes) : new Uint8Array(bytes);
}

function isPooled(length: number): boolean {
  return length >= POOLED_LENGTH_MIN && length <= POOLED_LENGTH_MAX;
}

function copyToPool(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (poolUsed + length > POOL_BYTES) {
    pool = new Uint8Array(POOL_BYTES);
    poolUsed = 0;
  }
  pool.set(bytes, poolUsed);
  const copy = pool.subarray(poolUsed, poolUsed + length);
  poolUsed += length;
  return copy;
}
