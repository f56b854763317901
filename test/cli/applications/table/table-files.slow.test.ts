import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import * as fc from "fast-check";
import { decodeCbor } from "@quorate/base";
import { withInputFile } from "@quorate/io";
import { csvLine } from "@quorate/io/csv";
import { readRooms } from "../../../../packages/cli/src/applications/room-files.ts";
import { addTypes, showCell, showHeader } from "../../../../packages/cli/src/applications/table/cells.ts";
import { readJsonLines, surveyCsv } from "../../../../packages/cli/src/applications/table/read-records.ts";
import { parseRecord, showRecord } from "../../../../packages/cli/src/applications/table/record-json.ts";
import { timeZoneOf } from "../../../../packages/cli/src/applications/table/timestamps.ts";
import { parseArgument } from "../../../../packages/cli/src/shared/room-json.ts";
import { assertCoverage } from "../../../seeded-random.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-table-files-"));
after(() => rmSync(folder, { recursive: true }));

function read(content, { encoding = "utf-8", isJson, ...hints } = {}) {
  const file = join(folder, "in");
  writeFileSync(file, content);
  const all = {
    key: "id",
    given: new Map(),
    stored: new Map(),
    onProgress() {},
    onGuessed() {},
    ...hints,
  };
  return withInputFile(file, encoding, async (input) => {
    const records = [];
    for await (const { record } of isJson ? readJsonLines(input) : (await surveyCsv(input, all))())
      records.push(record);
    return records;
  });
}

function toCsv(records) {
  const types = new Map();
  for (const record of records) addTypes(types, record);
  const columns = [...types].map(([field, type]) => [field, type ?? "text"]);
  const rows = records.map((record) =>
    columns.map(([field, type]) => (Object.hasOwn(record, field) ? showCell(record[field], type) : "")),
  );
  return [columns.map((column) => showHeader(...column)), ...rows].map(csvLine).join("\n");
}

const piece = fc.constantFrom(...Array.from("='\"+-@;,|\t\n \u00A0\u3000a1é😀{#"), "null", "sep=", ":text", "true");
const text = fc.string({ unit: piece, maxLength: 4 });
const date = fc.date({ noInvalidDate: true });
const anything = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 2 },
    fc.oneof(text, fc.double(), fc.bigInt(), date, fc.uint8Array({ maxLength: 2 })),
    fc.constantFrom(null, undefined, "", "1", 1, "a\r\nb", "\0", "\n\uFEFF", { $date: "x" }, Float32Array.of(1)),
    fc
      .array(tie("value"), { maxLength: 2 })
      .chain((list) => fc.constantFrom(list, new Set(list), new Map(list.entries()))),
  ),
})).value;
const fields = { text, number: fc.double({ min: -1e9, max: 1e9, noNaN: true }), date, flag: fc.boolean(), anything };
const row = fc.record(
  { id: text, ...Object.fromEntries(Object.entries(fields).map(([name, each]) => [name, fc.option(each)])) },
  { requiredKeys: ["id"], noNullPrototype: true },
);

