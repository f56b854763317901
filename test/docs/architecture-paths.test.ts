import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { parseSync, Visitor } from "oxc-parser";

const root = new URL("../../", import.meta.url);
const page = readFileSync(new URL("ARCHITECTURE.md", root), "utf8");

const sectionOf = (what: string): string =>
  new RegExp(`^## Life of an? ${what}\\n([\\s\\S]*?)^## `, "m").exec(page)![1]!;
const stagesOf = (what: string): string[] =>
  sectionOf(what)
    .split(/^\d+\. /m)
    .slice(1);

/** Returns the functions that a stage links to. `callsNext`: an arrow leads to the next one. */
function functionsOf(stage: string): { name: string; file: string; callsNext: boolean }[] {
  return [...stage.matchAll(/\[`([^`]+)`\]\(([^)]+)\)(\s+→)?/g)].map(([, name, file, arrow]) => ({
    name: name!,
    file: file!,
    callsNext: arrow !== undefined,
  }));
}

/** Returns the source of each function, method or property with this name in a file. */
function bodiesOf(file: string, name: string): readonly string[] {
  const source = readFileSync(fileURLToPath(new URL(file, root)), "utf8");
  const bodies: string[] = [];
  const note = (
    key: { readonly type: string; readonly name?: string } | null,
    node: { start: number; end: number },
  ): void => {
    const found = key?.type === "PrivateIdentifier" ? `#${key.name}` : key?.name;
    if (found === name) bodies.push(source.slice(node.start, node.end));
  };
  type Key = Parameters<typeof note>[0];
  new Visitor({
    MethodDefinition: (node) => note(node.key as Key, node),
    PropertyDefinition: (node) => note(node.key as Key, node),
    Property: (node) => note(node.key as Key, node),
    FunctionDeclaration: (node) => note(node.id, node),
    VariableDeclarator: (node) => note(node.id as Key, node),
  }).visit(parseSync(file, source).program);
  return bodies;
}

test("the life of a write has eight stages, and one diagram that shows each of them", () => {
  const [section, stages] = [sectionOf("write"), stagesOf("write")];
  assert.equal(stages.length, 8);
  const diagrams = [...section.matchAll(/^```mermaid\n([\s\S]*?)^```/gm)];
  assert.equal(diagrams.length, 1);
  for (let number = 1; number <= stages.length; number++) assert.ok(diagrams[0]![1]!.includes(` ${number}. `));
});

test("each stage names functions that are in their files, and that call each other as the arrows say", () => {
  const wrong: string[] = [];
  const stages = ["write", "deployed call", "insert", "transaction", "move", "failover"].flatMap(stagesOf);
  for (const [index, functions] of stages.map(functionsOf).entries()) {
    if (functions.length === 0) wrong.push(`stage ${index + 1} names no function`);
    for (const [at, { name, file, callsNext }] of functions.entries()) {
      const bodies = bodiesOf(file, name);
      const callee = functions[at + 1]?.name;
      // Skip the function's own name, which may be that of the callee.
      const calls = (body: string): boolean => body.slice(body.indexOf("(")).includes(`${callee}(`);
      if (bodies.length === 0) wrong.push(`${file} has no ${name}`);
      else if (callsNext && !bodies.some(calls)) wrong.push(`${name} of ${file} does not call ${callee}`);
    }
  }
  assert.deepEqual(wrong, []);
});

test("the READMEs of the packages name functions that are in their files", () => {
  for (const folder of ["packages/paxos", "packages/log", "packages/kv", "packages/lock", "sim"]) {
    const links = functionsOf(readFileSync(new URL(`${folder}/README.md`, root), "utf8"));
    const functions = links.filter(({ name, file }) => file.endsWith(".ts") && !name.endsWith(".ts"));
    assert.notEqual(functions.length, 0, folder);
    for (const { name, file } of functions)
      assert.notEqual(bodiesOf(`${folder}/${file}`, name).length, 0, `${folder}/${file} has no ${name}`);
  }
});
