import { fileURLToPath } from "node:url";
import type { BuildOptions } from "esbuild";

/** What the builds of the client library and of the live page have in common. */
export const FOR_BROWSERS: BuildOptions & { readonly write: false } = {
  absWorkingDir: fileURLToPath(new URL("..", import.meta.url)),
  bundle: true,
  format: "esm",
  conditions: ["quorate-source"],
  tsconfig: fileURLToPath(new URL("../tsconfig.base.json", import.meta.url)),
  platform: "browser",
  target: "es2025",
  // The main build of cbor-x tries `new Function`, which a Content-Security-Policy reports.
  alias: { "cbor-x": "cbor-x/index-no-eval" },
  write: false,
};
