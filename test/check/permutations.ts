import { ILLEGAL, type Model, type Operation, type Scalar } from "../../packages/check/src/internal.ts";

/**
 * Whether the model allows any order of the operations on one key. Tries every order: completed
 * operations occur once, open ones once or never, and no operation precedes one that returned
 * before its call. It is a reference for the search, and shares only the model with it.
 */
export function someOrderFits(operations: readonly Operation[], model: Model): boolean {
  const counted = operations.filter((each) => each.outcome !== "not-applied");
  return fits(model.initial, counted, model);
}

function fits(state: Scalar, left: readonly Operation[], model: Model): boolean {
  if (left.every((each) => each.outcome === "unknown")) return true;
  return left.some((operation) => {
    if (left.some((other) => other.returnedAt < operation.invokedAt)) return false;
    const next = operation.outcome === "unknown" ? model.stepPending(state, operation) : model.step(state, operation);
    if (next === ILLEGAL) return false;
    return fits(
      next,
      left.filter((other) => other !== operation),
      model,
    );
  });
}
