import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";

import { freePorts } from "quorate";

import { sampleRows } from "../../abridged.ts";
import { type Ended, finished } from "../../quorate/command.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

/** A machine that exists only if `condition` holds. */
const machine = (head: string, condition: string, exported = "export const m ="): string => `
  import { fromReducer } from "quorate";
  ${head}
  if (!(${condition})) throw new Error("wrong value");
  ${exported} fromReducer({ name: "m", version: 1, initial: 0, apply: (s: number) => [s, s] });`;

const FILES = {
  "tsconfig.json": JSON.stringify({ compilerOptions: { paths: { "@/*": ["./*"] }, useDefineForClassFields: false } }),
  "price.ts": "export type Cents = number; export const PRICE: Cents = 20;",
  "tax.json": "3",
  "total.ts": `import { Cents, PRICE } from "./price.js"; export const TOTAL: Cents = 2 * PRICE;`,
  "enum.ts": machine("enum Start { Zero }", "Start.Zero === 0"),
  "nested.ts": machine(`import { TOTAL } from "./total.ts";`, "TOTAL === 40"),
  "type.ts": machine(`import { Cents } from "./price.ts";`, "true"),
  "imports.ts": machine(
    `import { TOTAL } from "./total"; import { PRICE } from "@/price"; import tax from "./tax.json";`,
    "TOTAL + PRICE + tax === 63",
  ),
  // Node's type stripping would run this file, and define the field.
  "fields.ts": machine("class Seat { owner?: string }", `!("owner" in new Seat())`, "export default"),
  "await.ts": machine(`import { PRICE } from "./price.ts";`, "(await PRICE) === 20"),
  // It runs only as CommonJS.
  "dirname.ts": machine("", "__dirname.length > 0"),
  "broken.ts": machine("const = 1;", "true"),
  "throws.ts": machine(`console.error("it runs"); throw new Error("Top-level await");`, "true"),
};

/** Makes a project whose packages are symbolic links, as with pnpm or `npm link`. */
function makeProject(context: TestContext, packages: readonly string[]) {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-typescript-"));
  context.after(() => rmSync(cwd, { recursive: true }));
  const store = join(cwd, "store/node_modules");
  for (const folder of [store, join(cwd, "node_modules")]) mkdirSync(folder, { recursive: true });
  for (const name of readdirSync(join(ROOT, "node_modules")))
    if (name !== "tsx" && name !== "quorate") symlinkSync(join(ROOT, "node_modules", name), join(store, name));
  for (const name of ["package.json", "bin", "dist"])
    cpSync(join(ROOT, name), join(store, "quorate", name), { recursive: true });
  symlinkSync(join(store, "quorate"), join(cwd, "node_modules/quorate"));
  for (const name of packages) symlinkSync(join(ROOT, "node_modules", name), join(cwd, "node_modules", name));
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);
  /** Starts a node whose log goes to a socket, and stops it once it serves. */
  return async (file: string, type?: string): Promise<Ended> => {
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ type }));
    const [port] = await freePorts(1);
    const args = `serve --cluster c --id 1 --data ${file}-${type} --peers 1=127.0.0.1:${port} --machine ${file}`;
    const node = spawn(process.execPath, ["node_modules/quorate/bin/quorate.js", ...args.split(" ")], { cwd });
    const ended = finished(node);
    await Promise.race([once(node.stdout, "data"), ended]);
    node.kill();
    return ended;
  };
}

test("without tsx, --machine says what to do about TypeScript that Node cannot run", async (context) => {
  const serve = makeProject(context, []);
  for (const file of sampleRows(["enum.ts", "nested.ts", "type.ts"], 2))
    assert.match((await serve(file, "module")).stderr, /\.ts cannot be imported: .*npm install tsx/u);
  assert.doesNotMatch((await serve("absent.ts")).stderr, /tsx/u);
});

test("with a linked tsx, --machine loads ordinary TypeScript, and obeys tsconfig.json", async (context) => {
  const serve = makeProject(context, ["tsx"]);
  const projects = [
    { file: "enum.ts", type: "commonjs" },
    { file: "nested.ts", type: "module" },
    { file: "imports.ts", type: "module" },
    { file: "imports.ts" },
    { file: "fields.ts", type: "module" },
    { file: "await.ts" },
    { file: "dirname.ts" },
  ];
  for (const { file, type } of sampleRows(projects, 2)) {
    const { stdout, stderr } = await serve(file, type);
    assert.match(stdout, /node 1 serves/u, `${file}, type ${type}: ${stderr}`);
  }
});

test("with tsx, --machine names the place of a syntax error, and runs a file that throws only once", async (context) => {
  const serve = makeProject(context, ["tsx"]);
  assert.match((await serve("broken.ts")).stderr, /broken\.ts:3:8: ERROR: Expected identifier/u);
  assert.match((await serve("throws.ts")).stderr, /^it runs\n.*throws\.ts cannot be imported: Top-level await.*\n$/u);
});
