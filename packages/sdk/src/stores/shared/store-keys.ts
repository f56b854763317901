import type { ArgumentRule } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Keyspace } from "@quorate/kv";
import type { Span } from "@quorate/ranges";
import { type Persist, persistUntil } from "../../logs/failures.ts";
import { storesKeyspaceOf } from "../../logs/origin.ts";
import type { StoredLog } from "../../logs/stored-log.ts";
import { LOG_KEY } from "./key-names.ts";

const DELETED_KEYS_MAX = 16;
const LAST_WORDS_MS = 1_000;

export const STORE_NAME_RULE: ArgumentRule = (value) =>
  typeof value === "string" && /^[\w-]{1,40}$/u.test(value) ? "" : 'a name of 1 to 40 letters, digits, "_" or "-"';

/** The keys that the replicas of one store share (docs/internals/protocol-logs.md). Each request may be repeated. */
export class StoreKeys {
  readonly log: StoredLog;
  /** Empty for the default store. */
  readonly name: string;
  readonly signal: AbortSignal;
  readonly persist: Persist;
  readonly keyspace: Keyspace;
  readonly prefix: string;

  constructor(log: StoredLog, name: string, signal: AbortSignal, persist?: Persist) {
    this.log = log;
    this.name = name;
    this.signal = signal;
    this.persist = persist ?? persistUntil(log.connection.clock, signal);
    this.keyspace = storesKeyspaceOf(log);
    this.prefix = name === "" ? "" : `${LOG_KEY.namedStores}${name}/`;
  }

  /** The keys of the whole log have no prefix, like those of its default store. */
  get ofLog(): StoreKeys {
    return this.of("");
  }

  /** For a replica that ends: its requests ignore the signal, and do not wait out an outage. */
  get forLastWords(): StoreKeys {
    return new StoreKeys(this.log, this.name, this.signal, (request) => request({ timeoutMs: LAST_WORDS_MS }));
  }

  /** As in "a replica of …". */
  get title(): string {
    const log = JSON.stringify(this.log.name);
    return this.name === "" ? log : `the store "${this.name}" of ${log}`;
  }

  /** The name of the log for a command in a message, or a placeholder if a shell would misread it. */
  get logArgument(): string {
    return /^\w[\w.-]*$/u.test(this.log.name) ? this.log.name : "LOG";
  }

  /** Returns a command of `quorate store` for this store, for messages. */
  command(action: string, rest: string = ""): string {
    const words = [`quorate store ${action} ${this.logArgument}`, rest, this.name && `--name=${this.name}`];
    return words.filter(Boolean).join(" ");
  }

  of(name: string): StoreKeys {
    return name === this.name ? this : new StoreKeys(this.log, name, this.signal, this.persist);
  }

  pause(ms: number): Promise<void> {
    return pause(this.log.connection.clock, ms, this.signal);
  }

  async readText(key: string): Promise<string | null> {
    return (await this.persist((options) => this.keyspace.get(this.prefix + key, options)))?.text ?? null;
  }

  async read<T>(key: string): Promise<T | null> {
    return JSON.parse((await this.readText(key)) ?? "null") as T | null;
  }

  /** Returns the values by the rest of their keys. */
  list<T>(start: string): Promise<Map<string, T>> {
    const prefix = this.prefix + start;
    return this.persist(async (options) => {
      const values = new Map<string, T>();
      for await (const { key, text } of this.keyspace.scan({ prefix }, options))
        values.set(key.slice(prefix.length), JSON.parse(text) as T);
      return values;
    });
  }

  async write(key: string, value: object, ttlMs: number = 0): Promise<void> {
    await this.persist((options) => this.keyspace.put(this.prefix + key, JSON.stringify(value), { ...options, ttlMs }));
  }

  /** A compare-and-set that also succeeds if an earlier attempt has. A value of null deletes the key. */
  async swap(key: string, expected: string | null, value: string | null, ttlMs: number = 0): Promise<boolean> {
    const { swapped, found } = await this.persist((options) =>
      this.keyspace.compareAndSet(this.prefix + key, expected, value, ttlMs === 0 ? options : { ...options, ttlMs }),
    );
    return swapped || (found?.text ?? null) === value;
  }

  async remove(key: string): Promise<void> {
    await this.persist((options) => this.keyspace.delete(this.prefix + key, options));
  }

  /** Deletes in steps (log rule 13). `isJustified` is asked before each. */
  async removeSpan({ from, end }: Span, isJustified: () => Promise<boolean>): Promise<void> {
    const span = { from: this.prefix + from, end: this.prefix + end };
    const deletion = { span, stepKeysMax: DELETED_KEYS_MAX, isJustified };
    await this.persist((options) => this.log.connection.sender.deleteUnwatched(this.keyspace, deletion, options));
  }
}
