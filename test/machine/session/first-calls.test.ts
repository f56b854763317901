import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, encodeTuple, lowerKnobs } from "@quorate/base";
import { compose, encodeBatch, fromReducer, KEYS_KEPT_MS } from "@quorate/machine";
import * as fc from "fast-check";
import { decodeIdempotentCall } from "../../../packages/machine/src/contract/idempotent-call.ts";
import { rulesOf } from "../../../packages/machine/src/contract/log-rules.ts";
import { FirstCallTable } from "../../../packages/machine/src/session/first-calls.ts";
import { halfSipHash } from "../../../packages/machine/src/session/half-sip-hash.ts";
import { PagedGeneration } from "../../../packages/machine/src/session/paged-generation.ts";
import { imageBytes, LogOfMachines, repliesOf, restored } from "../log-of-machines.ts";

const HOUR_MS = 3_600_000;
const BANK = { text: "bank", utf8: new TextEncoder().encode("bank") };

const callOf = (key: string, checksum = "sum") => decodeIdempotentCall(encodeTuple([key, checksum, encodeCbor(1)]))!;
const recordsOf = (table: FirstCallTable) => Array.from(table.freeze(), (record) => new Uint8Array(record));

function tableOf(records: readonly Uint8Array[], log = { rules: rulesOf() }, seed = 0): FirstCallTable {
  const table = new FirstCallTable(log, seed);
  for (const record of records) table.readRecord(record.slice());
  return table;
}

const anyKey = fc.oneof(
  { weight: 8, arbitrary: fc.string({ unit: fc.constantFrom("a", "b", "\ufeff", "😀"), minLength: 1, maxLength: 3 }) },
  { weight: 1, arbitrary: fc.constantFrom("€".repeat(200), "a".repeat(200)) },
);
const anyCall = fc.record({
  kind: fc.constant("call"),
  machine: fc.constantFrom("a", "aa", "ä"),
  key: anyKey,
  checksum: fc.constantFrom("x", "\ufeff€".repeat(32)),
  outcome: fc.oneof(fc.uint8Array({ maxLength: 9 }), fc.uint8Array({ minLength: 300, maxLength: 300 })),
});
const anyStep = fc.oneof(
  { weight: 14, arbitrary: anyCall },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("pass"), hours: fc.constantFrom(1e-7, 1, 5, 6, 18, 24) }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom("upgrade", "restore", "restore", "freeze") }) },
);
const anyKnobs = fc.record({
  "keys.pageBytes": fc.constantFrom(1, 100, 1_000, 65_536),
  "keys.pagesMax": fc.constantFrom(1, 3, 65_535, 65_535),
});

test("the table answers as a Map does, and its image depends neither on the seed nor on restores", async () => {
  const property = fc.property(fc.array(anyStep, { maxLength: 150, size: "max" }), anyKnobs, (steps, knobs) => {
    using cleanup = new DisposableStack();
    cleanup.defer(lowerKnobs(knobs));
    const log = { rules: rulesOf(11) };
    const model = new Map<string, { first: unknown; dueMs: number }>();
    const steady = tableOf([], log, 1);
    let restarting = tableOf([], log, 2);
    const images: { open: Iterable<Uint8Array>; records: Uint8Array[] }[] = [];
    let logTimeMs = 0;
    for (const [index, step] of steps.entries()) {
      if (step.kind === "upgrade") log.rules = rulesOf(12);
      else if (step.kind === "restore") restarting = tableOf(recordsOf(restarting), log, index * 2 ** 40 + index);
      else if (step.kind === "freeze") images.push({ open: restarting.freeze(), records: recordsOf(steady) });
      else if (step.kind === "pass") logTimeMs += step.hours * HOUR_MS;
      for (const table of [steady, restarting]) {
        table.expire(logTimeMs);
        table.assertInvariants({ logTimeMs } as never);
      }
      if (step.kind !== "call") continue;
      const { machine, key, checksum, outcome } = step;
      const known = model.get(`${machine}@${key}`);
      const expected = known !== undefined && known.dueMs > logTimeMs ? known.first : undefined;
      for (const table of [steady, restarting]) {
        const call = callOf(key, checksum);
        assert.deepEqual(table.of(machine).find("", call, logTimeMs), expected);
        if (expected === undefined) table.of(machine).add("", call, outcome, { logTimeMs } as never);
        call.bytes.fill(0);
      }
      if (expected === undefined)
        model.set(`${machine}@${key}`, { first: [checksum, outcome], dueMs: Math.ceil(logTimeMs) + KEYS_KEPT_MS });
    }
    images.push({ open: restarting.freeze(), records: recordsOf(steady) });
    for (const { open, records } of images)
      assert.deepEqual(
        Array.from(open, (record) => new Uint8Array(record)),
        records,
      );
    assert.equal(restarting.bytes, steady.bytes);
  });
  await fc.assert(property, { numRuns: 120 });
});

