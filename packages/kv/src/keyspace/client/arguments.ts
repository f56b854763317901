import { argument, type ArgumentRule, type Signature } from "@quorate/base";
import { KV_ARGUMENTS, WATCH_OPTIONS } from "../../client/arguments.ts";
import type { Keyspace } from "./keyspace.ts";

/** Returns the rules of a method of `Kv`, which also refuse an option unless it has its default. */
function without(signature: Signature | null, option: string, why: string): Signature {
  const kvRule = signature!["options"]!;
  const options: ArgumentRule = (value) => {
    const expected = kvRule(value);
    if (expected !== "" || !(value as Record<string, unknown> | undefined)?.[option]) return expected;
    return `without ${option}, ${why}`;
  };
  return { ...signature, options };
}

const write = (signature: Signature | null): Signature =>
  without(signature, "ephemeral", "because a session belongs to one group: use ttlMs, or kv");
const read = (signature: Signature | null): Signature =>
  without(signature, "atRevision", "because each group has its own revisions: read a snapshot in transact");

export const KEYSPACE_ARGUMENTS: {
  readonly [K in Exclude<keyof Keyspace, "name" | "tenant" | symbol>]: Signature | null;
} = {
  put: write(KV_ARGUMENTS.put),
  touch: write(KV_ARGUMENTS.touch),
  get: read(KV_ARGUMENTS.get),
  read: read(KV_ARGUMENTS.read),
  delete: KV_ARGUMENTS.delete,
  deleteRange: KV_ARGUMENTS.deleteRange,
  range: read(KV_ARGUMENTS.range),
  scan: read(KV_ARGUMENTS.scan),
  count: read(KV_ARGUMENTS.count),
  compareAndSet: write(KV_ARGUMENTS.compareAndSet),
  increment: KV_ARGUMENTS.increment,
  append: KV_ARGUMENTS.append,
  transaction: KV_ARGUMENTS.transaction,
  watch: without(
    { ...KV_ARGUMENTS.watch, options: argument.options({ ...WATCH_OPTIONS, cursor: argument.text(1) }) },
    "fromRevision",
    "because each group has its own revisions: use cursor",
  ),
  follow: KV_ARGUMENTS.follow,
};
