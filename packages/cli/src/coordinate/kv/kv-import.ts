import { statSync } from "node:fs";

import { argument, QuorateError } from "@quorate/base";
import { inputError, inputName, readLines } from "@quorate/io";
import { converted, fields, flag, nullish, readJson, type Refuse, text, unknown } from "@quorate/io/json";
import { KV_LIMITS, operation, TENANT_LENGTH_MAX } from "@quorate/kv";
import { PARTS_MAX } from "@quorate/keyed";
import type { Quorate } from "@quorate/sdk";

import { createKeys } from "./create-keys.ts";
import { key, TTL_FIELDS, ttlMsOf, VALUE_FIELDS, valueOf } from "./kv-fields.ts";
import { isKeyspace, type Store, type StoreOptions, withStore } from "./kv-store.ts";
import { timeoutOf } from "../../shared/options.ts";
import { KeyProgress } from "../../shared/progress.ts";
import { repeatLateWrite } from "../../shared/repeat-late-write.ts";

/** The longest value takes 6 MiB if JSON escapes each of its bytes. */
const LINE_BYTES_MAX = 8 * 2 ** 20;

/** A batch is one write. It is full at `keysMax` keys or `bytesMax` bytes. */
interface BatchLimits {
  readonly keysMax: number;
  readonly bytesMax: number;
  readonly concurrentMax: number;
}

/** In the main store, each key gets a revision of its own. */
const SINGLE_PUTS: BatchLimits = { keysMax: 1, bytesMax: Infinity, concurrentMax: 64 };
/** Each key may need a condition besides its put. */
const TRANSACTIONS: BatchLimits = { keysMax: PARTS_MAX / 2, bytesMax: 256 << 10, concurrentMax: 8 };

interface ImportedKey {
  /** Empty for the store that the flags select. */
  readonly tenant: string;
  readonly key: string;
  readonly value: Uint8Array;
  readonly ttlMs: number;
  readonly line: number;
  readonly endOffset: number;
}

export interface ImportResult {
  /** The lines whose value the store has now. */
  readonly keys: number;
  /** The lines that were not imported, because their key exists with another value or lifetime. */
  readonly kept: number;
  /** The key of one such line. */
  readonly keptKey: string;
  /** Ephemeral keys: without their session, they would stay for ever. */
  readonly skipped: number;
}

const tenantRule = argument.pathPart(TENANT_LENGTH_MAX);

const lineFields = fields({
  tenant: nullish(
    converted(text, (name, refuse) => (tenantRule(name) === "" ? name : refuse(`must be ${tenantRule(name)}`))),
  ),
  key,
  ...VALUE_FIELDS,
  ...TTL_FIELDS,
  ephemeral: nullish(flag),
  // `kv get`, `range` and `watch` print these with --json. The cluster assigns new revisions.
  type: nullish(converted(text, (type, refuse) => type === "put" || refuse(`must be "put"`))),
  revision: nullish(unknown()),
  modRevision: nullish(unknown()),
  cursor: nullish(unknown()),
});

const lineSchema = converted(lineFields, (given, refuse: Refuse) => ({
  tenant: given.tenant ?? "",
  key: given.key,
  value: valueOf(given, refuse),
  ttlMs: ttlMsOf(given, refuse),
  isEphemeral: given.ephemeral === true,
}));

/**
 * Writes each key of a file, or of standard input for `-`. Keys that exist are replaced only with `overwrite`.
 *
 * @throws QuorateError that says which lines were imported.
 */
export async function importKeys(
  file: string,
  options: StoreOptions & { readonly overwrite: boolean },
): Promise<ImportResult> {
  const stats = file === "-" ? undefined : statSync(file, { throwIfNoEntry: false });
  const writer = new KeyWriter(inputName(file), timeoutOf(options).timeoutMs, options.overwrite);
  const progress = new KeyProgress("imported");
  let skipped = 0;
  const entries = readKeys(file, options, () => (skipped += 1));
  try {
    // A pipe can be read only once.
    if (stats?.isFile() === true) for await (const _ of readKeys(file, options, () => undefined));
    // Connect only when there is a key, so that a slow pipe does not count as a cluster that is silent.
    const first = await entries.next();
    if (first.done === true) return { keys: 0, skipped, kept: 0, keptKey: "" };
    await withStore(options, async (kv, quorate) => {
      writer.quorate = quorate;
      const storeOf = (tenant: string): Store => (tenant === "" ? kv : quorate.tenants(options.keyspace!).at(tenant));
      try {
        for (let next = first as IteratorResult<ImportedKey, void>; next.done !== true;) {
          if (!(await writer.put(storeOf(next.value.tenant), next.value))) break;
          progress.show(stats?.isFile() === true ? next.value.endOffset / stats.size : 0, writer.keys);
          next = await writer.unlessFailed(entries.next());
        }
      } finally {
        await writer.settled();
      }
    });
  } catch (error) {
    throw error instanceof QuorateError ? writer.explain(error) : error;
  } finally {
    progress.end();
    if (file === "-") process.stdin.destroy();
  }
  if (writer.hasFailed) throw writer.explain(null);
  return { keys: writer.keys - writer.kept, skipped, kept: writer.kept, keptKey: writer.keptKey };
}

