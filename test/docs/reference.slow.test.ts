import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { INVARIANTS } from "@quorate/sim";
import * as quorate from "quorate";
import { API_FOLDER, apiPages } from "../../site/api-pages.ts";
import { errorsPage, OUTCOMES } from "../../site/errors-page.ts";
import { faultsPage } from "../../site/faults-page.ts";
import { limitsPage } from "../../site/limits-page.ts";
import { readRules, rulesPage } from "../../site/rules-page.ts";
import { finished } from "../quorate/command.ts";
import { ROOT } from "../runner/find.ts";
import { findHeading } from "./pages.ts";
import { exampleFolder } from "./run-examples.ts";

const OUT_OF_DATE = "the page is out of date. Run: npm run docs -- --no-site";
const read = (file) => readFileSync(join(ROOT, file), "utf8");
const sourcesIn = (folder) =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !/(?:^|\/)(?:node_modules|dist)\//u.test(file))
    .map((file) => ({ file: `${folder}/${file}`, text: read(`${folder}/${file}`) }));
const sources = ["packages", "sim"].flatMap(sourcesIn);

test("the pages on error codes, faults, limits and rules say what the source says", () => {
  assert.equal(read("docs/reference/errors.md"), errorsPage(), OUT_OF_DATE);
  assert.equal(read("docs/reference/faults.md"), faultsPage(), OUT_OF_DATE);
  assert.equal(read("docs/reference/limits.md"), limitsPage(), OUT_OF_DATE);
  assert.equal(read("docs/internals/rules.md"), rulesPage(ROOT), OUT_OF_DATE);
});

