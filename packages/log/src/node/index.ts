/**
 * `quorate/log/node`: the real disk and clock for `quorate/log`, on Node.
 *
 * @example
 * ```ts
 * import { inspectFolder } from "quorate/log";
 * import { createReadOnlyNodeDisk } from "quorate/log/node";
 *
 * const disk = createReadOnlyNodeDisk(".quorate/1"); // the folder of a stopped node
 * inspectFolder(disk, (unit) => console.log(unit), (error, report) => console.log(error ?? report));
 * ```
 * @packageDocumentation
 */

export { createNodeClock } from "./node-clock.ts";
export type { DescriptorReserve } from "./descriptor-reserve.ts";
export { createNodeDisk } from "./node-disk.ts";
export { createReadOnlyNodeDisk } from "./node-reader.ts";
