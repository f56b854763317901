import { once } from "node:events";
import { createReadStream, createWriteStream, statSync } from "node:fs";
import { createInterface } from "node:readline";

import type { Kv, KvRange } from "@quorate/kv";
import { QuorateError } from "@quorate/machine";

import { valueFromJson, jsonValue } from "./kv-value.ts";

/** Highest number of concurrent puts. */
const PUTS_MAX = 64;
const BAR_WIDTH = 30;
const REDRAW_MS = 100;

/**
 * Exports all keys of a range at one revision to `file`, or to standard output if `file` is `-`.
 * Each line is a JSON object. Returns the number of exported keys.
 */
export async function exportKeys(kv: Kv, range: KvRange, file: string, timeoutMs: number): Promise<number> {
  const { count } = await kv.count(range, { timeoutMs });
  const bar = new ProgressBar("exported", count);
  const output = file === "-" ? process.stdout : createWriteStream(file, { flags: "wx" });
  let keyCount = 0;
  for await (const entry of kv.scan(range, { timeoutMs })) {
    const line = `${JSON.stringify({ key: entry.key, ...jsonValue(entry) })}\n`;
    if (!output.write(line)) await once(output, "drain");
    bar.update((keyCount += 1), keyCount);
  }
  if (file !== "-") {
    output.end();
    await once(output, "finish");
  }
  bar.end(keyCount);
  return keyCount;
}

/**
 * Imports every key from a file that `exportKeys` wrote. Other keys stay as they are. Returns the
 * number of imported keys.
 */
export async function importKeys(kv: Kv, file: string, timeoutMs: number): Promise<number> {
  const bar = new ProgressBar("imported", file === "-" ? 0 : statSync(file).size);
  const input = file === "-" ? process.stdin : createReadStream(file);
  const pending = new Set<Promise<unknown>>();
  const failures: Error[] = [];
  let keyCount = 0;
  let bytes = 0;
  for await (const line of createInterface({ input, crlfDelay: Infinity })) {
    bytes += Buffer.byteLength(line) + 1;
    if (line.trim() === "") continue;
    const { key, value } = parseLine(line, keyCount + 1);
    const put = kv.put(key, value, { timeoutMs }).catch((error: Error) => failures.push(error));
    pending.add(put);
    void put.then(() => pending.delete(put));
    if (pending.size >= PUTS_MAX) await Promise.race(pending);
    if (failures.length > 0) break;
    bar.update(bytes, (keyCount += 1));
  }
  await Promise.all(pending);
  if (failures[0] !== undefined) throw failures[0];
  bar.end(keyCount);
  return keyCount;
}

function parseLine(line: string, number: number): { key: string; value: string | Uint8Array } {
  try {
    const object = JSON.parse(line) as { readonly key?: unknown; readonly value?: unknown };
    if (typeof object.key !== "string") throw new TypeError('no "key"');
    return { key: object.key, value: valueFromJson(object) };
  } catch (error) {
    const why = `line ${number} cannot be imported: ${(error as Error).message}. The lines before it were imported`;
    throw new QuorateError("BAD_OPTION", "applied", why);
  }
}

/** Shows progress on standard error, if that is a terminal. */
class ProgressBar {
  readonly #verb: string;
  /** Keys to export or bytes to import; 0 if the number is unknown. */
  readonly #total: number;
  #drawnMs = -Infinity;

  constructor(verb: string, total: number) {
    this.#verb = verb;
    this.#total = total;
  }

  update(amountDone: number, keyCount: number): void {
    const nowMs = performance.now();
    if (!process.stderr.isTTY || nowMs - this.#drawnMs < REDRAW_MS) return;
    this.#drawnMs = nowMs;
    this.#draw(this.#total === 0 ? null : Math.min(1, amountDone / this.#total), keyCount);
  }

  end(keyCount: number): void {
    if (!process.stderr.isTTY) return;
    this.#draw(1, keyCount);
    process.stderr.write("\n");
  }

  #draw(fraction: number | null, keyCount: number): void {
    const filled = Math.round((fraction ?? 0) * BAR_WIDTH);
    const bar = fraction === null ? "" : `[${"#".repeat(filled).padEnd(BAR_WIDTH)}] ${Math.round(fraction * 100)} %  `;
    process.stderr.write(`\r${bar}${keyCount.toLocaleString("en")} keys ${this.#verb}`);
  }
}
