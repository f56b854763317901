/** The id of a log, which its first replica draws (log rule 14). Backups have it, and no other log does. */
import { hasCode, QuorateError } from "@quorate/base";
import { countReplacements } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { hashText } from "../hash-text.ts";
import { type Lineage, parseLineage } from "./entries.ts";
import { persistUntil } from "./failures.ts";
import { StoreKeys } from "./store-keys.ts";
import type { StoredLog } from "./stored-log.ts";

const ID_LENGTH = 12;

export function readOrigin(keys: StoreKeys): Promise<string | null> {
  return keys.ofLog.readText("origin");
}

/** Another replica may be first. */
export async function offerOrigin({ log, ofLog }: StoreKeys): Promise<void> {
  const { clock, newId } = log.connection;
  await ofLog.swap("origin", null, hashText(`${newId()} ${clock.wallMs()} ${log.name}`).slice(0, ID_LENGTH));
}

export function otherLogError(log: StoredLog, position: string, advice: string): QuorateError {
  const message = `The position ${position} belongs to another log or cluster than this log ${JSON.stringify(log.name)}. Check the name and the endpoints. ${advice}`;
  return new QuorateError("LOG_CHANGED", "not-applied", message.trimEnd(), { cause: "other-log" });
}

/** Gives the readers of a log the same positions as its default store. */
export class ReaderLineage {
  readonly #log: StoredLog;
  /** `cluster` is from `countReplacements`. */
  #known: { readonly origin: string; readonly cluster: number } | null = null;

  constructor(log: StoredLog) {
    this.#log = log;
  }

  /** @throws QuorateError `LOG_CHANGED` if `given` is a position in another log. */
  async find(given: number | string = 0, options: CallOptions): Promise<Lineage | null> {
    const expected = parseLineage(given)?.origin;
    const origin = await this.#read(options).catch((error: unknown) => {
      // A token may cover only the entries.
      if (expected === undefined && hasCode(error, "DENIED")) return null;
      throw error;
    });
    if (expected !== undefined && expected !== origin) throw otherLogError(this.#log, String(given), "");
    return origin === null ? null : { origin, store: "", decision: 0 };
  }

  /** Waits out outages. Returns null once `signal` has aborted. */
  async findPatiently(
    given?: number | string,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<Lineage | null> {
    try {
      return await persistUntil(this.#log.connection.clock, signal)((options) => this.find(given, options));
    } catch (error) {
      if (signal.aborted) return null;
      throw error;
    }
  }

  async #read(options: CallOptions): Promise<string | null> {
    const cluster = countReplacements(this.#log.connection.router);
    if (this.#known?.cluster === cluster) return this.#known.origin;
    const signal = options.signal ?? new AbortController().signal;
    const origin = await readOrigin(new StoreKeys(this.#log, "", signal, (request) => request(options)));
    if (origin !== null) this.#known = { origin, cluster };
    return origin;
  }
}
