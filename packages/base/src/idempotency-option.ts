/**
 * Guards the writes that take no `idempotencyKey`. Other unknown options only cause a warning, but a caller who passes
 * this one is going to repeat the call, and relies on it being applied once.
 */
import { type ArgumentRule, checkArguments } from "./arguments.ts";

const EXPECTED =
  'an object without "idempotencyKey", which this call cannot obey. ' +
  "Remove it, or make the change within q.transact(run, { idempotencyKey })";

/** Null counts as absent, because `headers.get` returns it. */
export function idempotencyKeyIn(options: unknown): unknown {
  return (options as { readonly idempotencyKey?: unknown } | null | undefined)?.idempotencyKey ?? undefined;
}

/** Accepts the options that `rule` accepts, unless they have an idempotency key. */
export function withoutIdempotencyKey(rule: ArgumentRule): ArgumentRule {
  return (options) => (idempotencyKeyIn(options) === undefined ? rule(options) : EXPECTED);
}

/** @throws QuorateError `BAD_OPTION` if `options` has an idempotency key. */
export function refuseIdempotencyKey(method: string, options: unknown): void {
  if (idempotencyKeyIn(options) !== undefined) checkArguments(method, { options: () => EXPECTED }, [options]);
}
