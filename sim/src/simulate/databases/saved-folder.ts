/** A copy of a server's data, from which each run begins. Only the files that a run has changed are copied back. */
import { constants, copyFileSync, lstatSync, mkdirSync, readdirSync, rmSync, utimesSync } from "node:fs";
import type { Workspace } from "./workspace.ts";

/** Each unchanged file has this modification time, so that any write shows, however coarse the file system's clock is. */
const UNCHANGED_SECONDS = 1_000_000_000;

/** By name. A file is null. */
type Tree = ReadonlyMap<string, Tree | null>;

export class SavedFolder {
  readonly #workspace: Workspace;
  readonly #folder: string;
  readonly #copy: string;
  readonly #tree: Tree;

  constructor(workspace: Workspace, folder: string) {
    this.#workspace = workspace;
    this.#folder = folder;
    this.#copy = workspace.pathOf("saved");
    this.#tree = save(folder, this.#copy);
  }

  restore(): void {
    this.#restore("", this.#tree);
  }

  #restore(path: string, tree: Tree): void {
    const present = new Set(readdirSync(this.#folder + path));
    for (const name of present) if (!tree.has(name)) rmSync(`${this.#folder}${path}/${name}`, { recursive: true });
    for (const [name, subtree] of tree) {
      const target = `${this.#folder}${path}/${name}`;
      if (subtree !== null) {
        if (!present.has(name)) this.#workspace.addFolder(target);
        this.#restore(`${path}/${name}`, subtree);
      } else if (!present.has(name) || lstatSync(target).mtimeMs !== 1000 * UNCHANGED_SECONDS) {
        rmSync(target, { force: true });
        copyFileSync(`${this.#copy}${path}/${name}`, target, constants.COPYFILE_EXCL);
        this.#workspace.handOver(target);
        utimesSync(target, UNCHANGED_SECONDS, UNCHANGED_SECONDS);
      }
    }
  }
}

function save(folder: string, copy: string): Tree {
  const tree = new Map<string, Tree | null>();
  mkdirSync(copy, { mode: 0o700 });
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const [source, target] = [`${folder}/${entry.name}`, `${copy}/${entry.name}`];
    if (entry.isDirectory()) tree.set(entry.name, save(source, target));
    else if (entry.isFile()) {
      copyFileSync(source, target);
      utimesSync(source, UNCHANGED_SECONDS, UNCHANGED_SECONDS);
      tree.set(entry.name, null);
    } else throw new Error(`${source} is a link, as for a tablespace. Keep all data in the server's own folder`);
  }
  return tree;
}