const CODE_AND_OUTCOME = /new QuorateError\(\s*"(\w+)",(?:(?!\{\s*outcome\b).)*\{\s*outcome: "([\w-]+)"/gsu;

test("the page on error codes has each outcome with which the packages create an error", () => {
  const created = sources
    .filter(({ file }) => file.startsWith("packages/"))
    .flatMap(({ text }) => [...text.matchAll(CODE_AND_OUTCOME)]);
  assert.ok(created.length > 100);
  const missing = created.filter(([, code, outcome]) => OUTCOMES[code]?.includes(outcome) === false);
  assert.deepEqual([...new Set(missing.map(([, code, outcome]) => `${code} ${outcome}`))], []);
});

/** Returns the rules and invariants that the comments of a file cite. */
function citationsIn(text) {
  const comments = (text.match(/^[ \t]*(?:\/\*\*[\s\S]*?\*\/|\/\/.*$)/gmu) ?? [])
    .join(" ")
    .replaceAll(/\s+(?:\*|\/\/) /gu, " ");
  const rules = [
    ...comments.matchAll(/\b(standby |deploy |actor |sqlite )?rules? (\d+(?:(?:,| and| to) \d+)*)/giu),
  ].flatMap(([, kind = "", numbers]) => numbers.match(/\d+/gu).map((number) => `${kind.toLowerCase()}rule ${number}`));
  return [...rules, ...(comments.match(/(?<![\w"-])(?!V8)[A-Z]\d{1,2}\b/gu) ?? [])];
}

test("each rule and invariant that a comment cites is defined, with one meaning", () => {
  const names = [...readRules(ROOT), ...Object.keys(INVARIANTS)];
  assert.equal(new Set(names).size, names.length);
  // The checker of histories names anomalies and transactions as the literature does: G2, T1.
  const citing = sources.filter(({ file }) => !file.startsWith("packages/check/"));
  const unknown = citing.flatMap(({ file, text }) =>
    citationsIn(text).flatMap((name) => (names.includes(name) ? [] : [`${file}: ${name}`])),
  );
  assert.deepEqual(unknown, []);
});

test("citations are found in lists and across lines", () => {
  const source = "/**\n * See standby\n * rules 7 and 9 (T12).\n */\n// Rule 3, in V8.\nconst A1 = 0;";
  assert.deepEqual(citationsIn(source), ["standby rule 7", "standby rule 9", "rule 3", "T12"]);
});

/** Returns the example in the comment that opens the shipped declarations of each entry point. */
function examplesOfEntryPoints() {
  const entries = Object.entries(JSON.parse(read("package.json")).exports).filter(
    ([path]) => path !== "./package.json",
  );
  return entries.map(([path, target]) => {
    const name = `quorate${path.slice(1)}`;
    const declarations = read(target.default.replace(/\.js$/u, ".d.ts")).replaceAll(/^ \* ?/gmu, "");
    const [, example = ""] = /^\/\*\*\n.+@example\n```ts\n(.*?)```/su.exec(declarations) ?? [];
    assert.ok(example.includes(`from "${name}";`), `${name} must open with a comment whose example imports it`);
    for (const [page] of declarations.matchAll(/docs\/\S+\.md/gu)) assert.ok(existsSync(join(ROOT, page)), page);
    return example;
  });
}

/** Returns the examples in comments that are whole programs. */
function examplesOfComments() {
  const texts = sources.map(({ text }) => text.replaceAll(/^ +\* ?/gmu, ""));
  return texts.flatMap((text) =>
    [...text.matchAll(/@example\n```ts\n(import .*?)```/gsu)].map(([, example]) => example),
  );
}

const apiFiles = () => readdirSync(join(ROOT, API_FOLDER)).map((name) => `${API_FOLDER}/${name}`);

/** Returns the text below a heading of the API, up to the next heading. */
function apiSection(heading) {
  const sections = apiFiles().flatMap((file) => read(file).split(/^#+ /mu));
  return sections.find((section) => section.startsWith(`\`${heading}\`\n`)) ?? "";
}

test("the pages on the API say what the source says", async () => {
  const pages = await apiPages(ROOT);
  assert.deepEqual([`${API_FOLDER}.md`, ...apiFiles()].sort(), [...pages.keys()].sort(), OUT_OF_DATE);
  const stale = [...pages].filter(([page, text]) => read(page) !== text).map(([page]) => page);
  assert.deepEqual(stale, [], `${stale.join(", ")}: ${OUT_OF_DATE}`);
});

test("the API has signatures, links to their types, and options with their defaults", () => {
  assert.match(read(`${API_FOLDER}.md`), /\(api\/locks\.md#qlockacquire\)/u);
  assert.match(apiSection("q.lock.acquire"), /names: string.*\): Promise<HeldLock>;.*\(#acquireoptions\)/su);
  assert.match(apiSection("AcquireOptions"), /^\| `delayMs\?` \| `number` \| The lock delay.* \| 1,000 \|$/mu);
  assert.match(apiSection("AcquireOptions"), /members of \[`CallOptions`\]/u);
  assert.match(apiSection("SimulationOptions"), /^\| `seeds\?` /mu, "it has the options that it inherits");
  assert.match(apiSection("PersistentMap.from"), /^static from</mu);
});

test("each link to a name of the API leads to that name, and not to one that differs in case or dots", () => {
  const links = [`${API_FOLDER}.md`, ...apiFiles()].flatMap((file) =>
    [...read(file).matchAll(/\[(`[^`]+`)\]\(([\w/.-]*)#([\w-]+)\)/gu)].map(([, name, page, anchor]) => {
      const target = page === "" ? join(ROOT, file) : join(ROOT, dirname(file), page);
      return { file, name, heading: findHeading(target, anchor) };
    }),
  );
  assert.ok(links.length > 500);
  assert.deepEqual(
    links.filter(({ name, heading }) => heading?.startsWith(name) !== true),
    [],
  );
});

test("the API omits deprecated exports and hidden members", () => {
  assert.doesNotMatch(read(`${API_FOLDER}.md`), /`(?:saveFolder|REVISION_JUMP|causalPast)`/u);
  assert.notEqual(apiSection("held.release"), "");
  assert.equal(apiSection("held.handleStatus"), "");
});

test("each entry point and each main function has an example, which compiles", async () => {
  // Classes, an old name, and what `q.machine`, `q.keyed` and `whileLeader` are made of.
  const others = /^[A-Z]|^(?:saveFolder|machineClient|keyedClient|election)$/u;
  const main = Object.entries(quorate)
    .filter(([name, value]) => typeof value === "function" && !others.test(name))
    .map(([name]) => name);
  const members = ["q.kv", "q.lock", "q.log", "q.replicate", "q.seed"];
  assert.deepEqual(
    [...main, ...members, "simulate", "machineSuite", "storeSuite"].filter(
      (name) => !apiSection(name).includes("Example:"),
    ),
    [],
  );
  await using folder = exampleFolder();
  const examples = new Set([...examplesOfEntryPoints(), ...examplesOfComments()]);
  const shown = apiFiles().flatMap((file) => [...read(file).matchAll(/^```ts\n(import .*?)```/gmsu)]);
  assert.deepEqual(
    shown.map(([, example]) => example).filter((example) => !examples.has(example)),
    [],
    "each program on the pages is compiled",
  );
  for (const [index, example] of [...examples].entries()) writeFileSync(join(folder.path, `${index}.ts`), example);
  writeFileSync(join(folder.path, "tsconfig.json"), `{ "extends": "../template/tsconfig.json", "include": ["."] }`);
  const compiled = await finished(spawn("npx", ["tsc", "-p", folder.path]));
  assert.equal(compiled.code, 0, compiled.stdout);
});