async function* readKeys(
  file: string,
  options: StoreOptions,
  onSkipped: () => void,
): AsyncGenerator<ImportedKey, void, undefined> {
  const name = inputName(file);
  const placed = (entry: ImportedKey): ImportedKey => {
    if (entry.tenant === "") return entry;
    // In one store, the keys of different tenants would overwrite each other.
    if (options.keyspace !== undefined && (options.tenant ?? entry.tenant) === entry.tenant)
      return options.tenant === undefined ? entry : { ...entry, tenant: "" };
    throw inputError(
      name,
      entry.line,
      "a line that names its tenant needs --keyspace, and no other --tenant",
      '"tenant"',
    );
  };
  for await (const { text: content, number: line, endOffset } of readLines(file, LINE_BYTES_MAX)) {
    const exported = parseExportedText(content);
    if (exported !== null) {
      yield placed({ ...exported, value: Buffer.from(exported.value), ttlMs: 0, line, endOffset });
      continue;
    }
    if (/^\s*(?:\/\/[^\r]*)?$/.test(content)) continue;
    if (/^\s*(?:\[|\{\s*$)/.test(content)) {
      throw inputError(name, line, "each line must be one whole JSON object, as jq -c writes it");
    }
    // A lone carriage return ends no line, but may separate objects.
    for (const object of content.includes("\r") ? content.split(/(?<=\})\s*\r\s*(?=\{)/) : [content]) {
      const { isEphemeral, ...entry } = readJson({ file: name, text: object, line }, lineSchema);
      if (isEphemeral) onSkipped();
      else yield placed({ ...entry, line, endOffset });
    }
  }
}

/**
 * Returns the fields of a valid line that is exactly as `kv export` writes a text without expiry; otherwise
 * null. That is several times faster than `readJson`, which finds and explains the faults of all other lines.
 */
function parseExportedText(content: string): Readonly<Record<"tenant" | "key" | "value", string>> | null {
  if (!content.startsWith('{"key":"') && !content.startsWith('{"tenant":"')) return null;
  let given: { readonly tenant?: string; readonly key?: unknown; readonly value?: unknown };
  try {
    given = JSON.parse(content) as typeof given;
  } catch {
    return null;
  }
  const { tenant, key: name, value } = given;
  if (tenant !== undefined && tenantRule(tenant) !== "") return null;
  if (typeof name !== "string" || typeof value !== "string" || name === "") return null;
  const fits = Buffer.byteLength(name) <= KV_LIMITS.keyBytesMax && Buffer.byteLength(value) <= KV_LIMITS.valueBytesMax;
  // JSON writes half of a surrogate pair as an escape.
  return fits && !content.includes("\\ud") && JSON.stringify({ tenant, key: name, value }) === content
    ? { tenant: tenant ?? "", key: name, value }
    : null;
}

function idOf(entry: ImportedKey): string {
  return `${entry.tenant}/${entry.key}`;
}

/** Writes batches of keys concurrently, and knows which of them were written. */
class KeyWriter {
  /** The lines that are done, including those that `kept` counts. */
  keys = 0;
  kept = 0;
  keptKey = "";
  /** Must be set before the first key. */
  quorate: Quorate | null = null;
  readonly #file: string;
  readonly #timeoutMs: number;
  readonly #overwrites: boolean;
  readonly #pending = new Set<Promise<void>>();
  readonly #pendingByKey = new Map<string, Promise<void>>();
  readonly #failures: { line: number; keysBefore: number; keys: number; error: QuorateError }[] = [];
  /** The keys that were not sent yet. */
  #batch: ImportedKey[] = [];
  readonly #batchKeys = new Set<string>();
  #batchBytes = 0;
  #batchStore: Store | null = null;
  #sent = 0;
  #onFailed = (): void => undefined;

  constructor(file: string, timeoutMs: number, overwrites: boolean) {
    this.#file = file;
    this.#overwrites = overwrites;
    this.#timeoutMs = timeoutMs;
  }

  get hasFailed(): boolean {
    return this.#failures.length > 0;
  }

  /** Resolves when there is room for the next key. Sends nothing, and returns false, after a write has failed. */
  async put(store: Store, entry: ImportedKey): Promise<boolean> {
    const { keysMax, bytesMax, concurrentMax } = isKeyspace(store) ? TRANSACTIONS : SINGLE_PUTS;
    // A batch has the keys of one tenant, and each of them once.
    if (this.#batch.length > 0 && (this.#batch[0]!.tenant !== entry.tenant || this.#batchKeys.has(entry.key))) {
      if (this.#pending.size >= concurrentMax) await this.#pending.values().next().value;
      this.#send();
    }
    // The lines of a key must keep their order, and concurrent writes have no order.
    while (this.#pendingByKey.has(idOf(entry))) await this.#pendingByKey.get(idOf(entry));
    this.#batchStore = store;
    this.#batch.push(entry);
    this.#batchKeys.add(entry.key);
    this.#batchBytes += entry.key.length + entry.value.length;
    const isFull = this.#batch.length >= keysMax || this.#batchBytes >= bytesMax;
    if (isFull && this.#pending.size >= concurrentMax) await this.#pending.values().next().value;
    if (isFull || this.#pending.size === 0) this.#send();
    return !this.hasFailed;
  }

  #send(): void {
    const batch = this.#batch;
    if (batch.length === 0 || this.hasFailed) return;
    [this.#batch, this.#batchBytes] = [[], 0];
    this.#batchKeys.clear();
    const keysBefore = this.#sent;
    this.#sent += batch.length;
    const store = this.#batchStore!;
    let kept: readonly string[] = [];
    const write = async (): Promise<void> => {
      if (this.#overwrites) await this.#overwrite(store, batch);
      else kept = await createKeys(store, batch, this.#timeoutMs);
    };
    const written: Promise<void> = (
      isKeyspace(store) ? repeatLateWrite(this.quorate!, this.#timeoutMs, write) : write()
    )
      .then(
        () => {
          this.keys += batch.length;
          this.kept += kept.length;
          this.keptKey ||= kept[0] ?? "";
        },
        (error: QuorateError) => {
          this.#failures.push({ line: batch[0]!.line, keysBefore, keys: batch.length, error });
          this.#onFailed();
        },
      )
      .then(() => {
        this.#pending.delete(written);
        for (const entry of batch) this.#pendingByKey.delete(idOf(entry));
        // A batch that is not full waits only for other writes, because the next line of a pipe may never come.
        if (this.#pending.size === 0) this.#send();
      });
    this.#pending.add(written);
    for (const entry of batch) this.#pendingByKey.set(idOf(entry), written);
  }

  #overwrite(store: Store, batch: readonly ImportedKey[]): Promise<unknown> {
    const timeoutMs = this.#timeoutMs;
    const [first] = batch;
    if (batch.length === 1) return store.put(first!.key, first!.value, { ttlMs: first!.ttlMs, timeoutMs });
    const puts = batch.map(({ key: name, value, ttlMs }) => operation.put(name, value, { ttlMs }));
    return store
      .transaction()
      .do(...puts)
      .commit({ timeoutMs });
  }

  /** Ends the input as soon as a put fails, because the next line of a pipe may never come. */
  unlessFailed<T>(next: Promise<IteratorResult<T, void>>): Promise<IteratorResult<T, void>> {
    return new Promise((resolve, reject) => {
      this.#onFailed = () => resolve({ done: true, value: undefined });
      if (this.hasFailed) this.#onFailed();
      next.then(resolve, reject);
    });
  }

  async settled(): Promise<void> {
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }

  /** Adds what was imported to the first failed put, or else to `stop`, which ended the input. */
  explain(stop: QuorateError | null): QuorateError {
    const [failure] = stop?.code === "NO_REPLICA" ? [] : this.#failures.toSorted((a, b) => a.keysBefore - b.keysBefore);
    const error = failure?.error ?? stop!;
    const unknownKeys = this.#failures.reduce(
      (sum, each) => sum + (each.error.outcome === "unknown" ? each.keys : 0),
      0,
    );
    const keysBefore = failure?.keysBefore ?? this.keys;
    const sentences = [
      (failure === undefined ? error.message : `${this.#file}, line ${failure.line}: ${error.message}`).replace(
        /\.$/,
        "",
      ),
      ...(this.keys + unknownKeys === 0 ? ["Nothing was imported"] : []),
      ...(keysBefore > 0 ? [`The lines before it were imported (${keysBefore} keys)`] : []),
      ...(this.keys > keysBefore ? [`${this.keys - keysBefore} keys of later lines were imported`] : []),
      ...(this.kept > 0 ? [`Of these, ${this.kept} keys exist with another value or lifetime and were kept`] : []),
      ...(unknownKeys > 0 ? [`${unknownKeys} keys may have been imported. It is safe to import the file again`] : []),
    ];
    const outcome = unknownKeys > 0 ? "unknown" : this.keys > this.kept ? "applied" : "not-applied";
    return new QuorateError(error.code, sentences.join(". "), {
      outcome,
      detail: { ...error.detail, keys: this.keys - this.kept },
      cause: error,
    });
  }
}
