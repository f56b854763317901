/** By prototype: the properties that replace the methods which change such an object. */
const refusingMethods = new Map<object, PropertyDescriptorMap>();

/**
 * Freezes an array or a plain object. A `Map`, `Set` or `Date` also gets methods of its own that throw,
 * because `Object.freeze` does not protect their content.
 */
export function freezeContainer(container: object): void {
  const prototype = Object.getPrototypeOf(container) as object;
  if (prototype !== Array.prototype && prototype !== Object.prototype) {
    // Do nothing if an earlier call has already frozen it.
    if (!Object.isExtensible(container)) return;
    Object.defineProperties(container, refusingMethods.getOrInsertComputed(prototype, createRefusingMethods));
  }
  Object.freeze(container);
}

function createRefusingMethods(prototype: object): PropertyDescriptorMap {
  const names = Object.getOwnPropertyNames(prototype).filter((name) =>
    /^(add|set|delete|clear|getOrInsert)/.test(name),
  );
  return Object.fromEntries(names.map((name) => [name, { value: refuseChange }]));
}

function refuseChange(): never {
  throw new TypeError("Cannot change a part of a state: it is read-only. Copy it, and change the copy.");
}
