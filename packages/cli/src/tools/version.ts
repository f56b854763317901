import { readFileSync } from "node:fs";

import type { Command } from "commander";

import { packageFile } from "@quorate/server/package-file";
import { print } from "../shared/output.ts";

/** Adds the command `quorate version`. */
export function addVersion(program: Command): void {
  program.command("version").action(() => {
    const { version } = JSON.parse(readFileSync(packageFile("package.json"), "utf8")) as { readonly version: string };
    print(version);
  });
}
