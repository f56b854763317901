import { argument, type AsyncClosable, QuorateError, warn } from "@quorate/base";
import type { KvEntry } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { QUORATE_RULE } from "./name-rule.ts";

/** A configuration that follows its key. `await using` closes it at the end of the block. */
export interface LiveConfig<T> extends AsyncClosable {
  /** The last valid configuration. It is in memory, so reading it sends no request. */
  readonly current: T;
  /** Aborts when the configuration no longer follows its key. The reason is a QuorateError. */
  readonly ended: AbortSignal;
  /** Stops following the key. `current` keeps its last value. */
  close(): Promise<void>;
}

/** Options of {@link liveConfig}. */
export interface LiveConfigOptions<T> {
  /** Called after each change, if the new configuration is valid. */
  readonly onChange?: (next: T, previous: T) => void;
  /**
   * Called after a change, if the new configuration is invalid. The previous one then stays in use.
   * By default, the error goes to `process.emitWarning`, or to `console.warn` in a browser.
   */
  readonly onInvalid?: (error: QuorateError) => void;
}

/**
 * Reads a configuration from the JSON document in a key, and keeps it up to date.
 *
 * Write the document with `quorate kv put config/shop '{"color":"blue"}'`.
 *
 * @param check - returns the configuration for a parsed document, or throws if it is invalid. Gets
 *   `undefined` if the key does not exist, so it can return defaults.
 * @throws QuorateError `BAD_OPTION` if the configuration is invalid now.
 * @example
 * ```ts
 * import { connect, liveConfig } from "quorate";
 *
 * const check = (document: unknown) => ({ color: "grey", ...(document as { color?: string }) });
 * const config = await liveConfig(connect(), "config/shop", check);
 * console.log(config.current.color);
 * ```
 */
export async function liveConfig<T>(
  quorate: Quorate,
  key: string,
  check: (document: unknown) => T,
  options: LiveConfigOptions<T> = {},
): Promise<LiveConfig<T>> {
  const callbacks = argument.options({ onChange: argument.callback, onInvalid: argument.callback });
  const rules = { quorate: QUORATE_RULE, key: argument.text(1), check: argument.callback, options: callbacks };
  argument.checkArguments("liveConfig", rules, arguments);
  const { onChange, onInvalid = warn } = options;
  const parseEntry = (entry: KvEntry | null): T => {
    try {
      return check(entry === null ? undefined : JSON.parse(entry.text));
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      const message = `the configuration in the key ${key} is invalid: ${why}`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { key }, cause });
    }
  };
  let current = undefined as T;
  let isLoaded = false;
  const reload = (entry: KvEntry | null): void => {
    // `follow` also reports the initial entry. Ignore it here: `liveConfig` reads it below, where
    // an error reaches the caller.
    if (!isLoaded) return;
    const previous = current;
    try {
      current = parseEntry(entry);
    } catch (error) {
      return onInvalid(error as QuorateError);
    }
    onChange?.(current, previous);
  };
  const followed = await quorate.kv.follow({ key }, { onChange: ([change]) => reload(change!.entry) });
  try {
    current = parseEntry(followed.get(key) ?? null);
    isLoaded = true;
  } catch (error) {
    await followed.close();
    throw error;
  }
  return {
    get current() {
      return current;
    },
    ended: followed.ended,
    async close() {
      argument.checkArguments("liveConfig.close", {}, arguments);
      await followed.close();
    },
    [Symbol.asyncDispose]: () => followed.close(),
  };
}
