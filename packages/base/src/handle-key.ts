/**
 * Guards a handle that was given an `idempotencyKey` which it cannot obey, as in `q.keyspace(name, { idempotencyKey })`.
 * Each method behaves as if it had got the key itself: a write fails, a delete warns, and a read works.
 */
/* oxlint-disable no-restricted-globals -- clients call this, machines never do */
import { checkArguments } from "./arguments.ts";
import { sharedByCopies } from "./copies.ts";
import { idempotencyKeyIn, refuseIdempotencyKey } from "./idempotency-option.ts";

/** The names of the methods that write, over all kinds of handles. */
const WRITES: readonly unknown[] = [
  "acquire",
  "add",
  "append",
  "appendAtCommit",
  "buildIndexes",
  "call",
  "compareAndSet",
  "increment",
  "put",
  "repair",
  "retryFailed",
  "touch",
  "transaction",
  "tryAcquire",
];
const DELETES: readonly unknown[] = ["cancel", "delete", "deleteRange", "deleteTenant", "dropIndex", "trim"];

const optionsByHandle = /* @__PURE__ */ sharedByCopies("optionsByHandle", new WeakMap<object, unknown>());

/**
 * Returns `handle` itself if `options` has no key. Its method `at` passes the key on.
 *
 * @param maker - the function that has got `options`, as its caller writes it.
 * @param failure - the writes of a transaction throw, because nobody awaits them.
 */
export function guardHandle<Handle>(
  maker: string,
  handle: Handle,
  options: unknown,
  failure: "rejects" | "throws" = "rejects",
): Handle {
  const idempotencyKey = idempotencyKeyIn(options);
  if (idempotencyKey === undefined) return handle;
  const withKey = { idempotencyKey };
  const refuse = (): void => refuseIdempotencyKey(maker, withKey);
  // A proxy, because a handle may be shared with callers that have no key, or be an instance of a class.
  const guarded = new Proxy(handle as object, {
    get(target, name): unknown {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      if (WRITES.includes(name))
        return failure === "throws" || name === "transaction" ? refuse : () => new Promise(refuse);
      return (...values: unknown[]): unknown => {
        if (DELETES.includes(name)) checkArguments(maker, {}, [withKey]);
        if (name === "at" && idempotencyKeyIn(values[1]) === undefined)
          values[1] = { ...(values[1] as object | undefined), ...withKey };
        return member.apply(target, values);
      };
    },
  });
  optionsByHandle.set(guarded, withKey);
  return guarded as Handle;
}

/** Returns the options with the key of a guarded handle, for a transaction that writes through it. Otherwise undefined. */
export function keyOptionsOf(handle: object): unknown {
  return optionsByHandle.get(handle);
}
