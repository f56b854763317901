/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { readWholeFile, replaceFile } from "./disk/whole-file.ts";
export { random48Bits } from "./host/keyed-random.ts";
export { type Ruling, RULING_STATES } from "./transport/fault-messages.ts";
