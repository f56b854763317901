/** Turns the Markdown of the repository into a site. The pages stay written for a reader of the repository. */
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { runVitePress } from "./tools.ts";

const LINK = /(!?)\[((?:[^[\]]|\[[^[\]]*\])*)\]\((?![a-z]+:|#)([^)#\s]+)(#[^)\s]*)?\)/gu;
const INDEX = "docs/README.md";

interface SidebarItem {
  readonly text: string;
  readonly link?: string;
  readonly items?: readonly SidebarItem[];
}

/** Returns the folder of the site. */
export async function buildSite(root: string): Promise<string> {
  const pages = join(root, "site/build/pages");
  rmSync(pages, { recursive: true, force: true });
  cpSync(join(root, "site/public"), join(pages, "public"), { recursive: true });
  cpSync(join(root, "site/node_modules/mermaid/dist/mermaid.min.js"), join(pages, "public/mermaid.min.js"));
  copyLinkedPages(root, pages);
  writeFileSync(join(root, "site/build/sidebar.json"), JSON.stringify(sidebarOf(root)));
  await runVitePress(root);
  return join(root, "site/build/html");
}

/** Copies the README and all that it leads to. A browser shows source files as text, and a folder gets no link. */
function copyLinkedPages(root: string, pages: string): void {
  const found = new Set(["README.md"]);
  for (const page of found) {
    const relink = (whole: string, image: string, text: string, path: string, anchor: string = ""): string => {
      const target = posix.join(posix.dirname(page), path);
      if (statSync(join(root, target)).isDirectory()) return text;
      if (target.endsWith(".md")) {
        found.add(target);
        return `[${text}](/${placeOf(target)}${anchor})`;
      }
      cpSync(join(root, target), join(pages, image === "" ? `public/source/${target}.txt` : target));
      return image === "" ? `[${text}](/source/${target}.txt)` : whole;
    };
    const file = join(pages, placeOf(page));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, readFileSync(join(root, page), "utf8").replaceAll(LINK, relink));
  }
}

function placeOf(page: string): string {
  return page.replace(/README\.md$/u, "index.md");
}

/** The sidebar has the sections of the index, and the links in the first column of their tables. */
function sidebarOf(root: string): readonly SidebarItem[] {
  const sections = readFileSync(join(root, INDEX), "utf8").split(/^## /mu).slice(1);
  const groups = sections.map((section) => {
    const links = [...section.matchAll(/^\|[^|]*/gmu)].flatMap(([cell]) => [...cell.matchAll(LINK)]);
    const items = links.map(([, , text, path]) => ({
      text: text!,
      link: `/${placeOf(posix.join(posix.dirname(INDEX), path!))}`,
    }));
    return { text: section.slice(0, section.indexOf("\n")), items };
  });
  return groups.filter(({ items }) => items.length > 0);
}
