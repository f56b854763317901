import { once } from "node:events";

import { escapeControls, replaceFile } from "@quorate/io";
import type { KvEntry, KvRange } from "@quorate/kv";
import type { Quorate } from "@quorate/sdk";

import { jsonValue } from "./kv-value.ts";
import { printMessage } from "./output.ts";
import { KeyProgress } from "./progress.ts";

type Exported = Pick<Quorate, "kv" | "client">;

const BATCH_CHARACTERS = 64 * 1024;

/**
 * Exports all keys of a range at one revision to a new file, or to standard output if `file` is `-`.
 * Each line is a JSON object. Returns the number of exported keys.
 */
export async function exportKeys(quorate: Exported, range: KvRange, file: string, timeoutMs: number): Promise<number> {
  const { kv } = quorate;
  let [keys, ephemeralKeys] = [0, 0];
  const writeAll = async (write: (lines: readonly string[]) => Promise<unknown>): Promise<void> => {
    const { count } = await kv.count(range, { timeoutMs });
    const progress = new KeyProgress("exported");
    let [lines, characters, logTimeMs] = [[] as string[], 0, 0];
    try {
      for await (const entry of kv.scan(range, { timeoutMs })) {
        if (entry.expiresAtMs !== 0 && logTimeMs === 0)
          logTimeMs = await presentLogTimeMs(quorate, entry.key, timeoutMs);
        lines.push(lineOf(entry, logTimeMs));
        characters += lines.at(-1)!.length;
        keys += 1;
        if (entry.session !== 0) ephemeralKeys += 1;
        progress.show(keys / count, keys);
        if (characters < BATCH_CHARACTERS) continue;
        await write(lines);
        [lines, characters] = [[], 0];
      }
      if (lines.length > 0) await write(lines);
    } finally {
      progress.end();
    }
  };
  if (file === "-") await writeAll(printLines);
  else
    await replaceFile(file, (handle) => writeAll((lines) => handle.writeFile(`${lines.join("\n")}\n`)), {
      mustBeNew: true,
    });
  if (ephemeralKeys > 0) printMessage(`${ephemeralKeys} keys are ephemeral. They are marked, and kv import skips them`);
  return keys;
}

/** A read has the log time of the last entry, which is old in an idle cluster. Opening a session adds an entry. */
async function presentLogTimeMs({ kv, client }: Exported, key: string, timeoutMs: number): Promise<number> {
  await client.session({ timeoutMs }).catch((error: Error) => {
    printMessage(`the times to live count from the cluster's last write, because it takes no writes: ${error.message}`);
  });
  return (await kv.read(key, { timeoutMs })).logTimeMs;
}

/** Log time means nothing to another cluster, so the line has the time that is left. */
function lineOf(entry: KvEntry, logTimeMs: number): string {
  return JSON.stringify({
    key: entry.key,
    ...jsonValue(entry),
    ...(entry.expiresAtMs === 0 ? {} : { ttlMs: Math.max(1, Math.ceil(entry.expiresAtMs - logTimeMs)) }),
    ...(entry.session === 0 ? {} : { ephemeral: true }),
  });
}

async function printLines(lines: readonly string[]): Promise<void> {
  const { stdout } = process;
  if (!stdout.write(`${(stdout.isTTY ? lines.map(escapeControls) : lines).join("\n")}\n`)) await once(stdout, "drain");
}
