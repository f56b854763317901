/**
 * Returns a copy with the hidden class that all objects with these properties share. Use it for an
 * object that each group has, and that is built as `{ ...other, more }`. V8 11 (Node 20) gives each
 * such object a class of its own, and with more than four of them, every read of a property becomes a
 * hash lookup that is never inlined.
 */
export function withSharedShape<T extends object>(object: T): T {
  return Object.assign({}, object);
}
