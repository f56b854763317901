import type { DiskOperation } from "@quorate/log";
import type { Report } from "../../world/facts/catalogue.ts";

/** Recovery takes no file with such a name for complete. */
const TEMPORARY_NAME = /\.(?:new|part|space)$/u;

/**
 * Checks M5 when a disk begins an operation. A power loss hits the few milliseconds in which a file is incomplete only
 * by luck, so this check does not wait for one.
 */
export function checkFinalName(node: number, { kind, path }: DiskOperation, report: Report): void {
  // The log appends to complete segments, and recognizes a torn end.
  const changesFile = kind === "create" || kind === "truncate" || (kind === "write" && !path.startsWith("wal/"));
  if (!changesFile || TEMPORARY_NAME.test(path)) return;
  report("M5", `node ${node} begins to ${kind} ${path} under its final name, so a power loss could leave a part of it`);
}
