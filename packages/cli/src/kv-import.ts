import { statSync } from "node:fs";

import { inputError, inputName, readLines } from "@quorate/io";
import { converted, fields, flag, nullish, readJson, type Refuse, text, unknown } from "@quorate/io/json";
import type { Kv } from "@quorate/kv";
import { QuorateError } from "@quorate/machine";

import { key, TTL_FIELDS, ttlMsOf, VALUE_FIELDS, valueOf } from "./kv-fields.ts";
import { type CommonOptions, timeoutOf, withCluster } from "./options.ts";
import { KeyProgress } from "./progress.ts";

/** The longest value takes 6 MiB if JSON escapes each of its bytes. */
const LINE_BYTES_MAX = 8 * 2 ** 20;
/** Highest number of concurrent puts. */
const PUTS_MAX = 64;

interface ImportedKey {
  readonly key: string;
  readonly value: Uint8Array;
  readonly ttlMs: number;
  readonly line: number;
  readonly endOffset: number;
}

export interface ImportResult {
  readonly keys: number;
  /** Ephemeral keys: without their session, they would stay for ever. */
  readonly skipped: number;
}

const lineFields = fields({
  key,
  ...VALUE_FIELDS,
  ...TTL_FIELDS,
  ephemeral: nullish(flag),
  // `kv get`, `range` and `watch` print these with --json. The cluster assigns new revisions.
  type: nullish(converted(text, (type, refuse) => type === "put" || refuse(`must be "put"`))),
  revision: nullish(unknown()),
  modRevision: nullish(unknown()),
});

const lineSchema = converted(lineFields, (given, refuse: Refuse) => ({
  key: given.key,
  value: valueOf(given, refuse),
  ttlMs: ttlMsOf(given, refuse),
  isEphemeral: given.ephemeral === true,
}));

/**
 * Writes each key of a file, or of standard input for `-`. Other keys stay as they are.
 *
 * @throws QuorateError that says which lines were imported.
 */
export async function importKeys(file: string, options: CommonOptions): Promise<ImportResult> {
  const stats = file === "-" ? undefined : statSync(file, { throwIfNoEntry: false });
  const writer = new KeyWriter(inputName(file), timeoutOf(options).timeoutMs);
  const progress = new KeyProgress("imported");
  let skipped = 0;
  const entries = readKeys(file, () => (skipped += 1));
  try {
    // A pipe can be read only once.
    if (stats?.isFile() === true) for await (const _ of readKeys(file, () => undefined));
    // Connect only when there is a key, so that a slow pipe does not count as a cluster that is silent.
    const first = await entries.next();
    if (first.done === true) return { keys: 0, skipped };
    await withCluster(options, async ({ kv }) => {
      try {
        for (let next = first as IteratorResult<ImportedKey, void>; next.done !== true;) {
          if (!(await writer.put(kv, next.value))) break;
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
  return { keys: writer.keys, skipped };
}

async function* readKeys(file: string, onSkipped: () => void): AsyncGenerator<ImportedKey, void, undefined> {
  const name = inputName(file);
  for await (const { text: content, number: line, endOffset } of readLines(file, LINE_BYTES_MAX)) {
    if (/^\s*(?:\/\/[^\r]*)?$/.test(content)) continue;
    if (/^\s*(?:\[|\{\s*$)/.test(content)) {
      throw inputError(name, line, "each line must be one whole JSON object, as jq -c writes it");
    }
    // A lone carriage return ends no line, but may separate objects.
    for (const object of content.includes("\r") ? content.split(/(?<=\})\s*\r\s*(?=\{)/) : [content]) {
      const { isEphemeral, ...entry } = readJson({ file: name, text: object, line }, lineSchema);
      if (isEphemeral) onSkipped();
      else yield { ...entry, line, endOffset };
    }
  }
}

/** Puts keys concurrently, and knows which of them were written. */
class KeyWriter {
  keys = 0;
  readonly #file: string;
  readonly #timeoutMs: number;
  readonly #pending = new Map<string, Promise<void>>();
  readonly #failures: { readonly line: number; readonly keysBefore: number; readonly error: QuorateError }[] = [];
  #sent = 0;
  #onFailed = (): void => undefined;

  constructor(file: string, timeoutMs: number) {
    this.#file = file;
    this.#timeoutMs = timeoutMs;
  }

  get hasFailed(): boolean {
    return this.#failures.length > 0;
  }

  /** Resolves when the put was sent. Sends nothing, and returns false, after a put has failed. */
  async put(kv: Kv, { key: name, value, ttlMs, line }: ImportedKey): Promise<boolean> {
    // The last line of a key must win, and concurrent puts have no order.
    await this.#pending.get(name);
    if (this.#pending.size >= PUTS_MAX) await this.#pending.values().next().value;
    if (this.hasFailed) return false;
    const keysBefore = this.#sent++;
    const put = kv.put(name, value, { ttlMs, timeoutMs: this.#timeoutMs }).then(
      () => void (this.keys += 1),
      (error: QuorateError) => {
        this.#failures.push({ line, keysBefore, error });
        this.#onFailed();
      },
    );
    this.#pending.set(
      name,
      put.then(() => void this.#pending.delete(name)),
    );
    return true;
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
    await Promise.all(this.#pending.values());
  }

  /** Adds what was imported to the first failed put, or else to `stop`, which ended the input. */
  explain(stop: QuorateError | null): QuorateError {
    const [failure] = stop?.code === "NO_REPLICA" ? [] : this.#failures.toSorted((a, b) => a.keysBefore - b.keysBefore);
    const error = failure?.error ?? stop!;
    const unknownKeys = this.#failures.filter((each) => each.error.outcome === "unknown").length;
    const keysBefore = failure?.keysBefore ?? this.keys;
    const sentences = [
      (failure === undefined ? error.message : `${this.#file}, line ${failure.line}: ${error.message}`).replace(
        /\.$/,
        "",
      ),
      ...(this.keys + unknownKeys === 0 ? ["Nothing was imported"] : []),
      ...(keysBefore > 0 ? [`The lines before it were imported (${keysBefore} keys)`] : []),
      ...(this.keys > keysBefore ? [`${this.keys - keysBefore} keys of later lines were imported`] : []),
      ...(unknownKeys > 0 ? [`${unknownKeys} keys may have been imported. It is safe to import the file again`] : []),
    ];
    const outcome = unknownKeys > 0 ? "unknown" : this.keys > 0 ? "applied" : "not-applied";
    return new QuorateError(
      error.code,
      outcome,
      sentences.join(". "),
      { ...error.detail, keys: this.keys },
      null,
      error,
    );
  }
}