test("keys and machines whose hashes collide stay apart", () => {
  const generation = new PagedGeneration(0, 0, 0);
  const names = ["ban", "bank", "bang"].flatMap((text) =>
    ["k", "ka", "kb", "a", "b"].map((key) => [{ text, utf8: new TextEncoder().encode(text) }, callOf(key)] as const),
  );
  for (const [index, [machine, call]] of names.entries()) {
    assert.equal(generation.find(machine, call, -1), undefined);
    generation.add(machine, call, -1, index, Uint8Array.of());
  }
  assert.deepEqual(
    names.map(([machine, call]) => generation.find(machine, call, -1)?.[0]),
    [...names.keys()],
  );
});

test("every key is found while the index grows, and the memory counts pages and index", () => {
  const table = tableOf([]);
  const calls = table.of("bank");
  const add = (key: string, bytes: number) =>
    calls.add("", callOf(key), new Uint8Array(bytes), { logTimeMs: 0 } as never);
  add("key 0", 1);
  assert.ok(table.bufferBytes < 200, "a log with one key takes no whole page");
  const count = 7_000;
  for (let index = 1; index < count; index++) {
    add(`key ${index}`, index % 1_000 === 0 ? 70_000 : 1);
    assert.ok(calls.find("", callOf(`key ${index >> 1}`), 0) !== undefined, `key ${index >> 1} is lost`);
  }
  for (const each of [table, tableOf(recordsOf(table), undefined, 7)]) {
    for (let index = 0; index < count; index++) assert.ok(each.of("bank").find("", callOf(`key ${index}`), 0));
    const indexBytes = 16_384 * 8;
    assert.ok(each.bufferBytes >= each.bytes + indexBytes && each.bufferBytes <= each.bytes + indexBytes + 65_536);
  }
  table.expire(KEYS_KEPT_MS);
  assert.equal(table.bufferBytes, 0);
});

test("a call for which no memory can be allocated is neither found nor in an image", () => {
  const generation = new PagedGeneration(0, 0, 0);
  generation.add(BANK, callOf("a"), 1, 0, Uint8Array.of(1));
  const before = Array.from(generation.freeze(), (page) => page.slice());
  const huge = { length: Number.MAX_SAFE_INTEGER } as Uint8Array;
  assert.throws(() => generation.add(BANK, callOf("b"), 2, 0, huge), RangeError);
  assert.deepEqual([generation.find(BANK, callOf("b"), 2), [...generation.freeze()]], [undefined, before]);
});

test("a generation is stored as FORMAT.md says, and a damaged one is refused", () => {
  const table = tableOf([]);
  for (const [key, logTimeMs] of [
    ["a", 0],
    ["é", 258],
  ] as const)
    table.of("m").add("", callOf(key), Uint8Array.of(9), { logTimeMs } as never);
  const [head, page, end] = recordsOf(table);
  assert.deepEqual([decodeCbor(head!), end], [[KEYS_KEPT_MS, KEYS_KEPT_MS + 258, 2], Uint8Array.of()]);
  const first = "01 03 0100 01000000 00000000 6d 61 73756d 09".replaceAll(" ", "");
  const second = "01 03 0200 01000000 02010000 6d c3a9 73756d 09".replaceAll(" ", "");
  assert.equal(page!.toHex(), first + second);
  for (let length = 1; length < page!.length; length++) {
    if (2 * length !== first.length) assert.throws(() => tableOf([head!, page!.subarray(0, length)]), /does not fit/u);
  }
  for (const items of [[1], [1, 1, 3]]) assert.throws(() => tableOf([encodeTuple(items)]), /unknown form/u);
});

