/** `T`, where the compiler must not infer it. The built-in type for this needs TypeScript 5.4. */
export type Uninferred<T> = [T][T extends unknown ? 0 : never];
