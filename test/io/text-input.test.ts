import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import * as fc from "fast-check";

import { readInput, readLines, readTextFile } from "../../packages/io/src/internal.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-text-"));
const file = join(folder, "input");
after(() => rmSync(folder, { recursive: true }));

const encodings = [
  (text: string) => Buffer.from(text),
  (text: string) => Buffer.from(text.replace(/^\uFEFF?/u, "\uFEFF"), "utf16le"),
  (text: string) => Buffer.from(text.replace(/^\uFEFF?/u, "\uFEFF"), "utf16le").swap16(),
];

test("any lines are read alike in UTF-8, in UTF-16 with its mark, and with either line end", async () => {
  // U+0A41, U+4100 and U+0A00 put the bytes of a line feed between two UTF-16 units.
  const unit = fc.oneof(
    fc.constantFrom("\u2028", "\u0085", "\r ", "\u0A41", "\u4100", "\u0A00", "😀"),
    fc.constant("a"),
  );
  const line = fc
    .tuple(fc.string({ unit }), fc.constantFrom(1, 1, 9_001))
    .map(([text, times]) => `{"${text.repeat(times)}`);
  const property = fc.property(
    fc.array(line, { minLength: 1, maxLength: 4 }),
    fc.constantFrom(...encodings),
    fc.constantFrom("", "\uFEFF"),
    fc.constantFrom("\n", "\r\n"),
    fc.boolean(),
    async (lines, encode, mark, lineEnd, endsWithIt) => {
      writeFileSync(file, encode(mark + lines.join(lineEnd) + (endsWithIt ? lineEnd : "")));
      assert.equal(await readInput(file), lines.join("\n"));
      assert.equal(readTextFile(file), lines.join("\n"));
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test("bytes that are no text are named with their line", () => {
  const cases: [Buffer, RegExp][] = [
    [Buffer.from("ok\nMüller", "latin1"), /input, line 2: it is not valid UTF-8.*Save it as text in UTF-8$/],
    [Buffer.from([0x61, 0x62, 0xef, 0xbf]), /line 1: it is not valid UTF-8/],
    [Buffer.from([0xe4]), /line 1: it is not valid UTF-8/],
    [Buffer.from("\uFEFFa\n\uD800b", "utf16le"), /line 2: it is not valid UTF-16/],
    [Buffer.from([0xff, 0xfe, 0x61, 0, 0x62]), /not valid UTF-16/],
    [Buffer.from("{}", "utf16le"), /line 1: .*UTF-16 without a byte order mark/],
    [Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0]), /line 1: it has zero bytes/],
    [Buffer.from([0x1f, 0x8b, 8, 0]), /may be compressed/],
  ];
  for (const [bytes, message] of cases) {
    writeFileSync(file, bytes);
    assert.throws(() => readTextFile(file), { code: "BAD_OPTION", message });
  }
  assert.throws(() => readTextFile(folder), { code: "BAD_OPTION", message: /cannot be read/ });
});

test("a long line is refused without reading to its end", async () => {
  writeFileSync(file, Buffer.concat([Buffer.from("short\n"), Buffer.alloc(2 ** 21, "a"), Buffer.of(0xff)]));
  const lines = readLines(file, 2 ** 20);
  assert.deepEqual((await lines.next()).value, { text: "short", raw: "short", number: 1, endOffset: 6 });
  await assert.rejects(lines.next(), /line 2: the line is longer than 1 MiB/);
});

test("a file that is empty, or has only a byte order mark, has no text", async () => {
  for (const hex of ["", "efbbbf", "fffe", "feff"]) {
    writeFileSync(file, Uint8Array.fromHex(hex));
    assert.equal(await readInput(file), "", hex);
    assert.equal(readTextFile(file), "", hex);
  }
});

test("only a whole byte order mark overrides the encoding that the user names", async () => {
  const files = [
    { bytes: Buffer.from("\uFEFFü"), text: "ü" },
    { bytes: Buffer.from("ï»ü", "latin1"), text: "ï»ü" },
  ];
  for (const { bytes, text } of files) {
    writeFileSync(file, bytes);
    const [line] = await Array.fromAsync(readLines(file, 100, { encoding: "windows-1252" }));
    assert.equal(line!.text, text);
  }
});
