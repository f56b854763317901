import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

/** Returns the paths of all pages of the manual, from the root of the repository or of the installed package. */
export function pagesIn(root: string): string[] {
  const names = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(".md")).map((name) => `docs/${name}`);
}

/** Returns the heading to which a Markdown viewer jumps for an anchor: the first one that yields it. */
export function findHeading(page: string, anchor: string): string | undefined {
  const headings = [...readFileSync(page, "utf8").matchAll(/^#+ (.+)$/gm)].map((match) => match[1]!);
  return headings.find((heading) => anchorOf(heading) === anchor);
}

function anchorOf(heading: string): string {
  const kept = heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "");
  return kept.replaceAll(" ", "-");
}

/** Returns the links of these pages that lead to no file, or to no heading. */
export function findBrokenLinks(root: string, pages: readonly string[]): string[] {
  const broken: string[] = [];
  for (const page of pages) {
    const text = readFileSync(join(root, page), "utf8");
    for (const [, link] of text.matchAll(/\]\(([^)\s]+)\)/g)) {
      if (/^[a-z]+:/.test(link!)) continue;
      const [file, anchor] = link!.split("#");
      const target = file === "" ? join(root, page) : resolve(root, dirname(page), file!);
      const isBroken =
        !existsSync(target) ||
        (anchor !== undefined && target.endsWith(".md") && findHeading(target, anchor) === undefined);
      if (isBroken) broken.push(`${page}: ${link}`);
    }
  }
  return broken;
}
