import assert from "node:assert/strict";
import { test } from "node:test";
import { DueKeys, lowerKnobs } from "@quorate/base";
import { countRow, encodeRowKey, noRows } from "@quorate/machine";
import * as fc from "fast-check";
import { Folder } from "../store/folder.ts";
import { ALL_ROWS, isInSpan, Tables, type TextRow, textRows, TINY_KNOBS } from "./tables.ts";

/** UTF-8 would order the surrogates after U+FFFF, or lose the lone ones. The longest key needs several calls to decode. */
const ODD_KEYS = ["\0", "\0\0", "k1\0", "\x7f", "\x80", "\u07ff", "\u0800", "\ud800", "\udc00", "😀", "\uffff"];
const KEYS = [...ODD_KEYS, "l".repeat(64), "€".repeat(4_100), ...Array.from({ length: 60 }, (_, index) => `k${index}`)];
const TIMES = [-1e9, -1.5, 0, 5e-324, 1, 2, 255, 256, 1e12, Number.MAX_VALUE];

const key = fc.constantFrom(...KEYS);
const bound = fc.oneof(fc.constant(""), key);
const value = fc.oneof(fc.constant(null), fc.string({ maxLength: 20 }), fc.string({ minLength: 60, maxLength: 90 }));
const time = fc.constantFrom(...TIMES);
const count = fc.integer({ min: 1, max: 80 });

function totalsOf(rows: Iterable<readonly [string, string | Uint8Array | null]>, totals = noRows()) {
  for (const [name, bytes] of rows) if (bytes !== null) countRow(totals, encodeRowKey(name), Buffer.from(bytes));
  return totals;
}

/** Does the same to tables on disk and to plain maps. Each public method is one operation. */
class Model {
  #tables: Tables;
  #texts = new Map<string, string>();
  #times = new Map<string, number>();
  #slot = 10;
  #savedSlot = 0;
  readonly #captured = new Map([[0, { texts: new Map(this.#texts), times: new Map(this.#times) }]]);
  /** The first one is being written. */
  #checkpoints: (() => void)[] = [];

  constructor(diskSeed: number) {
    this.#tables = new Tables(new Folder(diskSeed));
  }

  set(rows: readonly (readonly [string, string | null])[]): void {
    for (const [name, text] of rows) {
      this.#tables.texts.set(name, text);
      if (text === null) this.#texts.delete(name);
      else this.#texts.set(name, text);
    }
  }

