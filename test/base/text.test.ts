import assert from "node:assert/strict";
import { test } from "node:test";

import { durationMs, readableText, showBytes, showData, showDuration } from "@quorate/base";
import { showTable } from "@quorate/base/table";

test("durations are read as people write them, or not at all", () => {
  const read = {
    "30": 30,
    "0": 0,
    "1.1s": 1_100,
    "0.1ms": 1,
    "30 S": 30_000,
    "5min": 300_000,
    "1h30m": 5_400_000,
    " 1 hour 30 minutes\r": 5_400_000,
    "7D": 604_800_000,
    "500ms": 500,
    ".5w": 302_400_000,
  };
  for (const [text, ms] of Object.entries(read)) assert.equal(durationMs(text), ms, text);
  for (const text of [
    "",
    "s",
    "-1s",
    "1h30",
    "1m30m",
    "1,5h",
    "1.2.3",
    "1e3",
    "1mo",
    "1s!",
    "1h -5m",
    "about 5m",
    "5m ago",
    "1h and 5m",
    "1:30",
    "1 000",
    "1.s",
    "9".repeat(20),
  ]) {
    assert.equal(durationMs(text), null, text);
  }
});

test("sizes and durations are shown in few characters", () => {
  assert.deepEqual([0, 1_023, 1_536, 3 * 2 ** 30].map(showBytes), ["0 B", "1023 B", "1.5 KiB", "3 GiB"]);
  assert.equal(showBytes(Infinity), "Infinity B");
  const shown = {
    "0 s": -5,
    "0.4 s": 400,
    "59.2 s": 59_234,
    "5 min": 300_000,
    "1 h 30 min": 5_400_000,
    "1 min 1.5 s": 61_599,
    "1 d 5 min": 86_701_000,
    "11 d 13 h": 1e9,
    "Infinity ms": Infinity,
  };
  assert.deepEqual(Object.values(shown).map(showDuration), Object.keys(shown));
});

test("the columns of a table are aligned, and no line ends with a space", () => {
  const rows = [
    ["name", "size", "note"],
    ["a", 12, ""],
  ];
  assert.equal(showTable(rows), "name  size  note\na     12");
  assert.equal(showTable(rows, ["l", "r"]), "name  size  note\na       12");
});

test("a table counts wide characters twice, and combining marks not at all", () => {
  const rows = ["日本語", "👩‍💻", "e\u0301", "abc"].map((name) => [name, "x"]);
  assert.equal(showTable(rows), "日本語  x\n👩‍💻      x\ne\u0301       x\nabc     x");
});

test("a table may have more rows than a call can have arguments, and a very long cell", () => {
  const rows = Array.from({ length: 200_000 }, (_, index) => [index]);
  assert.equal(showTable(rows, ["r"]).slice(0, 13), "     0\n     1");
  const long = "a".repeat(500_000);
  assert.equal(showTable([[long], ["b", "c"]]), `${long}\n${"b".padEnd(long.length)}  c`);
});

test("bytes are text if they are UTF-8 without control characters, other than tabs and line ends", () => {
  for (const text of ["", "ä\t👩‍💻\r\n", "\uFFFD"]) assert.equal(readableText(Buffer.from(text)), text);
  for (const hex of ["ff", "c3", "6100", "1b"]) assert.equal(readableText(Buffer.from(hex, "hex")), null, hex);
});

test("showData shows bytes with a tab in hexadecimal, as stored results do", () => {
  assert.equal(showData([Buffer.from("a\n"), Buffer.from("a\t")]), '["a\\n", bytes 6109]');
});
