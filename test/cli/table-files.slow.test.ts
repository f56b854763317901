import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import fc from "fast-check";
import { withInputFile } from "@quorate/io";
import { csvLine } from "@quorate/io/csv";
import { addTypes, showCell, showHeader } from "../../packages/cli/src/table/cells.ts";
import { readJsonLines, surveyCsv } from "../../packages/cli/src/table/read-records.ts";
import { parseRecord, showRecord } from "../../packages/cli/src/table/record-json.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-table-files-"));
after(() => rmSync(folder, { recursive: true }));

function read(content, { encoding, isJson, ...hints } = {}) {
  const file = join(folder, "in");
  writeFileSync(file, content);
  const all = { key: "id", given: new Map(), stored: new Map(), onProgress() {}, onGuessed() {}, ...hints };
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
  const property = fc.asyncProperty(fc.array(row, { minLength: 1, maxLength: 3 }), text, async (rows, name) => {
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

const CLEAN = 'id,name,zip,price,due\n1,"Café, €",01067,1234.5,2030-01-20\n2,"a\nb",80331,,\n';
const RECORDS = [
  { id: 1, name: "Café, €", zip: "01067", price: 1234.5, due: new Date("2030-01-20") },
  { id: 2, name: "a\nb", zip: "80331" },
];
const GERMAN = 'id;name;zip;price;due\n1;Café, €;01067;1.234,50;2030-01-20\n2;"a\nb";80331;;\n';
const WINDOWS = Buffer.from(CLEAN.replace("€", "\x80"), "latin1");

for (const { what, content, hints } of [
  { what: "nothing unusual", content: CLEAN },
  { what: "a byte order mark and CRLF", content: `\uFEFF${CLEAN.replaceAll("\n", "\r\n")}` },
  { what: "semicolons and decimal commas", content: GERMAN },
  { what: "a line sep=", content: `sep=;\n${GERMAN}` },
  { what: "tabs in UTF-16", content: Buffer.from(`\uFEFF${GERMAN.replaceAll(";", "\t")}`, "utf16le") },
  { what: "Windows-1252", content: WINDOWS, hints: { encoding: "windows-1252" } },
  { what: "blank rows", content: `\n${GERMAN};;;;\n \n` },
  { what: "spaces and an empty column", content: GERMAN.replaceAll(";", " ; ").replace("due", "due;") },
]) {
  test(`CSV with ${what} gives the clean records`, async () => {
    assert.deepEqual(await read(content, hints), RECORDS);
  });
}

for (const { what, content, hints, message } of [
  { what: "another encoding", content: WINDOWS, message: /line 2: .*Windows-1252/ },
  { what: "a title", content: `Report\n${CLEAN}`, message: /line 1: no column has the name of the key/ },
  { what: "a name twice", content: "id,a,a\n1,2,3", message: /line 1: two columns have the name "a"/ },
  { what: "a short row", content: `${CLEAN}3,x`, message: /line 5: the row has only 2 of the 5 cells/ },
  { what: "a long row", content: "id,a\n1,2,5", message: /line 2: cell 3, "5", has no name/ },
  { what: "an open quote", content: 'id,a\n1,"x\n2,y\n', message: /line 2: a quoted cell .* never ends/ },
  { what: "a stray quote", content: 'id,a\n1,x\n2,"y"z\n', message: /line 3: a quote is out of place/ },
  { what: "a doubtful decimal mark", content: "id;a\n1;1,234", message: /line 2, column "a": .* 1234 or 1.234/ },
  { what: "two decimal marks", content: "id;a\n1;1,5\n2;1.5", message: /line 3, column "a"/ },
  { what: "a date as a count of days", content: "id,dueDate\n1,47503", message: /line 2, .* is no date/ },
  { what: "a rounded code", content: "id,ean\n1,4.00638E+12", message: /line 2, .*--column ean:text/ },
  { what: "a local date", content: "id,a\n1,01/02/2030", message: /line 2, column "a": .*--column a:text/ },
  { what: "a day that does not exist", content: "id,a:date\n1,2030-02-30", message: /line 2, .* must be a date/ },
  { what: "a word among numbers", content: "id,a\n1,1\n2,N/A\n3,3", message: /line 3, .* is no number/ },
  { what: "a number that would be rounded", content: "id:number\n9007199254740993", message: /line 2, .*rounded/ },
  {
    what: "a misspelt name",
    content: "id,Due Date\n1,x",
    hints: { stored: new Map([["dueDate", "date"]]) },
    message: /line 1: .* is spelt "dueDate"/,
  },
]) {
  test(`CSV with ${what} is refused with line and cause`, async () => {
    await assert.rejects(read(content, hints), { code: "BAD_OPTION", message });
  });
}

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
  assert.throws(() => parse("5"), /line 7: expected one JSON object/);
});
