import type { Client } from "@quorate/client";
import { type Kv, type KvEntry, type KvRange, scanWithLogTime, type Tenants } from "@quorate/kv";
import { keyspaceRoutes } from "@quorate/sdk";

import { isKeyspace, type Store } from "./kv-store.ts";
import { jsonValue } from "./kv-value.ts";
import { printMessage } from "../../shared/output.ts";
import { KeyProgress } from "../../shared/progress.ts";
import { writeLines } from "../../shared/write-lines.ts";

/** An entry, and the present log time of its group if it expires. */
type TimedEntry = readonly [entry: KvEntry, logTimeMs: number];

interface ExportChoices {
  /** Their keys follow those of the store, in lines that name them. */
  readonly tenants?: (Pick<Tenants, "at"> & { readonly names: readonly string[] }) | undefined;
  readonly allowMixedRevisions?: boolean;
}

/**
 * Exports all keys of a range to a new file, or to standard output if `file` is `-`: those of the main
 * store at one revision. Each line is a JSON object. Returns the number of exported keys.
 */
export async function exportKeys(
  store: Store,
  client: Client,
  range: KvRange,
  file: string,
  timeoutMs: number,
  { tenants, allowMixedRevisions = false }: ExportChoices = {},
): Promise<number> {
  let [keys, ephemeralKeys] = [0, 0];
  async function* lines(): AsyncGenerator<string> {
    const names = ["", ...(tenants?.names ?? [])];
    // Counting first would double the requests for many small tenants. A count also needs a snapshot.
    const count = names.length === 1 && !allowMixedRevisions ? (await store.count(range, { timeoutMs })).count : 0;
    const progress = new KeyProgress("exported");
    try {
      for (const [index, tenant] of names.entries()) {
        const source = tenant === "" ? store : tenants!.at(tenant);
        for await (const [entry, logTimeMs] of scan(source, client, range, timeoutMs, allowMixedRevisions)) {
          keys += 1;
          if (entry.session !== 0) ephemeralKeys += 1;
          progress.show(count > 0 ? keys / count : index / names.length, keys);
          yield lineOf(tenant, entry, logTimeMs);
        }
      }
    } finally {
      progress.end();
    }
  }
  await writeLines(file, lines());
  if (ephemeralKeys > 0) printMessage(`${ephemeralKeys} keys are ephemeral. They are marked, and kv import skips them`);
  return keys;
}

async function* scan(
  store: Store,
  client: Client,
  range: KvRange,
  timeoutMs: number,
  allowMixedRevisions: boolean,
): AsyncGenerator<TimedEntry> {
  if (isKeyspace(store)) {
    for await (const page of scanWithLogTime(keyspaceRoutes(client), store, range, { timeoutMs }, warnOfOldLogTime))
      for (const entry of page.entries) yield [entry, page.logTimeMs];
    return;
  }
  let logTimeMs = 0;
  for await (const entry of store.scan(range, { timeoutMs, allowMixedRevisions })) {
    if (entry.expiresAtMs !== 0 && logTimeMs === 0)
      logTimeMs = await presentLogTimeMs(store, client, entry.key, timeoutMs);
    yield [entry, logTimeMs];
  }
}

/** A read has the log time of the last entry, which is old in an idle cluster. Opening a session adds an entry. */
async function presentLogTimeMs(kv: Kv, client: Client, key: string, timeoutMs: number): Promise<number> {
  await client.session({ timeoutMs }).catch(warnOfOldLogTime);
  return (await kv.read(key, { timeoutMs })).logTimeMs;
}

function warnOfOldLogTime(error: Error): void {
  printMessage(`the times to live count from the cluster's last write, because it takes no writes: ${error.message}`);
}

/** Log time means nothing to another cluster, so the line has the time that is left. */
function lineOf(tenant: string, entry: KvEntry, logTimeMs: number): string {
  return JSON.stringify({
    ...(tenant === "" ? {} : { tenant }),
    key: entry.key,
    ...jsonValue(entry),
    ...(entry.expiresAtMs === 0 ? {} : { ttlMs: Math.max(1, Math.ceil(entry.expiresAtMs - logTimeMs)) }),
    ...(entry.session === 0 ? {} : { ephemeral: true }),
  });
}
