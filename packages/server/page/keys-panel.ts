import { readableText, showBytes } from "@quorate/base";
import type { KvEntry } from "@quorate/kv";
import type { ReadOptions } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk/browser";
import { Budget } from "./budget.ts";
import { Control } from "./control.ts";
import { byId, element, setChildren, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";
import { type Extent, Reading } from "./reading.ts";

const ROWS_MAX = 10;
/** Longest part of a value that is shown, in characters. */
const VALUE_LENGTH_MAX = 100;
/** A value that was at most this large is read again even if the budget is spent. */
const SMALL_VALUE_BYTES = 4 << 10;
const WRITE_TIMEOUT_MS = 5_000;

interface Value {
  /** The beginning of the value; null if it is not text. */
  readonly text: string | null;
  readonly isCut: boolean;
  readonly bytes: number;
  readonly revision: number;
}

interface Count {
  readonly prefix: string;
  readonly keys: number;
  /** The last revision that had changed any key before the count. */
  readonly lastRevision: number;
}

/**
 * Shows the first keys that have a prefix, and writes a key.
 *
 * A node sends a value only whole, and counts a range by scanning it. So the panel lists the keys without values, reads
 * only the values that have changed, and has a budget for each of the two costs.
 */
export class KeysPanel {
  readonly #kv: Quorate["kv"];
  readonly #reading = new Reading("keys", (prefix, options) => this.#read(prefix, options));
  readonly #valueBytes = new Budget({ perSecond: 128 << 10, burst: 4 << 20 });
  readonly #countedKeys = new Budget({ perSecond: 5_000, burst: 50_000 });
  /** Of the listed keys only. */
  #values = new Map<string, Value>();
  #count: Count | null = null;

  constructor({ kv }: Quorate) {
    this.#kv = kv;
    const form = byId<HTMLFormElement>("write");
    const work = async (): Promise<string> => {
      const fields = new FormData(form);
      const [key, value] = [fields.get("key") as string, fields.get("value") as string];
      const { revision } = await kv.put(key, value, { timeoutMs: WRITE_TIMEOUT_MS });
      return `Written at revision ${revision}.`;
    };
    const button = form.querySelector("button")!;
    new Control({ button, message: byId("write-message"), progress: "Writing …", work }).offer(true);
  }

  refresh(cluster: ObservedCluster): void {
    this.#reading.refresh(cluster, byId<HTMLInputElement>("prefix").value);
  }

  async #read(prefix: string, options: ReadOptions): Promise<Extent> {
    const [{ entries, next }, status] = await Promise.all([
      this.#kv.range({ prefix }, { ...options, keysOnly: true, limit: ROWS_MAX }),
      this.#kv.status(options),
    ]);
    const { lastRevision } = status;
    await this.#readValues(entries, options);
    if (next === "") this.#count = { prefix, keys: entries.length, lastRevision };
    else if (prefix === "") this.#count = { prefix, keys: status.keys, lastRevision };
    else if (this.#isCountDue(prefix, lastRevision)) {
      const { count } = await this.#kv.count({ prefix }, options);
      this.#countedKeys.spend(count);
      this.#count = { prefix, keys: count, lastRevision };
    }
    const isExact = this.#count!.lastRevision === lastRevision;
    const more = Math.max(1, this.#count!.keys - entries.length).toLocaleString("en");
    setText(byId("keys-more"), next === "" ? "" : `and ${isExact ? "" : "about "}${more} more`);
    this.#showRows(prefix, entries);
    return isExact && entries.every((entry) => isCurrent(this.#values.get(entry.key), entry)) ? "whole" : "partial";
  }

  #isCountDue(prefix: string, lastRevision: number): boolean {
    if (this.#count?.prefix !== prefix) return true;
    return this.#count.lastRevision !== lastRevision && this.#countedKeys.isAvailable;
  }

  async #readValues(entries: readonly KvEntry[], options: ReadOptions): Promise<void> {
    const { isAvailable } = this.#valueBytes;
    const values = new Map<string, Value>();
    const readValue = async (listed: KvEntry): Promise<void> => {
      const known = this.#values.get(listed.key);
      if (known !== undefined) values.set(listed.key, known);
      const isSmall = known !== undefined && known.bytes <= SMALL_VALUE_BYTES;
      if (isCurrent(known, listed) || !(isSmall || isAvailable)) return;
      const entry = await this.#kv.get(listed.key, options);
      if (entry === null) return;
      this.#valueBytes.spend(entry.value.length);
      values.set(listed.key, valueOf(entry));
    };
    await Promise.all(entries.map(readValue));
    this.#values = values;
  }

  #showRows(prefix: string, entries: readonly KvEntry[]): void {
    const rows = entries.map((entry) => {
      const value = this.#values.get(entry.key);
      return { key: entry.key, text: value?.text ?? "", facts: describe(value, entry), isCut: value?.isCut };
    });
    setChildren(byId("keys"), [prefix, rows], () => {
      const none = prefix === "" ? "There are no keys. Write one, and it appears here." : "No key has this prefix.";
      if (rows.length === 0) return [element("li", { class: "empty" }, none)];
      return rows.map(({ key, text, facts, isCut }) =>
        element(
          "li",
          {},
          element("strong", {}, key),
          element("span", { class: "facts" }, facts),
          element("span", { class: "value" }, isCut === true ? `${text}…` : text),
        ),
      );
    });
  }
}

function isCurrent(value: Value | undefined, { modRevision }: KvEntry): boolean {
  return value !== undefined && value.revision >= modRevision;
}

function valueOf({ value, modRevision }: KvEntry): Value {
  const whole = readableText(value);
  // A code point has at most two code units.
  const text =
    whole === null
      ? null
      : Array.from(whole.slice(0, 2 * VALUE_LENGTH_MAX))
          .slice(0, VALUE_LENGTH_MAX)
          .join("");
  return { text, isCut: text !== whole, bytes: value.length, revision: modRevision };
}

function describe(value: Value | undefined, listed: KvEntry): string {
  if (value === undefined) return `value not read yet · revision ${listed.modRevision}`;
  const { text, isCut, bytes, revision } = value;
  const size =
    text === null ? `${showBytes(bytes)}, not text · ` : isCut || bytes === 0 ? `${showBytes(bytes)} · ` : "";
  return `${size}revision ${revision}${isCurrent(value, listed) ? "" : ", changed since"}`;
}
