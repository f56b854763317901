/** A type in whose context the compiler keeps literals and tuples, at any depth. */
export type Literals = "" | 0 | 0n | boolean | [Literals?] | Literals[] | { [key: string]: Literals };

/**
 * Add `| LiteralHint<T>` where a callback returns a `T` that is still being inferred. Without it, the compiler widens
 * `{ status: "paid" }` to `{ status: string }`, and then refuses it. Once `T` is known, this type is `never`.
 */
export type LiteralHint<T> = [T] extends [unknown] ? never : Literals;
