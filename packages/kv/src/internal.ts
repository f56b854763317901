/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { textOfValue } from "./client/entry.ts";
export { KV_VERSION } from "./machine/machine.ts";
