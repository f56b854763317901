/**
 * Lets the CommonJS build load Node's modules and its libraries even after esbuild has bundled it into an ES module.
 *
 * Such a bundle has neither `require` nor `__filename`. esbuild replaces each `require` of a module of Node, ours and
 * those in `ws` and `cbor-x`, with a function that calls the global `require`, or throws if there is none. So the loader
 * defines that global, but only in such a bundle, and only while an external module loads.
 *
 * A second build as ES modules would not help: the libraries would still call `require`, and a program could get two
 * copies of the error classes.
 */
import { sep } from "node:path";

/** The place of {@link LOADER} in `dist/`. */
export const LOADER_FILE = "chunks/loader.js";

export const LOADER = `// An ES module that esbuild has bundled lacks \`require\` and \`__filename\`. This file stands in for them.
const mainFile = () => process.getBuiltinModule("node:path").resolve(process.argv[1] ?? "main");

let hasRequire = true;
try {
  require("node:module");
} catch {
  hasRequire = false;
}

function loadExternal(load) {
  if (hasRequire) return load();
  globalThis.require = process.getBuiltinModule("node:module").createRequire(mainFile());
  try {
    return load();
  } finally {
    delete globalThis.require;
  }
}

module.exports = { loadExternal, mainFile };
`;

/** What esbuild makes of an import of an external module. The `require` must stay literal, so that bundlers follow it. */
const EXTERNAL_IMPORT = /^(var \w+ = (?:__toESM\()?)(require\("[^."][^"]*"\))/gmu;

const MODULE_URL = `const moduleUrl = loadExternal(() => require("node:url")).pathToFileURL(typeof __filename === "string" ? __filename : mainFile()).href;\n`;

/**
 * Routes the external imports of a file through the loader, and defines `moduleUrl` if the file uses it.
 *
 * @param code - CommonJS that esbuild has made of an ES module.
 * @param loaderPath - relative to the folder of that file.
 */
export function withLoader(code: string, loaderPath: string): string {
  const routed =
    (/\bmoduleUrl\b/u.test(code) ? MODULE_URL : "") + code.replace(EXTERNAL_IMPORT, "$1loadExternal(() => $2)");
  if (routed === code) return code;
  return `const { loadExternal, mainFile } = require("./${loaderPath.replaceAll(sep, "/")}");\n${routed}`;
}
