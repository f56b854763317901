import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import type { NodeAddress } from "@quorate/log";

const ADDRESSES_FILE = "addresses.json";

/**
 * Reads the node addresses that this node knew when it last ran. A missing or damaged file counts
 * as empty, because the peers send the addresses again.
 */
export function readAddresses(data: string): readonly NodeAddress[] {
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(join(data, ADDRESSES_FILE), "utf8"));
  } catch {
    return [];
  }
  return Array.isArray(value) ? value.filter(isAddress) : [];
}

/**
 * Saves the known addresses of nodes. Returns an empty string, or the reason why saving failed. The
 * node can work without the file as long as one of its peers knows the addresses.
 */
export function saveAddresses(data: string, addresses: readonly NodeAddress[]): string {
  const path = join(data, ADDRESSES_FILE);
  try {
    writeFileSync(`${path}.new`, `${JSON.stringify(addresses)}\n`);
    renameSync(`${path}.new`, path);
    return "";
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function isAddress(value: unknown): value is NodeAddress {
  if (typeof value !== "object" || value === null) return false;
  const { node, version, endpoint } = value as Record<string, unknown>;
  return Number.isSafeInteger(node) && Number.isSafeInteger(version) && typeof endpoint === "string";
}
