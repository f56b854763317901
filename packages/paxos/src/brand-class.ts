/** The same as `brandClass` of `base`, which this package may not import: `instanceof` works across copies of Quorate. */
export function brandClass(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`quorate.class.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && Object.getPrototypeOf(value)?.[brand] === true;
    },
  });
}