  get(name: string): void {
    const found = this.#tables.query(() => this.#tables.texts.get(name));
    assert.equal(found, this.#texts.get(name));
  }

  scan(from: string, end: string, descending: boolean): void {
    const expected = this.#sorted.filter(([name]) => isInSpan({ from, end }, name));
    const found = this.#tables.query(() => this.#tables.texts.scan({ from, end }, descending));
    assert.deepEqual(found, descending ? expected.reverse() : expected);
  }

  schedule(rows: readonly (readonly [string, number | null])[]): void {
    for (const [name, atMs] of rows) {
      if (this.#times.has(name)) this.#tables.due.remove(name, this.#times.get(name)!);
      if (atMs !== null) this.#tables.due.add(name, atMs);
      if (atMs === null) this.#times.delete(name);
      else this.#times.set(name, atMs);
    }
  }

  readDue(nowMs: number, max: number, skippedBelow: string): void {
    const [expected, { due }] = [new DueKeys(), this.#tables];
    for (const [name, atMs] of this.#times) expected.add(name, atMs);
    const isSkipped = skippedBelow === "" ? undefined : (name: string) => name < skippedBelow;
    const read = (keys) => [keys.dueMs(isSkipped), keys.readDue(nowMs, max, isSkipped)];
    this.#tables.query(() => due.prefetch(nowMs, max, () => undefined, isSkipped));
    assert.deepEqual(
      this.#tables.query(() => read(due)),
      read(expected),
    );
  }

  /** As in a replica, one more capture may wait for the checkpoint in progress. */
  checkpoint(isStopping: boolean, fault: "full" | "error" | null): void {
    if (this.#checkpoints.length === 2) return;
    const { folder } = this.#tables;
    const slot = ++this.#slot;
    const write = this.#tables.capture(slot);
    this.#captured.set(slot, { texts: new Map(this.#texts), times: new Map(this.#times) });
    this.#checkpoints.push(() => {
      folder.fail(fault && "write", fault ?? undefined, ".new");
      write(isStopping, (error) => {
        assert.equal(error === null, fault === null, String(error));
        if (error === null) this.#savedSlot = slot;
        this.#checkpoints.shift();
        this.#checkpoints[0]?.();
      });
    });
    if (this.#checkpoints.length === 1) this.#checkpoints[0]!();
  }

  work(turns: number): void {
    for (let turn = 0; turn < turns; turn++) this.#tables.folder.turns.step();
  }

  markSaved(bytesMax: number): void {
    for (const table of this.#tables.all) table.markSaved(bytesMax);
  }

  evict(visits: number): void {
    for (const table of this.#tables.all) table.evict(visits);
  }

  load(rowsMax: number): void {
    for (const table of this.#tables.all) this.#tables.query(() => table.loadMore(rowsMax));
  }

  reopen(): void {
    const { folder } = this.#tables;
    folder.disk.kill();
    folder.fail(null);
    const slot = folder.open().latest(1)?.slot ?? 0;
    assert.ok(slot >= this.#savedSlot, "a saved checkpoint is lost");
    assert.deepEqual(folder.snapshots.faults, []);
    this.#tables = new Tables(folder);
    this.#checkpoints = [];
    this.#texts = new Map(this.#captured.get(slot)!.texts);
    this.#times = new Map(this.#captured.get(slot)!.times);
  }

  /** Compares what images and audits get. */
  freeze(): void {
    const { rows } = this.#tables.texts;
    const { unchanged, changes } = rows.freeze();
    assert.deepEqual(textRows(rows.freezeAll().rows), this.#sorted);
    assert.deepEqual(totalsOf(changes(), { ...unchanged }), totalsOf(this.#texts));
  }

  /** Saves all, and compares the files alone. */
  end(): void {
    this.freeze();
    this.#tables.folder.turns.run();
    this.checkpoint(false, null);
    this.#tables.folder.turns.run();
    this.reopen();
    const { files, folder } = this.#tables;
    assert.deepEqual(textRows(files!.scan("texts", ALL_ROWS, false)), this.#sorted);
    assert.deepEqual(files!.totalsOf("texts"), totalsOf(this.#texts));
    assert.equal(files!.totalsOf("due").count, this.#times.size);
    this.readDue(Infinity, Infinity, "");
    folder.turns.finish((done) => folder.snapshots.check(1, done));
    const names = folder.disk.paths().filter((path) => path.endsWith(".snap"));
    assert.equal(names.length, files!.snapshot.files.length, "only the files of the newest snapshot stay");
  }

  get #sorted(): TextRow[] {
    return [...this.#texts].sort(([one], [other]) => (one < other ? -1 : 1));
  }
}

function operation(weight: number, name: keyof Model, ...parameters: fc.Arbitrary<unknown>[]) {
  return { weight, arbitrary: fc.tuple(fc.constant(name), ...parameters) };
}

const operations = fc.oneof(
  operation(1, "set", fc.array(fc.tuple(key, value), { minLength: 30, maxLength: 60 })),
  operation(4, "set", fc.array(fc.tuple(key, value), { maxLength: 4 })),
  operation(3, "get", key),
  operation(3, "scan", bound, bound, fc.boolean()),
  operation(3, "schedule", fc.array(fc.tuple(key, fc.option(time, { freq: 3 })))),
  operation(2, "readDue", time, count, bound),
  operation(4, "checkpoint", fc.boolean(), fc.constantFrom(null, null, null, null, "full", "error")),
  operation(5, "work", count),
  operation(3, "markSaved", count),
  operation(3, "evict", count),
  operation(1, "load", count),
  operation(1, "reopen"),
  operation(1, "freeze"),
);

test("tables agree with plain maps, wherever their rows are, and whatever becomes of their checkpoints", async (t) => {
  t.after(lowerKnobs(TINY_KNOBS));
  await fc.assert(
    fc.property(fc.array(operations, { maxLength: 150, size: "max" }), (all) => {
      const model = new Model(all.length);
      for (const [name, ...parameters] of all) model[name](...parameters);
      model.end();
    }),
    { seed: 1, numRuns: 150 },
  );
});

test("a scan finds a row that was deleted, skipped, written again and evicted", (t) => {
  t.after(lowerKnobs(TINY_KNOBS));
  const model = new Model(0);
  const saveAndEvict = (): void => {
    model.checkpoint(false, null);
    model.work(1_000);
    model.markSaved(1e6);
    for (let round = 0; round < 3; round++) model.evict(80);
  };
  model.set(KEYS.map((name) => [name, "first"]));
  saveAndEvict();
  model.set(["k2", "k20"].map((name) => [name, null]));
  model.scan("", "", false);
  model.set([["k20", "second"]]);
  saveAndEvict();
  model.scan("", "", false);
});
