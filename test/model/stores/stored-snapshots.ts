/** Looks at the snapshots of a store in the cluster, and checks log rules 11 and 12 on the raw keys. */
import assert from "node:assert/strict";
import { ENTRIES_END, entryKey, indexOfEntryKey, type Keyspace } from "@quorate/kv";
import { waitMs } from "../../../packages/sdk/src/stores/shared/waits.ts";
import { eventually, LIMIT_MS } from "../races/eventually.ts";
import { indexOf, textOf } from "./careless-store.ts";
import type { Replica, Replicas } from "./replicas.ts";

/** What a command of the model counts towards the next snapshot. */
const ENTRY_BYTES = { min: 101, max: 103 };

export class StoredSnapshots {
  readonly keys: Keyspace;
  readonly #entries: Keyspace;
  readonly #replicas: Replicas;
  /** A snapshot is due once the entries since the last one are larger. */
  readonly #dueBytes: number;

  constructor(replicas: Replicas) {
    const { client } = replicas.run.rival;
    this.keys = client.tenants(`log.${replicas.log.name}`).at("snapshots");
    this.#entries = client.keyspace(`log.${replicas.log.name}`);
    this.#replicas = replicas;
    this.#dueBytes = Math.max(replicas.sizes.snapshotBytes, replicas.sizes.snapshotLength);
  }

  /** So many commands always make a snapshot due. */
  get dueCount(): number {
    return Math.floor(this.#dueBytes / ENTRY_BYTES.min) + 1;
  }

  /** The newest comes first. */
  async list(): Promise<{ readonly index: number; readonly prefix: string; chunks: number; bytes: number }[]> {
    const { snapshots = [] } = JSON.parse((await this.keys.get("manifest"))?.text ?? "{}");
    return snapshots.map(({ position, number, writer, chunks, bytes }) => {
      const prefix = `chunk/${String(number).padStart(16, "0")}/${writer}/`;
      return { index: indexOf(position), prefix, chunks, bytes };
    });
  }

  /** Appends commands, and waits until one of the open replicas has published a snapshot with some of them. */
  async causeAnother(): Promise<void> {
    const { log, run } = this.#replicas;
    const [{ last }, [old]] = [log, await this.list()];
    await this.#replicas.append(this.dueCount);
    await eventually(run, async () => {
      const [newest] = await this.list();
      assert.ok(newest !== undefined && newest.index > last && newest.prefix !== old?.prefix, "no snapshot is saved");
    });
  }

  /** Returns how many replicas report that they load a snapshot. */
  async countLoading(): Promise<number> {
    let count = 0;
    for await (const { text } of this.keys.scan({ prefix: "replica/" }))
      if (JSON.parse(text).state === "loading") count++;
    return count;
  }

  untilNobodySaves(): Promise<void> {
    return eventually(this.#replicas.run, async () => assert.equal(await this.keys.get("saving"), null));
  }

  /** What must hold at any moment, whatever the writers are doing. */
  async audit(): Promise<void> {
    const listed = await this.list();
    const first = await this.#readFirst();
    const contents = await Promise.all(listed.map(({ prefix }) => this.#readChunks(prefix)));
    const counts = contents.map(({ length }) => length);
    if (JSON.stringify(listed) !== JSON.stringify(await this.list())) return;
    const [newer, older] = listed;
    const context = JSON.stringify({ listed, first, counts });
    assert.ok(listed.length <= 2 && listed.every(({ chunks }, at) => chunks === counts[at]), context);
    assert.ok(
      listed.every(({ bytes }) => bytes === this.#replicas.snapshotLength),
      context,
    );
    for (const [at, { index }] of listed.entries()) {
      const state = this.#replicas.states.find(([position]) => indexOf(position) === index)!;
      assert.equal(Buffer.concat(contents[at]!).toString(), textOf(state, this.#replicas.snapshotLength));
    }
    assert.ok(first <= (older?.index ?? 1), `the log is trimmed too far: ${context}`);
    const isTooEarly = older !== undefined && (newer!.index - older.index) * ENTRY_BYTES.max <= this.#dueBytes;
    assert.ok(!isTooEarly, `a snapshot was not due: ${context}`);
  }

  /** `replica` must be the only open one. It saves again, and leaves nothing of the writers that have died or lost. */
  async settle(replica: Replica): Promise<void> {
    const { run, log } = this.#replicas;
    // To wait for the default lifetime of this key would cost more than the whole program.
    if (!("logs.savingMs" in run.world.lowLimits)) await this.keys.delete("saving");
    await this.#replicas.barrier(replica);
    await this.causeAnother();
    const checkCleanedUp = async () => {
      const listed = await this.list();
      assert.ok((log.last - listed[0]!.index) * ENTRY_BYTES.min <= this.#dueBytes, "a snapshot is due");
      for await (const { key } of this.keys.scan({ prefix: "" }, { keysOnly: true }))
        assert.ok(
          /^(?:manifest|digest|origin|history|stores|order|reached|replica|vote|halt)/u.test(key) ||
            listed.some(({ prefix }) => key.startsWith(prefix)),
          key,
        );
      assert.equal(await this.#readFirst(), listed[1]?.index ?? 1, "the log is not trimmed to the older snapshot");
    };
    // A replica that has died during a load holds its snapshot until its report expires.
    await eventually(run, checkCleanedUp, waitMs("reportLifetime") + LIMIT_MS);
    await this.audit();
  }

  async #readChunks(prefix: string): Promise<Uint8Array[]> {
    const chunks = [];
    for await (const { value } of this.keys.scan({ prefix })) chunks.push(value);
    return chunks;
  }

  async #readFirst(): Promise<number> {
    for await (const { key } of this.#entries.scan({ from: entryKey(0), end: ENTRIES_END }, { limit: 1 }))
      return indexOfEntryKey(key)!;
    return 0;
  }
}
