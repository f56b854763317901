import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeCbor, hasBytes, hasChunks, levelsOf, lowerKnobs, weightOf } from "@quorate/base";
import {
  ContainerBuilder,
  decodeChunked,
  decodeSealed,
  encodeChunked,
  encodeSealed,
  expand,
  SEALED_STATES,
} from "@quorate/machine";
import { assertCoverage } from "../../seeded-random.ts";

const bytesOf = (state) => new Uint8Array(encodeChunked(state));
const FEW = { maxLength: 5 };
const text = fc.oneof(
  fc.string({ unit: "binary", maxLength: 80, size: "max" }),
  fc.constantFrom("constructor", "1", "\uFEFF".repeat(70)),
);
const { container } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.oneof(
      fc.constantFrom(null, undefined, true, NaN, -0, new Date(0), 2 ** 31, 1n),
      fc.integer(),
      fc.double(),
      fc.bigInt(),
      fc.date({ noInvalidDate: true }),
      fc.uint8Array(),
      fc.int32Array(),
      text,
    ),
    tie("container"),
  ),
  container: fc.oneof(
    fc.array(tie("value"), FEW),
    fc.array(tie("value"), FEW).map((members) => new Set(members)),
    fc.array(fc.tuple(tie("value"), tie("value")), FEW).map((entries) => new Map(entries)),
    fc
      .array(
        fc.tuple(
          text.filter((key) => key !== "__proto__"),
          tie("value"),
        ),
        FEW,
      )
      .map((entries) => Object.fromEntries(entries)),
  ),
}));

function containersOf(size) {
  const entries = Array.from({ length: size }, (_, n) => [`k${n}`, n % 10 === 0 ? { n } : n] as const);
  const list = entries.map(([, value]) => value);
  return { list, set: new Set(list), object: Object.fromEntries(entries), map: new Map(entries) };
}

test("a lazy state has the facts and bytes of the plain one, before and after its chunks are decoded", async (t) => {
  t.after(lowerKnobs({ "rooms.chunkEntriesMax": 2, "rooms.eagerBytesMax": 0 }));
  let lazyCount = 0;
  const property = fc.property(container, (state) => {
    const bytes = encodeCbor({ state });
    const [lazy, plain] = [decodeChunked(bytes), decodeSealed(bytes)];
    if (hasChunks(lazy)) lazyCount++;
    for (const describe of [weightOf, levelsOf, hasBytes, bytesOf]) assert.deepEqual(describe(lazy), describe(plain));
    assert.deepEqual(encodeCbor(expand(lazy)), bytes);
    assert.deepEqual(bytesOf(lazy), bytes);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
  assertCoverage(lazyCount > 100, `only ${lazyCount} values were decoded lazily`);
});

test("a container has the head that the plain encoder writes, at each length of a head", (t) => {
  t.after(lowerKnobs({ "rooms.chunkEntriesMax": 16, "rooms.eagerBytesMax": 0 }));
  for (const size of [23, 24, 255, 256, 65_535, 65_536]) {
    const bytes = encodeCbor(containersOf(size));
    assert.deepEqual(bytesOf(decodeChunked(bytes)), bytes);
  }
});

test("a lookup decodes one chunk, even after the input was overwritten, and encoding decodes none", () => {
  const bytes = encodeCbor(containersOf(1_000));
  const state = decodeChunked(bytes);
  bytes.fill(0);
  bytesOf(state);
  for (const [chunked, key] of [
    [state.list, 700],
    [state.object, "k700"],
    [state.map, "k700"],
  ]) {
    assert.deepEqual(chunked.valueAt(chunked.find(key)), { n: 700 });
    assert.equal(chunked.chunks.filter((chunk) => chunk.bytes === null).length, 1);
  }
});

test("a container, a chunk, a value or a key that a lazy state has twice stays one object", () => {
  const byObject = new Map(Array.from({ length: 100 }, (_, n) => [{ n }, n]));
  const withSameChunks = ({ list }) => {
    const builder = new ContainerBuilder(list, "list");
    builder.keep(0, list.size);
    return builder.finish();
  };
  const picks = [(old) => old.list, withSameChunks, (old) => old.list.valueAt(10), (old) => old.byObject.keyAt(10)];
  for (const pick of picks) {
    const old = decodeChunked(encodeCbor({ ...containersOf(1_000), byObject }));
    const state = SEALED_STATES.keep({ ...old, again: pick(old) });
    const bytes = bytesOf(state);
    assert.deepEqual(bytes, new Uint8Array(encodeSealed(state)));
    assert.notDeepEqual(bytes, encodeCbor(expand(state)));
    assert.deepEqual(bytesOf(decodeChunked(bytes)), bytes);
  }
});
