import { readFileSync } from "node:fs";
import { join } from "node:path";

import { replaceFile } from "@quorate/io";
import type { NodeAddress } from "@quorate/log";

const ADDRESSES_FILE = "addresses.json";

/**
 * The node addresses that this node knew when it last ran. The node can work without the file as
 * long as one of its peers knows the addresses.
 */
export class AddressesFile {
  readonly #path: string;
  #saved: Promise<void> = Promise.resolve();
  #isClosed = false;
  /** Why the last attempt to write the file failed; empty if it succeeded. */
  error = "";

  constructor(data: string) {
    this.#path = join(data, ADDRESSES_FILE);
  }

  /** A missing or damaged file counts as empty, because the peers send the addresses again. */
  read(): readonly NodeAddress[] {
    let value: unknown;
    try {
      value = JSON.parse(readFileSync(this.#path, "utf8"));
    } catch {
      return [];
    }
    return Array.isArray(value) ? value.filter(isAddress) : [];
  }

  /** Writes the file in the background, after earlier writes. */
  save(addresses: readonly NodeAddress[]): void {
    if (this.#isClosed) return;
    const text = `${JSON.stringify(addresses)}\n`;
    this.#saved = this.#saved
      .then(() => replaceFile(this.#path, text))
      .then(
        () => void (this.error = ""),
        (error: Error) => void (this.error = error.message),
      );
  }

  /** Resolves when nothing writes to the data folder any more. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#saved;
  }
}

function isAddress(value: unknown): value is NodeAddress {
  if (typeof value !== "object" || value === null) return false;
  const { node, version, endpoint } = value as Record<string, unknown>;
  return Number.isSafeInteger(node) && Number.isSafeInteger(version) && typeof endpoint === "string";
}
