/** A real log beside its plain model. The rival changes both, and learns positions from the raw keys. */
import assert from "node:assert/strict";
import { decodeCbor } from "@quorate/base";
import { decodeEntry, ENTRIES_END, entryKey, type Keyspace } from "@quorate/kv";
import type { ReplicatedLog } from "@quorate/sdk";
import { keyTarget } from "../../../sim/src/campaign/scenarios/workloads/workload.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import { PlainLog } from "./plain-log.ts";

const NAME = "known";
/** A move may begin at any of these entries. */
export const KNOWN_TARGETS = Array.from({ length: 80 }, (_, index) => keyTarget(entryKey(index), `log.${NAME}`));

/** Deletes the entries after `kept`, as a restore or a failover does. The next entries get higher revisions. */
export function loseEntries(client: VirtualClient, name: string, kept: number): Promise<unknown> {
  const lost = { from: entryKey(kept + 1), end: ENTRIES_END };
  return client.transact(async (tx) => tx.in(client.keyspace(`log.${name}`)).deleteRange(lost));
}

/** How a transaction appends: by reading the end, at the commit, in both ways, or at the commit beside other logs. */
export const TRANSACTION_FORMS = ["read", "commit", "mixed", "several"] as const;
type Form = "batch" | (typeof TRANSACTION_FORMS)[number];

export class KnownLog {
  readonly plain: PlainLog = new PlainLog();
  /** The values that may still reach the log. */
  readonly pending: Set<string> = new Set();
  readonly #run: Run;
  readonly #keys: Keyspace;
  #count = 0;

  constructor(run: Run) {
    this.#run = run;
    this.#keys = run.rival.client.keyspace(`log.${NAME}`);
  }

  open(client: VirtualClient): ReplicatedLog<string> {
    return this.#run.cover("ReplicatedLog", client.log<string>(NAME));
  }

  newValue(length = 0): string {
    const value = `${++this.#count} `.padEnd(length, "x");
    this.pending.add(value);
    return value;
  }

  /** Appends `count` entries as one batch, or in one transaction. */
  async grow(client: VirtualClient, count: number, form: Form): Promise<void> {
    const values = Array.from({ length: count }, () => this.newValue());
    const appendAll = (tx) => {
      if (form === "several") for (const name of ["a", "b"]) tx.in(client.log(`beside-${name}`)).appendAtCommit(null);
      const asksForIndex = (offset) => form === "read" || (form === "mixed" && offset % 2 === 1);
      return Promise.all(
        values.map((value, offset) =>
          tx.in(client.log(NAME))[asksForIndex(offset) ? "append" : "appendAtCommit"](value),
        ),
      );
    };
    const returned = await (form === "batch"
      ? Promise.all(values.map((value) => this.open(client).append(value)))
      : client.transact(appendAll));
    await this.learn();
    const first = this.plain.entries.findIndex(({ value }) => value === values[0]);
    const indexes = returned.map((index, offset) => index ?? first + offset);
    assert.deepEqual(
      indexes.map((index) => this.plain.entries[index]?.value),
      values,
    );
    if (indexes.some((index) => this.plain.entries[index]!.isAtSeam)) this.#run.hit("transaction leaves a seam");
  }

  async trim(back: number): Promise<void> {
    const index = Math.max(0, this.plain.last - back);
    this.plain.trim(index);
    await this.open(this.#run.rival.client).trim(index);
  }

  /** No append and no trim may be under way. The oldest entry stays. */
  async lose(count: number): Promise<void> {
    const kept = Math.max(this.plain.first, this.plain.last - count);
    if (kept >= this.plain.last) return;
    this.plain.loseAfter(kept);
    await loseEntries(this.#run.rival.client, NAME, kept);
  }

  split(offset: number, isWide: boolean): Promise<void> {
    return this.#run.move(0, Math.max(0, this.plain.last + offset), 0, isWide);
  }

  /** Adds the new entries to the model. A scan of two groups may have a gap while others append. */
  async learn(): Promise<void> {
    const { plain } = this;
    for await (const stored of this.#keys.scan({ from: entryKey(plain.last + 1), end: ENTRIES_END })) {
      if (stored.key !== entryKey(plain.last + 1)) continue;
      const { link, value: bytes } = decodeEntry(stored.value);
      const value = decodeCbor(bytes) as string;
      assert.ok(this.pending.delete(value), `${value.slice(0, 8)} is in the log twice, or after its append has failed`);
      plain.add(value, stored.modRevision, link);
    }
  }

  /** Nothing may be under way. */
  async verifyKeys(): Promise<void> {
    const real = [];
    for await (const { key, modRevision } of this.#keys.scan({ prefix: "entry/" }, { keysOnly: true }))
      real.push(`${Number(key.slice("entry/".length))}@${modRevision}`);
    const expected = this.plain.entries.slice(this.plain.first).map(({ position }) => position);
    assert.deepEqual(real, expected);
  }
}
