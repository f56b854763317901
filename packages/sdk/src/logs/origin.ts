/**
 * The id of a log, which its first replica draws (log rule 14). Backups have it, and no other log does.
 *
 * Invariant: drawing it changes no position that a reader gets. Stores get the id for all entries.
 * 1. One transaction stores the id with the index of the last entry. Only the positions of later entries have the id.
 * 2. A reader that knows no id looks for it after it has got its entries. If there is none, they precede any future id.
 */
import { lacksRight, QuorateError } from "@quorate/base";
import { countReplacements, type Keyspace, tenantsClient } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { hashText } from "../hash-text.ts";
import { type Lineage, parseLineage } from "./entries.ts";
import { type Persist, persistUntil } from "./failures.ts";
import type { StoredLog } from "./stored-log.ts";
import { TransactionAppends } from "./transaction-appends.ts";

export interface Origin {
  readonly id: string;
  /** The index of the last entry whose position lacks the id. It is 0 for an id that 0.6.0 has stored. */
  readonly after: number;
}

interface OriginKeys {
  readonly log: StoredLog;
  /** From `storesKeyspaceOf`. */
  readonly keyspace: Keyspace;
  readonly persist: Persist;
}

const ID_LENGTH = 12;
export const ORIGIN_KEY = "origin";
/** It sorts after `ORIGIN_KEY`, so a scan that finds the id finds it too, even in another group. */
const AFTER_KEY = "origin-after";

/** The tenant that has the origin of a log, and the keys of its stores. */
export function storesKeyspaceOf(log: StoredLog): Keyspace {
  return tenantsClient(log.connection.router, log.keys.name).at("snapshots");
}

export function readOrigin({ keyspace, persist }: OriginKeys): Promise<Origin | null> {
  return persist(async (options) => {
    const texts = new Map<string, string>();
    for await (const { key, text } of keyspace.scan({ prefix: ORIGIN_KEY }, options)) texts.set(key, text);
    const id = texts.get(ORIGIN_KEY);
    return id === undefined ? null : { id, after: Number(texts.get(AFTER_KEY) ?? 0) };
  });
}

/** Another replica may be first. */
export async function offerOrigin({ log, keyspace, persist }: OriginKeys): Promise<void> {
  const { clock, newId, transact } = log.connection;
  const id = hashText(`${newId()} ${clock.wallMs()} ${log.name}`).slice(0, ID_LENGTH);
  await persist((options) =>
    transact(async (tx) => {
      const keys = tx.in(keyspace);
      if ((await keys.get(ORIGIN_KEY)) !== null) return;
      const end = await new TransactionAppends().readEnd(tx.in(log.keys));
      keys.put(ORIGIN_KEY, id);
      keys.put(AFTER_KEY, String(end.index));
    }, options),
  );
}

/** Returns the lineage that readers get for the entry `index`. */
export function lineageAt(origin: Origin | null, index: number): Lineage | null {
  return origin === null || index <= origin.after ? null : { origin: origin.id, store: "", decision: 0 };
}

export function otherLogError(log: StoredLog, position: string, advice: string): QuorateError {
  const message = `The position ${position} belongs to another log or cluster than this log ${JSON.stringify(log.name)}. Check the name and the endpoints. ${advice}`;
  return new QuorateError("LOG_CHANGED", message.trimEnd(), { outcome: "not-applied", detail: { cause: "other-log" } });
}

/** Finds the origin for the readers of a log, and caches it. */
export class ReaderOrigin {
  /** Whether the token covered only the entries at the last read. */
  isDenied = false;
  readonly #log: StoredLog;
  /** `cluster` is from `countReplacements`. */
  #known: { readonly origin: Origin; readonly cluster: number } | null = null;

  constructor(log: StoredLog) {
    this.#log = log;
  }

  /** @throws QuorateError `LOG_CHANGED` if `given` is a position in another log. */
  async check(given: number | string = 0, options: CallOptions): Promise<void> {
    const expected = parseLineage(given)?.origin;
    if (expected !== undefined && expected !== (await this.#read(options))?.id)
      throw otherLogError(this.#log, String(given), "");
  }

  /** The answer holds for the entries that were read before this call. */
  async find(options: CallOptions): Promise<Origin | null> {
    try {
      const origin = await this.#read(options);
      this.isDenied = false;
      return origin;
    } catch (error) {
      if (!lacksRight(error)) throw error;
      this.isDenied = true;
      return null;
    }
  }

  /** Does `check` and `find`, and waits out outages. Returns null once `signal` has aborted. */
  async findPatiently(
    given?: number | string,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<Origin | null> {
    const persist = persistUntil(this.#log.connection.clock, signal);
    try {
      return await persist(async (options) => {
        await this.check(given, options);
        return this.find(options);
      });
    } catch (error) {
      if (signal.aborted) return null;
      throw error;
    }
  }

  async #read(options: CallOptions): Promise<Origin | null> {
    const cluster = countReplacements(this.#log.connection.router);
    if (this.#known?.cluster === cluster) return this.#known.origin;
    const log = this.#log;
    const origin = await readOrigin({ log, keyspace: storesKeyspaceOf(log), persist: (request) => request(options) });
    if (origin !== null) this.#known = { origin, cluster };
    return origin;
  }
}
