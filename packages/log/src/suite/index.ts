/**
 * `quorate/log/suite`: the conformance tests for your own `Disk` or `Transport`
 * (docs/low-level/own-transport-and-storage.md).
 *
 * @example
 * ```ts
 * import { test } from "node:test";
 * import { MemoryDisk } from "quorate/log";
 * import { DISK_CHECKS } from "quorate/log/suite";
 *
 * for (const { name, run } of DISK_CHECKS) {
 *   test(name, (_, done) => run({ disk: new MemoryDisk({ runLater: setImmediate }) }, done));
 * }
 * ```
 * @packageDocumentation
 */

export { type SuiteCheck } from "./check.ts";
export { DISK_CHECKS, type DiskSubject } from "./disk-checks.ts";
export { TRANSPORT_CHECKS, type TransportSubject } from "./transport-checks.ts";
