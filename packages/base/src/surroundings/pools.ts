/**
 * Libraries such as nanoid and uuid keep random bytes in a pool. They seldom call a random source, and at other moments
 * on each replica. But for each value, they read the length of the pool, to see whether enough is left.
 *
 * So a pool gets a getter for its length. That makes loops over it 30 times slower, so a process that runs no machine
 * only remembers its pools, in case it starts a node later.
 */
import { noteRandomness } from "../guarded-call.ts";
import { guards } from "../guards.ts";

const POOL_BYTES_MIN = 128;
const POOL_BYTES_MAX = 128 << 10;
/** A weak reference keeps its buffer until the task ends. A pool beyond this number is watched from its next refill on. */
const REMEMBERED_MAX = 256;

const remembered = /* @__PURE__ */ new WeakSet<object>();
const registry = /* @__PURE__ */ new FinalizationRegistry<WeakRef<object>>((pool) => guards.pools?.delete(pool));

/** Call it for each buffer that is filled with random bytes. */
export function noteFilledBuffer(buffer: unknown): void {
  if (!ArrayBuffer.isView(buffer) || buffer.byteLength < POOL_BYTES_MIN || buffer.byteLength > POOL_BYTES_MAX) return;
  if (guards.runsMachines === true) return watchPool(buffer);
  const pools = (guards.pools ??= new Set());
  if (pools.size >= REMEMBERED_MAX || remembered.has(buffer)) return;
  const pool = new WeakRef(buffer);
  pools.add(pool);
  remembered.add(buffer);
  registry.register(buffer, pool);
}

export function watchRememberedPools(): void {
  for (const pool of guards.pools ?? []) watchPool(pool.deref());
  guards.pools?.clear();
}

function watchPool(buffer: object | undefined): void {
  if (buffer === undefined || Object.hasOwn(buffer, "length")) return;
  Reflect.defineProperty(buffer, "length", { get: readPoolLength, configurable: true });
}

function readPoolLength(this: object): unknown {
  noteRandomness("random bytes that a library such as nanoid or uuid had in stock");
  return Reflect.get(Object.getPrototypeOf(this) as object, "length", this);
}
