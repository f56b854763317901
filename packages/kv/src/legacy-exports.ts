/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  textOfValue,
} from "./client/entry.ts";
export {
  /** @deprecated Internal. */
  KV_VERSION,
} from "./store-machine.ts";
export {
  /** @deprecated Internal. */
  type refused,
  /** @deprecated Internal. */
  type FLAG_PREVIOUS,
  /** @deprecated Internal. */
  type FLAG_EPHEMERAL,
  /** @deprecated Internal. */
  type FLAG_KEEP_VALUE,
  /** @deprecated Internal. */
  type FLAG_KEEP_LIFETIME,
  /** @deprecated Internal. */
  type FLAG_DESCENDING,
  /** @deprecated Internal. */
  type FLAG_KEYS_ONLY,
  /** @deprecated Internal. */
  type FLAG_COUNT_ONLY,
  /** @deprecated Internal. */
  type FLAG_NO_PUTS,
  /** @deprecated Internal. */
  type FLAG_NO_DELETES,
  /** @deprecated Internal. */
  type PUT_DONE,
} from "./machine/command.ts";

// Names of the first release.
export {
  /** @deprecated Use `WriteResult`. */
  type WriteResult as Written,
} from "./client/kv.ts";
