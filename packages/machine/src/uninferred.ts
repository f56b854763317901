/** `T`, at a place from which the compiler must not infer it. `NoInfer` would need TypeScript 5.4. */
export type Uninferred<T> = [T][T extends unknown ? 0 : never];
