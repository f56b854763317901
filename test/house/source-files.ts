import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const root = resolve(fileURLToPath(new URL("../..", import.meta.url)));

/** Returns the source files in a folder, without those of installed packages. */
export function sourceFiles(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((file) => /\.[cm]?[jt]sx?$/u.test(file) && !/(?:^|[/\\])(?:node_modules|dist)[/\\]/u.test(file))
    .map((file) => `${folder}/${file}`);
}
