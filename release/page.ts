import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, transform } from "esbuild";
import { FOR_BROWSERS } from "./for-browsers.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/**
 * Builds `dist/page.html`, the live page of a node. The file contains its script, its style and the
 * client library, so a browser loads nothing else.
 */
export async function buildPage(): Promise<void> {
  const source = join(root, "packages/server/page");
  const read = (file: string): string => readFileSync(file, "utf8");
  const { outputFiles } = await build({
    ...FOR_BROWSERS,
    entryPoints: [join(source, "main.ts")],
    minify: true,
    legalComments: "none",
  });
  const sheets = [
    join(root, "node_modules/uplot/dist/uPlot.min.css"),
    join(source, "style.css"),
    join(source, "sites.css"),
  ];
  const style = sheets.map(read).join("");
  const { code } = await transform(style, { loader: "css", minify: true });
  const licence = read(join(root, "node_modules/uplot/LICENSE"));
  const parts: Readonly<Record<string, string>> = {
    STYLE: code,
    // "</script" would end the script early.
    SCRIPT: `/* The plots are drawn by uPlot.\n${licence}*/\n${outputFiles[0]!.text.replaceAll("</script", "<\\/script")}`,
  };
  const html = read(join(source, "index.html")).replace(/\/\*! (\w+) \*\//gu, (_, name: string) => parts[name]!);
  mkdirSync(join(root, "dist"), { recursive: true });
  const file = join(root, "dist/page.html");
  // Another process may read the file now, so replace it in one step.
  writeFileSync(`${file}.${process.pid}`, html);
  renameSync(`${file}.${process.pid}`, file);
}