test("records keep their values in JSON and in CSV, and no cell begins a formula", async () => {
  const property = fc.property(fc.array(row, { minLength: 1, maxLength: 3 }), text, async (rows, name) => {
    const records = rows.map((each) => ({ [name]: "x", ...each }));
    assert.deepEqual(await read(records.map(showRecord).join("\n"), { isJson: true }), records);
    const csv = toCsv(records);
    assert.deepEqual(await read(csv), records);
    assert.doesNotMatch(
      toCsv(records.map(({ id, text = "" }) => ({ [name]: id, text }))),
      /(?:^|[;\t\n])[ "]*[=+\-@]/u,
    );
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

const types = (byField) => new Map(Object.entries(byField));
const STORED_NUMBERS = { stored: types({ id: "number", a: "number" }) };
const BERLIN = { timeZone: timeZoneOf("Europe/Berlin") };
const CLEAN = 'id,name,zip,price,due\n1,"Café, €",01067,1234.5,2030-01-20\n2,"a\nb",80331,,\n';
const RECORDS = [
  { id: 1, name: "Café, €", zip: "01067", price: 1234.5, due: new Date("2030-01-20") },
  { id: 2, name: "a\nb", zip: "80331" },
];
const GERMAN = 'id;name;zip;price;due\n1;Café, €;01067;1.234,5;2030-01-20\n2;"a\nb";80331;;\n';
const WINDOWS = Buffer.from(CLEAN.replace("€", "\x80"), "latin1");

for (const { what, content, hints } of [
  { what: "nothing unusual", content: CLEAN },
  { what: "a byte order mark and CRLF", content: `\uFEFF${CLEAN.replaceAll(/\n(?!b)/gu, "\r\n")}` },
  { what: "semicolons and decimal commas", content: GERMAN },
  { what: "a line sep=", content: `sep=;\n${GERMAN}` },
  { what: "a separator of two bytes", content: `sep=§\n${GERMAN.replaceAll(";", "§")}` },
  { what: "tabs in UTF-16", content: Buffer.from(`\uFEFF${GERMAN.replaceAll(";", "\t")}`, "utf16le") },
  { what: "Windows-1252", content: WINDOWS, hints: { encoding: "windows-1252" } },
  { what: "UTF-16 without a mark", content: Buffer.from(CLEAN, "utf16le"), hints: { encoding: "utf-16le" } },
  { what: "a mark that contradicts --encoding", content: `\uFEFF${CLEAN}`, hints: { encoding: "windows-1252" } },
  { what: "a given separator", content: GERMAN.replaceAll(";", "!"), hints: { separator: "!" } },
  ...["2030/01/20", "2030/1/20", "20 Jan 2030", "20 January 2030", "20-JAN-2030", "Jan 20, 2030"].map((day) => ({
    what: `the day ${day}`,
    content: GERMAN.replace("2030-01-20", day),
  })),
  { what: "blank rows", content: `\n${GERMAN};;;;\n \n` },
  {
    what: "spaces around names and numbers, and an empty column",
    content: GERMAN.replace(";price;due", " ; price ; due;").replace("1.234,5", " 1.234,5 "),
  },
]) {
  test(`CSV with ${what} gives the clean records`, async () => {
    assert.deepEqual(await read(content, hints), RECORDS);
  });
}

for (const { what, content, hints, message } of [
  { what: "another encoding", content: WINDOWS, message: /line 2: .*not valid UTF-8.*--encoding windows-1252/ },
  { what: "UTF-16 without a mark", content: Buffer.from(CLEAN, "utf16le"), message: /line 1: .*--encoding utf-16le/ },
  { what: "more commas than separators", content: "id;a, b, c\n1;x", message: /line 1: .*--separator ";"/ },
  { what: "a title", content: `Report\n${CLEAN}`, message: /line 1: no column has the name of the key/ },
  { what: "a name twice", content: "id,a,a\n1,2,3", message: /line 1: two columns have the name "a"/ },
  { what: "a short row", content: `${CLEAN}3,x`, message: /line 5: the row has only 2 of the 5 cells/ },
  { what: "a long row", content: "id,a\n1,2,5", message: /line 2: cell 3, "5", has no name/ },
  { what: "an open quote", content: 'id,a\n1,"x\n2,y\n', message: /line 2: a quoted cell .* never ends/ },
  { what: "a stray quote", content: 'id,a\n1,x\n2,"y"z\n', message: /line 3: a quote is out of place/ },
  { what: "a doubtful decimal mark", content: "id;a\n1;1,234", message: /line 2, column "a": .* 1234 or 1.234/ },
  { what: "positions beside thousands", content: "id;p;a\n1;1.1;1.501", message: /line 2, column "a": .*--decimal/ },
  { what: "lists of sizes", content: 'id,p\n1,"38,41"', message: /column "p": .*p:text/ },
  { what: "a code for a stored number", content: "id,a\n1,01067", hints: STORED_NUMBERS, message: /line 2, .*a:text/ },
  { what: "a padded key", content: "id\n007", hints: STORED_NUMBERS, message: /line 2, .*the number 7/ },
  { what: "a key with a trailing zero", content: "id\n1.10", message: /line 2, .*id:text/ },
  { what: "versions", content: "id,appVersion\n1,1.1\n2,1.10", message: /line 3, .*become the number 1.1\./ },
  {
    what: "positions that count past nine",
    content: ["id,a", ...Array.from({ length: 10 }, (_, id) => `${id},1.${id + 1}`)].join("\n"),
    message: /line 11, .*a:text/,
  },
  { what: "two keys of one value", content: "id\n2.5\n2.50", message: /line 3, .*id:text/ },
  { what: "keys that count past nine", content: "id\n1.9\n1.10", hints: STORED_NUMBERS, message: /line 3, .*id:text/ },
  { what: "a key that would be rounded", content: "id\n1.00000000000000000001", message: /line 2, .*rounded to 1\./ },
  { what: "a time of day", content: "id,a\n1,08.30", message: /line 2, .*may be a code/ },
  { what: "cents that would be lost", content: "id,a:number\n1,1234567890123456.78", message: /line 2, .*rounded/ },
  { what: "columns of two marks", content: "id\tp\tq\n1\t2.5\t2,5", message: /column "p": .*p:number/ },
  { what: "another spelling of the key", content: "ID\n1", message: /line 1: .*Rename it to "id"$/ },
  ...["1.10", "2.50", "7.0", "1.", "+49", "1e5", "00012.5"].flatMap((cell) => [
    { what: `the cell ${cell}`, content: `id,a\n1,${cell}`, message: /line 2, .*a:text.*a:number/ },
    {
      what: `the cell ${cell} for a stored number`,
      content: `id,a\n1,${cell}`,
      hints: STORED_NUMBERS,
      message: /a:text/,
    },
  ]),
  { what: "a mark that only other columns show", content: "id;p;a\n1;2,5;1.200", message: /column "a": .*--decimal/ },
  {
    what: "surplus digits in a column of numbers",
    content: "id,a\n1,3.3333333333333333",
    hints: { given: types({ a: "number" }) },
    message: /rounded/,
  },
  { what: "surplus digits in JSON", content: "id,a:json\n1,[19.989999999999998436]", message: /rounded/ },
  { what: "spaces around a text", content: "id,a\n1, x", message: /line 2, .*--keep-whitespace/ },
  { what: "an article number", content: "id,a\n1,12E3", message: /line 2, .*may be a code/ },
  {
    what: "microseconds",
    content: "id,a:date\n1,2024-03-01 10:00:00.123456+00",
    message: /line 2, .*only milliseconds/,
  },
  { what: "a time without a zone", content: "id,a\n1,2024-03-01 10:00:00", message: /line 2, .*--time-zone/ },
  { what: "a skipped time", content: "id,a\n1,2024-03-31 02:30", hints: BERLIN, message: /line 2, .*skip this/ },
  { what: "a repeated time", content: "id,a\n1,2024-10-27 02:30", hints: BERLIN, message: /line 2, .*repeat this/ },
  { what: "a short row after CRLF in a cell", content: 'id,a\r\n\r\n1,"a\r\nb" \r\n2', message: /line 5: the row/ },
  { what: "two decimal marks", content: "id;a\n1;1,5\n2;1.5", message: /line 3, column "a"/ },
  { what: "a date as a count of days", content: "id,dueDate\n1,47503", message: /line 2, .* is no date/ },
  { what: "a rounded code", content: "id,ean\n1,4.00638E+12", message: /line 2, .*--column ean:text/ },
  {
    what: "a local date",
    content: "id,a\n1,01/02/2030",
    message: /line 2, column "a": .*--date-order dmy.*--column a:text/,
  },
  { what: "a declared local date", content: "id,a:date\n1,13.02.2030", message: /line 2, .*--date-order/ },
  {
    what: "a day against its order",
    content: "id,a:date\n1,13/02/2030",
    hints: { dateOrder: "mdy" },
    message: /line 2, .* must be a date/,
  },
  { what: "a year of two digits", content: "id,a\n1,1 Mar 24", message: /line 2, .*--column a:text/ },
  {
    what: "a named day that does not exist",
    content: "id,a:date\n1,30 Feb 2030",
    message: /line 2, .* must be a date/,
  },
  {
    what: "a named day with a skipped time",
    content: "id,a\n1,31 Mar 2024 2:30",
    hints: BERLIN,
    message: /line 2, .*skip this/,
  },
  { what: "a day that does not exist", content: "id,a:date\n1,2030-02-30", message: /line 2, .* must be a date/ },
  { what: "a word among numbers", content: "id,a\n1,1\n2,N/A\n3,3", message: /line 3, .* is no number/ },
  { what: "a number that would be rounded", content: "id:number\n9007199254740993", message: /line 2, .*rounded/ },
  {
    what: "another spelling of a stored field",
    content: "id,Due Date\n1,x",
    hints: { stored: types({ dueDate: "date" }) },
    message: /line 1: .*Rename it to "dueDate", or to "Due Date:text"/,
  },
]) {
  test(`CSV with ${what} is refused with line and cause`, async () => {
    await assert.rejects(read(content, hints), { code: "BAD_OPTION", message });
  });
}

const AS_NUMBER = { given: types({ a: "number" }) };

for (const { what, content, hints, values } of [
  { what: "a mark that its column shows", content: "id;a\n1;1,234\n2;3,5", values: [1.234, 3.5] },
  { what: "a given mark", content: "id;p;a\n1;2,5;1.200", hints: { mark: "," }, values: [1200] },
  { what: "a mark for each column", content: "id;p:number;a\n1;1.1;2,5", values: [2.5] },
  { what: "commas between commas", content: 'id,a\n1,"19,99"', hints: AS_NUMBER, values: [19.99] },
  { what: "prices by choice", content: "id,a\n1,1.500\n2,2.50", hints: AS_NUMBER, values: [1.5, 2.5] },
  {
    what: "versions by choice",
    content: "id,a\n1,1.9\n2,1.10",
    hints: { given: types({ a: "text" }) },
    values: ["1.9", "1.10"],
  },
  { what: "keys as R writes them", content: "a\n99999\n1e+05", hints: { key: "a" }, values: [99_999, 100_000] },
  { what: "declared padded numbers", content: "id,a:number\n1,01\n2,007\n3,2.50", values: [1, 7, 2.5] },
  { what: "padded codes", content: "id,a\n1,007\n2,12", values: ["007", "12"] },
  { what: "long integers", content: "id,a\n1,9007199254740993\n2,1", values: ["9007199254740993", "1"] },
  {
    what: "words among times without a zone",
    content: "id,a\n1,2024-03-01 10:00:00\n2,never",
    values: ["2024-03-01 10:00:00", "never"],
  },
  { what: "doubles", content: "id,a\n1,1.0e+20\n2,1.5e-07\n3,0.10000000000000001", values: [1e20, 1.5e-7, 0.1] },
  {
    what: "numbers by choice",
    content: "id,a\n1,007\n2,-Inf\n3,NaN",
    hints: { given: types({ a: "number" }) },
    values: [7, -Infinity, NaN],
  },
  { what: "SQL's booleans", content: "id,a:boolean\n1,t\n2,f\n3,1\n4,0", values: [true, false, true, false] },
  { what: "t and f without a type", content: "id,a\n1,t\n2,f", values: ["t", "f"] },
  {
    what: "SQL's timestamps",
    content:
      "id,a:date\n1,2024-12-31 23:59:59.999000+00\n2,1880-01-01 00:53:28+00:53:28\n3,2024-07-01 02:00:00.5\n4,2024-07-01 00:00-0330",
    hints: BERLIN,
    values: ["2024-12-31T23:59:59.999Z", "1880-01-01", "2024-07-01T00:00:00.500Z", "2024-07-01T03:30Z"].map(
      (iso) => new Date(iso),
    ),
  },
  {
    what: "the day first",
    content: "id,a\n1,01/03/2024",
    hints: { dateOrder: "dmy" },
    values: [new Date("2024-03-01")],
  },
  {
    what: "the month first",
    content: "id,a\n1,1/3/2024 8:30",
    hints: { dateOrder: "mdy", ...BERLIN },
    values: [new Date("2024-01-03T07:30Z")],
  },
  { what: "words among named days", content: "id,a\n1,1 Mar 2024\n2,never", values: ["1 Mar 2024", "never"] },
  {
    what: "words that end with a year",
    content: "id,a\n1,Room 1 2024\n2,March 2024",
    values: ["Room 1 2024", "March 2024"],
  },
  { what: "a day as the key", content: "a\n2012-01-01", hints: { key: "a" }, values: ["2012-01-01"] },
  { what: "NULL and the empty text", content: 'id,a\n1,\n2,""', values: [undefined, ""] },
  { what: "quotes around everything", content: '"id","a"\n"1",""', values: [undefined] },
  {
    what: "apostrophes in JSON",
    content: `id,a\n1,"""x;'=y"""`,
    hints: { given: types({ a: "json" }) },
    values: ["x;'=y"],
  },
]) {
  test(`CSV with ${what} is read`, async () => {
    assert.deepEqual(
      (await read(content, hints)).map(({ a }) => a),
      values,
    );
  });
}

test("a column is the field of exactly its name", async () => {
  assert.deepEqual(await read("id,ID\n1,2"), [{ id: 1, ID: 2 }]);
  const stored = types({ zipCode: "text" });
  assert.deepEqual(await read("id,zip_code:text\n1,x", { stored }), [{ id: 1, zip_code: "x" }]);
});

for (const { what, numeral, value, refusal } of [
  { what: "a last zero", numeral: "2.50", value: 2.5 },
  { what: "a double as C prints it", numeral: "0.10000000000000001", value: 0.1 },
  { what: "a double as SQLite prints it", numeral: "19.989999999999998436", refusal: /rounded/ },
  { what: "an average of PostgreSQL", numeral: "-3.3333333333333333", refusal: /rounded/ },
  { what: "an amount whose cents a double lacks", numeral: "1234567890123456.78", refusal: /rounded/ },
  { what: "a long integer", numeral: "9007199254740993", refusal: /rounded/ },
  { what: "an underflow", numeral: "1e-400", refusal: /rounded to 0/ },
]) {
  test(`CSV, JSON and rooms treat ${what} alike`, async () => {
    const file = join(folder, "rooms");
    writeFileSync(file, ["a", "b"].map((key) => `{"key":"${key}","state":${numeral}}`).join("\n"));
    for (const readNumber of [
      async () => (await read(`id,a:number\n1,${numeral}`))[0].a,
      async () => [...(await read(`{"a":{"$set":[${numeral}]}}`, { isJson: true }))[0].a][0],
      async () => decodeCbor((await readRooms(file, false))[0].record[0]),
      async () => parseArgument("command", numeral),
    ]) {
      if (refusal === undefined) assert.equal(await readNumber(), value);
      else await assert.rejects(readNumber(), { code: "BAD_OPTION", message: refusal });
    }
  });
}

test("text as PostgreSQL writes it is kept, or the refusal names the option that keeps it", async () => {
  const unit = fc.oneof(piece, fc.constantFrom("\r", "\r\n", "\n\uFEFF"));
  const value = fc.option(fc.string({ unit, maxLength: 3 }), { nil: undefined });
  const copy = (cell) => (cell !== undefined && /^$|[",\r\n]/u.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);
  const property = fc.property(value, value, fc.boolean(), async (a, b, keepWhitespace) => {
    const hints = { given: types({ a: "text", b: "text" }), keepWhitespace };
    const result = await read(`id,a,b\n${[1, copy(a), copy(b)].join()}\n`, hints).catch((error) => error);
    if (result instanceof Error && !keepWhitespace) assert.match(result.message, /--keep-whitespace/);
    else assert.deepEqual([result[0].a, result[0].b], [a, b]);
  });
  await fc.assert(property, { seed: 1, numRuns: 400 });
});

test("a numeral that is accepted can be printed again from its value", async () => {
  const numeral = fc
    .tuple(fc.constantFrom("", "-", "0", "-0"), fc.bigInt(0n, 10n ** 22n), fc.nat(20), fc.nat(20))
    .map(([prefix, digits, length, scale]) => {
      const fraction = String(digits).slice(length + 1, length + scale);
      return prefix + String(digits + 1n).slice(0, length + 1) + (fraction === "" ? "" : `.${fraction}1`);
    });
  const outcomes = new Set();
  const property = fc.property(numeral, fc.constantFrom({}, STORED_NUMBERS, { isJson: true }), async (cell, hints) => {
    const content = hints.isJson ? `\n{"a":${cell}}` : `id,a\n1,${cell}`;
    const result = await read(content, hints).then(
      ([{ a }]) => a,
      (error) => error,
    );
    outcomes.add(result instanceof Error ? "refused" : typeof result);
    if (result instanceof Error) assert.match(result.message, /line 2/);
    else if (String(result) !== cell) assert.equal(result.toFixed(cell.split(".")[1]?.length), cell);
  });
  await fc.assert(property, { seed: 1, numRuns: 400 });
  const expected = ["refused", "string", "number"];
  assert.deepEqual(
    [...outcomes].filter((each) => !expected.includes(each)),
    [],
  );
  assertCoverage(outcomes.size === expected.length, `only ${[...outcomes].join(", ")} occurred`);
});

test("an import of rooms refuses a number that would be rounded, but not its digits in a text", async () => {
  const file = join(folder, "rooms");
  writeFileSync(file, '{"key":"a", "state":["\\"1e-400",1.50]}\n{"key":"b","state":[1e-400]}');
  await assert.rejects(readRooms(file, false), { message: /line 2.*rounded to 0.*Nothing was imported/ });
});

test("the type of a column comes from the flag, the header, stored records, and the cells, in this order", async () => {
  const stored = new Map(["a", "b", "c"].map((field) => [field, field === "c" ? "text" : "date"]));
  const records = await read("id,a:number,b:number,c,d\n1,1,1,1,'=null", { given: new Map([["a", "text"]]), stored });
  assert.deepEqual(records, [{ id: 1, a: "1", b: 1, c: "1", d: "'=null" }]);
});

test("JSON that would lose something is refused", () => {
  const parse = (json) => parseRecord({ file: "f", text: json, line: 7 });
  assert.deepEqual(parse('{ "user_id": 1, "userId": 2.0 }'), { user_id: 1, userId: 2 });
  assert.throws(() => parse('{"a":1,"a":2}'), /line 7, "a": this field is there twice/);
  assert.throws(() => parse('{"a":9007199254740993}'), /line 7: .*rounded/);
  assert.throws(() => parse('{"a":{"$date":"2030-01-20 08:30"}}'), /line 7: .*its zone/);
  assert.throws(() => parse('{"a":[1234567890123456.78]}'), /line 7: .*rounded/);
  assert.throws(() => parse('{"a":1e-400}'), /line 7: .*rounded to 0/);
  assert.throws(() => parse("5"), /line 7: expected one JSON object/);
});
