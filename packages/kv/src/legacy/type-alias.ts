/**
 * Adds `type`, the name that `kind` had in the first release, to each member of a union. It is
 * optional so that programs can still write such values as literals.
 */
export type WithType<T> = T extends { readonly kind: infer Kind }
  ? T & {
      /** @deprecated Use `kind`. */
      readonly type?: Kind;
    }
  : never;

/** The alias is not enumerable, so it changes neither JSON nor deep comparisons. */
export function withType<const T extends { readonly kind: string }>(value: T): WithType<T> {
  return Object.defineProperty(value, "type", { value: value.kind }) as WithType<T>;
}
