import { renameSync, writeFileSync } from "node:fs";

import type { StoredToken } from "../../packages/server/src/security/tokens.ts";

/** Replaces a tokens file at once, as an operator's deployment would. */
export function writeTokens(file: string, tokens: readonly StoredToken[]): void {
  writeFileSync(`${file}.next`, JSON.stringify({ tokens }));
  renameSync(`${file}.next`, file);
}
