/**
 * Guards the writes that take no `idempotencyKey`. Other unknown options only cause a warning, but a caller who passes
 * this one is going to repeat the call, and relies on it being applied once.
 *
 * Locks and deletes are not guarded. Handlers share one object of options between them and a call that obeys the key.
 */
import { type ArgumentRule, checkArguments, knownFields, type Signature } from "./arguments.ts";

const EXPECTED = 'an object without "idempotencyKey", which this call cannot obey. ';
const USE_TRANSACT = "Remove it, or make the change within q.transact(run, { idempotencyKey, request })";

/** Null counts as absent, because `headers.get` returns it. */
export function idempotencyKeyIn(options: unknown): unknown {
  return (options as { readonly idempotencyKey?: unknown } | null | undefined)?.idempotencyKey ?? undefined;
}

/** Returns the signature of a write. It refuses a key in `options`, and in an object after the last argument. */
export function asWrite(signature: Signature): Signature {
  const { options } = signature;
  return {
    ...signature,
    ...(options === undefined ? {} : { options: withoutKey(options) }),
    "the last argument": withoutKey(surplus),
  };
}

const NO_OPTIONS = /* @__PURE__ */ knownFields({});

/** Warns of the fields of a plain object, as `checkArguments` does after the last argument. */
function surplus(value: unknown): string {
  const isPlain = typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
  return isPlain ? NO_OPTIONS(value) : "";
}

function withoutKey(rule: ArgumentRule): ArgumentRule {
  return (options) => (idempotencyKeyIn(options) === undefined ? rule(options) : EXPECTED + USE_TRANSACT);
}

/** @throws QuorateError `BAD_OPTION` if `options` has an idempotency key. */
export function refuseIdempotencyKey(method: string, options: unknown, advice: string = USE_TRANSACT): void {
  if (idempotencyKeyIn(options) !== undefined) checkArguments(method, { options: () => EXPECTED + advice }, [options]);
}
