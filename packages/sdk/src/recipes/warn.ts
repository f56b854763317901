/**
 * Reports an error that no caller waits for, with `process.emitWarning`, or with `console.warn` in
 * a browser.
 */
export function warn(error: Error): void {
  // Some bundlers define a `process` in browsers that cannot emit warnings.
  const { process } = globalThis as { readonly process?: Partial<NodeJS.Process> };
  if (process?.emitWarning === undefined) console.warn(error);
  else process.emitWarning(error);
}
