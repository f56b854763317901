declare global {
  // TypeScript 5.2 and later declare this symbol, and so does @types/node. This declaration is for
  // programs that have neither. Without it, they could not compile the types of this package.
  interface SymbolConstructor {
    /** The method that `await using` calls at the end of its block. */
    readonly asyncDispose: unique symbol;
  }
}

/** An object that `await using` closes at the end of its block. */
export interface AsyncClosable {
  /** Does the same as `close()`, `release()` or `stop()`, whichever the object has. */
  [Symbol.asyncDispose](): Promise<void>;
}
