// Runs the command in the workspace: its build if that is up to date, otherwise its source, with
// tsx. Both run in this process, so that signals, exit codes and --inspect work.
import { createRequire, registerHooks } from "node:module";
import { isBuilt, isBundled } from "./is-built.mjs";

if (!isBuilt()) {
  const { register: registerTsx } = await import("tsx/esm/api");
  registerTsx();
  // With this condition, the packages of the workspace are loaded from src instead of dist.
  registerHooks({
    resolve: (specifier, context, next) =>
      next(specifier, { ...context, conditions: [...context.conditions, "quorate-source"] }),
  });
  await import(new URL("../packages/cli/src/main.ts", import.meta.url).href);
} else if (isBundled()) {
  // This is the build that is published. It starts faster than the many modules of the packages.
  createRequire(import.meta.url)("../dist/cli.js");
} else {
  await import(new URL("../packages/cli/dist/main.js", import.meta.url).href);
}
