import type { PersistentMap } from "../map/persistent-map.ts";

/**
 * The type `T`, in which `never` replaces every part that a state certainly cannot hold:
 * functions, symbols, and instances of classes with methods. `any` and `unknown` stay, because
 * their values can only be checked at run time.
 */
export type Encodable<T> = unknown extends T
  ? T
  : T extends ((...args: never[]) => unknown) | symbol
    ? never
    : T extends Date | ArrayBufferView
      ? T
      : T extends PersistentMap<infer Key, infer Value>
        ? PersistentMap<Key, Value extends PersistentMap ? never : Encodable<Value>>
        : T extends ReadonlyMap<infer Key, infer Value>
          ? ReadonlyMap<Encodable<Key>, Encodable<Value>>
          : T extends ReadonlySet<infer Value>
            ? ReadonlySet<Encodable<Value>>
            : T extends object
              ? { [Key in keyof T]: Encodable<T[Key]> }
              : T;

/**
 * Add `& RequiresEncodable<T>` to the type of a parameter. The compiler then refuses a call if
 * `encodeCbor` does not support `T`. For such a `T`, this type requires a property that no argument
 * has, and the name of that property gives the reason.
 */
export type RequiresEncodable<T> = [T] extends [Encodable<T>]
  ? unknown
  : { readonly "a function, symbol or class instance cannot be stored": never };
