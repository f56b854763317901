/** Gives advice to a caller who passes an `idempotencyKey` to a write that cannot obey it. */
import { type ArgumentRule, checkArguments, type Signature } from "./arguments.ts";

/** Clients hash a longer key. */
export const IDEMPOTENCY_KEY_LENGTH_MAX = 200;

const EXPECTED = 'an object without "idempotencyKey", which this call cannot obey. ';
const USE_TRANSACT = "Remove it, or make the change within q.transact(run, { idempotencyKey, request })";

/** Null counts as absent, because `headers.get` returns it. */
export function idempotencyKeyIn(options: unknown): unknown {
  return (options as { readonly idempotencyKey?: unknown } | null | undefined)?.idempotencyKey ?? undefined;
}

/** Returns the signature of a write, whose `options` explain how to repeat it safely. */
export function asWrite(signature: Signature, advice: string = USE_TRANSACT): Signature {
  const { options } = signature;
  return options === undefined ? signature : { ...signature, options: withoutKey(options, advice) };
}

function withoutKey(rule: ArgumentRule, advice: string): ArgumentRule {
  return (options) => (idempotencyKeyIn(options) === undefined ? rule(options) : EXPECTED + advice);
}

/** @throws QuorateError `BAD_OPTION` if `options` has an idempotency key. */
export function refuseIdempotencyKey(method: string, options: unknown, advice: string = USE_TRANSACT): void {
  if (idempotencyKeyIn(options) !== undefined) checkArguments(method, { options: () => EXPECTED + advice }, [options]);
}
