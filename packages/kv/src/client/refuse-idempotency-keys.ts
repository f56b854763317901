/** Apart from the rules in `arguments.ts`, which are a part of `quorate/lite` and count against its size. */
import { idempotencyKeyIn, refuseIdempotencyKey } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";

const WRITES = ["put", "touch", "delete", "deleteRange", "compareAndSet", "increment", "append"] as const;

type Write = (...values: unknown[]) => Promise<unknown>;
type Store = Record<(typeof WRITES)[number], unknown> & {
  transaction(): { commit(options?: CallOptions): Promise<unknown> };
};

/** Returns `store` with writes that reject an `idempotencyKey`. Reads lose nothing by ignoring one. */
export function refusingIdempotencyKeys<Given extends Store>(name: string, store: Given): Given {
  const writes = WRITES.map((method) => [method, guard(`${name}.${method}`, store[method] as Write)] as const);
  return {
    ...store,
    ...Object.fromEntries(writes),
    transaction(...surplus: []) {
      refuseIdempotencyKey(`${name}.transaction`, surplus.at(0));
      const builder = store.transaction(...surplus);
      builder.commit = guard("transaction.commit", builder.commit.bind(builder) as Write);
      return builder;
    },
  };
}

/** The options come last. No other argument of a write is an object of the user's own. */
function guard(method: string, write: Write): Write {
  const reject = async (options: unknown): Promise<void> => refuseIdempotencyKey(method, options);
  return (...values) => (idempotencyKeyIn(values.at(-1)) === undefined ? write(...values) : reject(values.at(-1)));
}
