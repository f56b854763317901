import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const LIBRARIES = [
  "pino",
  "zod",
  "lodash",
  "date-fns",
  "fast-check",
  "express",
  "fastify",
  "axios",
  "ws",
  "cbor-x",
  "typescript",
];

/** Writes a project that has `quorate` and some libraries installed. Returns the URL of its first file. */
export function writeProject(t: TestContext, files: Readonly<Record<string, string>>): URL {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "quorate modules ")));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  if (!("node_modules/quorate/index.js" in files)) symlinkSync(ROOT, join(folder, "node_modules/quorate"));
  for (const name of LIBRARIES) symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
  return pathToFileURL(join(folder, Object.keys(files)[0]!));
}
