import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Installed } from "./guide-examples.ts";
import { NPM_FLAGS, ROOT, runIn, succeeds } from "./installed.ts";

/** The installed command has no esbuild, and is outside the project, like a global one. */
export function testBundler(installed: () => Installed): void {
  for (const { esbuild, what, says } of [
    { esbuild: null, what: "is told to install it", says: /needs esbuild .* has none\. .*npm install/u },
    { esbuild: "0.16.17", what: "is told that it is too old", says: /needs esbuild .* has version 0\.16\.17\./u },
    { esbuild: "0.17.19", what: "can bundle", says: /^quorate_\S+\n$/u },
  ]) {
    test(`a project with ${esbuild === null ? "no esbuild" : `esbuild ${esbuild}`} installs the release, and ${what}`, async (t) => {
      const project = mkdtempSync(join(tmpdir(), "quorate-bundler-"));
      t.after(() => rmSync(project, { recursive: true }));
      const { folder, tarball, bin } = installed();
      writeFileSync(
        join(project, "package.json"),
        JSON.stringify({ devDependencies: esbuild === null ? {} : { esbuild } }),
      );
      await succeeds(project, "npm", "install", ...NPM_FLAGS, join(folder, tarball));
      const app = join(project, "app.ts");
      copyFileSync(join(ROOT, "template/app.ts"), app);
      const { stdout, stderr } = await runIn(
        folder,
        bin,
        "token",
        "add",
        "web",
        "--app",
        app,
        "--tokens",
        join(project, "tokens.json"),
      );
      assert.match(stdout + stderr, says);
    });
  }
}
