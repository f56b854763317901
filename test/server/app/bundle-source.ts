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