test("the hash is HalfSipHash-1-3, with the seed as its key", () => {
  const bytes = Uint8Array.from({ length: 40 }, (_, index) => index - 2);
  const hashes = [0, 1, 3, 4, 7, 36].map((length) => halfSipHash(0x06_0504_0302_0100, bytes, 2, 2 + length) >>> 0);
  assert.deepEqual(hashes, [0xfefca285, 0xec76c83c, 0x62b4cdd0, 0x0aafe658, 0xaa724d11, 0x6649636d]);
});

/** The build of 0.9.0 wrote the first after the keys "b", "ä😀" and "a", at hours 0, 1 and 7. The second also has "0", at hour 8. */
const RELEASED_IMAGES = [
  "SQAAAIsDCRoBt3QAGmY33waIGgABhqAYZBoFJlwAGQQAGRAAGgBAAAAaAEAAABoQAAAAAIKCZ3Nlc3Npb24Lgmdjb3VudGVyAQAA9AILAAAAghoFJlwAGgVdSoA/AAAAChACY291bnRlckBigxoFJlwAY3N1bUWDYPVBAREQAmNvdW50ZXJAw6TtoL3tuICDGgVdSoBjc3VtRYNg9UECAAAAAAsAAACCGgam4YAaBqbhgBwAAAAKEAJjb3VudGVyQGGDGgam4YBjc3VtRYNg9UEDAAAAAAoAAAABAAAAAwEAAAD2AAAAAA==",
  "SQAAAIsDDBoB7mKAGlSHXjOIGgABhqAYZBoFJlwAGQQAGRAAGgBAAAAaAEAAABoQAAAAAIKCZ3Nlc3Npb24Lgmdjb3VudGVyAQAA9AILAAAAghoFJlwAGgVdSoA/AAAAChACY291bnRlckBigxoFJlwAY3N1bUWDYPVBAREQAmNvdW50ZXJAw6TtoL3tuICDGgVdSoBjc3VtRYNg9UECAAAAAAsAAACCGgam4YAaBt3QADgAAAAKEAJjb3VudGVyQDCDGgbd0ABjc3VtRYNg9UEEChACY291bnRlckBhgxoGpuGAY3N1bUWDYPVBAwAAAAAKAAAAAQAAAAQBAAAA9gAAAAA=",
].map((text) => Uint8Array.fromBase64(text));

test("an image of 0.9.0 keeps its keys and its bytes, and only the upgrade of the log begins pages", () => {
  const apply = (sum: number, amount: number) => [sum + amount, sum + amount] as const;
  const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply });
  const log = new LogOfMachines(restored(compose([counter]), RELEASED_IMAGES[0]));
  const image = () => new Uint8Array(imageBytes(log.composite.image()));
  const count = (key: string) =>
    decodeCbor(log.call(log.open(1_000, 1 + log.nowMs++), 1, "counter@1k", callOf(key).bytes).bytes);
  assert.deepEqual(image(), RELEASED_IMAGES[0]);

  log.nowMs = 8 * HOUR_MS;
  assert.equal(decodeCbor(log.call(log.open(1_000, 1 + log.nowMs), 1, "counter@1k", callOf("0").bytes).bytes), 4);
  log.pass(HOUR_MS);
  assert.deepEqual([image(), log.composite.weighKeyPages!()], [RELEASED_IMAGES[1], 0]);

  repliesOf(log.composite, encodeBatch(log.nowMs, [], [log.composite.activation("session", 12)]));
  assert.equal(count("new"), 5);
  assert.ok(log.composite.weighKeyPages!() > 0);
  log.composite = restored(log.composite);
  assert.deepEqual(["b", "ä😀", "a", "0", "new"].map(count), [1, 2, 3, 4, 5]);
  log.pass(22.5 * HOUR_MS);
  assert.deepEqual(["b", "a", "0", "new"].map(count), [6, 7, 4, 5]);
});
