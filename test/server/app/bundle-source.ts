import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { bundleApp } from "@quorate/server";

/** Bundles `source` as the file app.ts of a temporary folder, which also has `others`. */
export function bundleSource(t, source, others = {}) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-app-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries({ "app.ts": source, ...others })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return bundleApp(join(folder, "app.ts"));
}

/** Returns the source of a room `r`. The expressions become its methods `m0`, `m1` and so on, one in each line from 3 on. */
export function sourceOf(expressions, fields = "state: 0", constants = "") {
  const methods = expressions.map((expression, index) => `m${index}: (c, input) => ${expression},`);
  const head = `import { cached, refuse, room } from "quorate"; ${constants}\nexport const r = room({ name: "r", ${fields}, methods: {`;
  return `${head}\n${methods.join("\n")}\n} });`;
}
