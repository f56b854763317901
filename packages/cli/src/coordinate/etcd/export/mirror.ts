/**
 * Makes the keys of an etcd equal to those of the key-value store.
 *
 * 1. A pass reads both sides, and writes to etcd what differs.
 * 2. With `followsUntil`, a watch from the revision before that pass brings the later changes. It may repeat some
 *    that the pass has seen, and ends with the same keys. If the history lacks changes, step 1 begins again.
 * 3. Further passes follow until one finds no difference. That is the comparison.
 *
 * Unlike `etcdctl make-mirror`, it splits a revision that is too large for one transaction of etcd.
 */
import { createHash } from "node:crypto";
import { QuorateError } from "@quorate/base";
import { keyToText, textToKey } from "@quorate/etcd";
import type { EtcdClient } from "@quorate/etcd/node";
import type { Kv } from "@quorate/kv";
import { nameKeys } from "../import/inventory.ts";
import type { Source } from "../import/source.ts";
import { writeToEtcd } from "./destination.ts";

/** Leases may still end after the writers have stopped, so one difference does not fail the comparison. */
const LAST_PASSES = 3;
/** A pass holds at most so many bytes of values before it writes them. */
const PENDING_BYTES_MAX = 8 << 20;

export interface MirrorOptions {
  readonly prefix: string;
  readonly overwrites: boolean;
  readonly followsUntil: AbortSignal | undefined;
  readonly limit: { readonly timeoutMs: number };
  readonly say: (text: string) => void;
}

export interface MirrorSides {
  readonly kv: Kv;
  readonly etcd: EtcdClient;
  /** Reads the keys of `etcd` that have the prefix. */
  readonly reader: Source;
}

interface Pass {
  readonly keys: number;
  /** The keys that it has put or deleted. */
  readonly written: readonly string[];
}

/**
 * @returns the number of keys, and those that still differed in the last pass.
 * @throws QuorateError `BAD_OPTION` if etcd has keys that it may not overwrite.
 */
export async function mirrorToEtcd(sides: MirrorSides, options: MirrorOptions): Promise<Pass> {
  const { overwrites, followsUntil } = options;
  if (!overwrites) await requireEmpty(sides.reader);
  do {
    const { revision } = await sides.kv.range({ prefix: options.prefix }, { ...options.limit, limit: 1 });
    const { keys } = await makeEqual(sides, options);
    if (followsUntil === undefined || followsUntil.aborted) break;
    options.say(`${keys} keys are copied, and changes follow. Stop the clients that write, and then press Ctrl-C here`);
    await follow(sides, revision, followsUntil, options).catch((error: unknown) => {
      const isSwitch = followsUntil.aborted && error instanceof QuorateError && error.code === "ABORTED";
      if (!isSwitch) throw error;
    });
  } while (!followsUntil.aborted);
  for (let count = 1; ; count++) {
    const pass = await makeEqual(sides, options);
    if (pass.written.length === 0 || count === LAST_PASSES) return pass;
  }
}

async function requireEmpty(reader: Source): Promise<void> {
  for await (const page of reader.scan(0)) {
    if (page.length === 0) return;
    const names = nameKeys(page.slice(0, 3).map(({ name }) => name));
    const message = `etcd has keys already, such as ${names}. To replace them, and delete those that Quorate lacks, add --overwrite`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
}

async function makeEqual({ kv, etcd, reader }: MirrorSides, { prefix, limit }: MirrorOptions): Promise<Pass> {
  const unmatched = new Map<string, string>();
  for await (const page of reader.scan(await reader.readRevision()))
    for (const { name, value } of page) unmatched.set(name, hashOf(value));
  const written: string[] = [];
  const pending = new Map<string, Uint8Array | null>();
  let [keys, pendingBytes] = [0, 0];
  // The watch or the next pass corrects what changes during this one.
  for await (const { key, value } of kv.scan({ prefix }, { ...limit, allowMixedRevisions: true })) {
    const name = nameInEtcd(key);
    const isEqual = unmatched.get(name) === hashOf(value);
    unmatched.delete(name);
    keys += 1;
    if (isEqual) continue;
    written.push(name);
    pending.set(name, value);
    pendingBytes += name.length + value.length;
    if (pendingBytes < PENDING_BYTES_MAX) continue;
    await writeToEtcd(etcd, pending);
    pending.clear();
    pendingBytes = 0;
  }
  for (const name of unmatched.keys()) pending.set(name, null);
  await writeToEtcd(etcd, pending);
  return { keys, written: [...written, ...unmatched.keys()] };
}

/** Returns if the history lacks changes, and throws `ABORTED` when `signal` aborts. */
async function follow(
  { kv, etcd }: MirrorSides,
  revision: number,
  signal: AbortSignal,
  { prefix, say }: MirrorOptions,
): Promise<void> {
  for await (const event of kv.watch({ prefix }, { fromRevision: revision + 1, signal })) {
    if (event.kind === "compacted") return say("the export has fallen behind the history, and compares all keys again");
    if (event.kind !== "changes") continue;
    const writes = event.changes.map(
      (change) => [nameInEtcd(change.key), change.kind === "put" ? change.entry.value : null] as const,
    );
    await writeToEtcd(etcd, new Map(writes));
  }
}

/** Differs from `key` only if a client of Quorate has put the character U+FFFF into it. */
function nameInEtcd(key: string): string {
  return keyToText(textToKey(key));
}

function hashOf(value: Uint8Array): string {
  return createHash("sha256").update(value).digest("base64");
}
