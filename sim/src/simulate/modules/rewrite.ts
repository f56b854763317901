/**
 * Rewrites JavaScript into a function of a `Loader` (compile.ts), which each life calls. V8 can inline all that it adds.
 *
 * - An imported variable becomes a call of the exporter's getter. So bindings are live, and cycles behave as in Node.
 * - A built-in global such as `Math` becomes a variable of the wrapper, which is refreshed if the life replaces it.
 * - Any other global becomes a call of a getter that prefers the life's own value.
 * - Wherever code goes on after an exception or a wait, a guard halts it if its process is dead.
 * - CommonJS is then wrapped as Node wraps it. An ES module becomes a generator, whose first step hands out the getters
 *   of its exports, and whose second step runs it.
 */
import { type AnyNode, parse } from "acorn";
import { Declarations, type Links } from "./declarations.ts";
import { applyEdits, type Edit, type EditedCode } from "./edits.ts";
import { BUILT_IN_GLOBALS } from "./own-globals.ts";
import { countCallbacks, findReferences, type Reference } from "./references.ts";

const LOADER = "$quorateLoader";
const GLOBALS = `${LOADER}.globals`;
const GUARD = `${LOADER}.guard`;
const UNTOUCHED = ["arguments", "eval", "undefined", "NaN", "Infinity"];
/** A hybrid is an ES module that may use `require`, as TypeScript does that is compiled to CommonJS. */
const PARAMETERS = {
  commonjs: ["require", "module", "__filename", "__dirname", "exports"],
  hybrid: ["require", "module", "__filename", "__dirname"],
  module: [],
};

export type Dialect = "commonjs" | "hybrid" | "module";

export interface ModuleShape extends Links {
  readonly reassigned: ReadonlySet<string>;
  readonly hasTopLevelAwait: boolean;
}

/** @throws SyntaxError */
export function rewrite(text: string, dialect: Dialect): EditedCode & { readonly shape: ModuleShape } {
  const sourceType = dialect === "commonjs" ? "commonjs" : "module";
  const program = parse(text, { ecmaVersion: "latest", sourceType, preserveParens: true });
  const { free, ofLoader, resumptions, declared, reassigned, hasTopLevelAwait } = findReferences(program);
  const { edits, specifiers, imports, exports, stars } = new Declarations(program, declared);
  const shape = { specifiers, imports, exports, stars, reassigned, hasTopLevelAwait };
  const given = new Set([...UNTOUCHED, ...PARAMETERS[dialect]]);
  // The code in a direct `eval` may use these too.
  const globals = new Set(["process", "global", "globalThis"]);
  for (const reference of free) {
    const { name } = reference.node;
    if (imports.has(name)) edits.push(replace(reference, useImport(reference)));
    else if (!given.has(name)) {
      globals.add(name);
      if (!BUILT_IN_GLOBALS.has(name) || reference.usage === "write")
        edits.push(replace(reference, useGlobal(reference)));
    }
  }
  for (const { type, start, end } of ofLoader) {
    if (type === "MetaProperty") edits.push({ start, end, text: `${LOADER}.meta` });
    else edits.push({ start, end: start + "import".length, text: `${LOADER}.import` });
  }
  if (text.startsWith("#!")) edits.push({ start: 0, end: 2, text: "//" });
  const head =
    dialect === "commonjs" ? "return function (exports, require, module, __filename, __dirname) {" : headOf(shape);
  const start = `(function (${[LOADER, ...PARAMETERS[dialect]].join()}) { ${declareGlobals([...globals])} ${head}`;
  const { code, shifts } = applyEdits(text, [{ start: 0, end: 0, text: start }, ...listGuards(resumptions), ...edits]);
  return { code: `${code}\n} })`, shifts, shape };
}

/** `nodes` has the outer ones first. Where edits meet, inner guards close first, and outer ones open first. */
function listGuards(nodes: readonly AnyNode[]): Edit[] {
  const openings: Edit[] = [];
  const closings: Edit[] = [];
  const surround = ({ start, end }: AnyNode, before: string, after: string): void => {
    openings.push({ start, end: start, text: before });
    closings.push({ start: end, end, text: after });
  };
  // A library may evaluate the text of a function elsewhere.
  const check = `{ if (typeof ${LOADER} === "object") ${GUARD}.pass();`;
  for (const node of nodes) {
    if (node.type === "TryStatement") {
      for (const block of [node.handler?.body, node.finalizer]) if (block) surround(block, check, "}");
    } else if (node.type === "CallExpression") {
      for (const each of node.arguments.slice(0, countCallbacks(node)))
        if (each.type !== "SpreadElement") surround(each, `${GUARD}.wrap(`, ")");
    } else if (node.type === "ForOfStatement") surround(node.body, check, "}");
    else surround(node, `${GUARD}.pass((${GUARD}.pass(), `, "))");
  }
  return [...closings.reverse(), ...openings];
}

function replace({ node: { start, end, name }, isShorthand }: Reference, text: string): Edit {
  return { start, end, text: isShorthand ? `${name}: ${text}` : text };
}

function getterOf(name: string): string {
  return `${name}$live`;
}

/** Elsewhere, a parenthesis could continue a previous line that has no semicolon. */
function callGetter({ node, usage }: Reference): string {
  return usage === "construct" ? `(${getterOf(node.name)}())` : `${getterOf(node.name)}()`;
}

/** An assignment goes to the read-only `name` of the getter, and so throws a TypeError as in Node. */
function useImport(reference: Reference): string {
  return reference.usage === "write" ? `${getterOf(reference.node.name)}.name` : callGetter(reference);
}

function useGlobal(reference: Reference): string {
  const { node, usage, isStrict } = reference;
  if (usage === "write") return `${GLOBALS}.holderOf("${node.name}", ${isStrict}).${node.name}`;
  return usage === "probe" ? `${GLOBALS}.view.${node.name}` : callGetter(reference);
}

function declareGlobals(names: readonly string[]): string {
  const builtIn = names.filter((name) => BUILT_IN_GLOBALS.has(name)).join();
  const getters = names
    .filter((name) => !BUILT_IN_GLOBALS.has(name))
    .map((name) => `const ${getterOf(name)} = () => "${name}" in ${GLOBALS}.own ? ${GLOBALS}.own.${name} : ${name};`);
  return `var ${builtIn}; ${GLOBALS}.follow(() => ({ ${builtIn} } = ${GLOBALS}.view)); ${getters.join("")}`;
}

/** An async generator would deliver its first value too late, so the getters leave through a callback. */
function headOf({ imports, exports, hasTopLevelAwait }: ModuleShape): string {
  const locals = new Set([...exports.values()].filter((local) => typeof local === "string"));
  const getters = [...locals].map((local) => `["${local}", () => ${local}]`).join();
  const imported = [...imports.keys()].map(getterOf).join();
  const link = `$quorateLink([${getters}], (getters) => { [${imported}] = getters; });`;
  const variables = imported === "" ? "" : `var ${imported};`;
  return `return ${hasTopLevelAwait ? "async " : ""}function* ($quorateLink) { "use strict"; ${variables} ${link} yield;`;
}
