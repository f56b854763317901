/** Resolves paths in the inodes of one host, as path_resolution(7) describes. */
import { isAbsolute, join, parse, sep } from "node:path";
import { fail } from "./errors.ts";
import type { Following } from "./file-system.ts";
import { Directory, type Inode, Link, mirror } from "./inodes.ts";
import { realFs } from "./real-files.ts";

const LINKS_MAX = 40;
const NAME_BYTES_MAX = 255;
const SEPARATOR = sep === "/" ? "/" : /[\\/]/u;

/** Where a path leads. Its last name need not exist. */
export interface Location {
  /** Without links and dots. */
  readonly path: string;
  readonly parent: Directory;
  /** May be `.` or `..`. */
  readonly name: string;
  readonly inode: Inode | null;
  readonly endsInSlash: boolean;
  /** Whether the host sees something else there than the real file system has. */
  readonly isChanged: boolean;
}

export class Tree {
  /** Windows has one for each drive. */
  readonly #roots = new Map<string, Directory>();

  get isChanged(): boolean {
    return [...this.#roots.values()].some((root) => root.isChanged);
  }

  /** Copies the changed inodes. The copy finds the others in the real file system again. */
  copy(): Tree {
    const tree = new Tree();
    const copies = new Map<Inode, Inode>();
    for (const [path, root] of this.#roots) if (root.isChanged) tree.#roots.set(path, root.copy(copies) as Directory);
    return tree;
  }

  /** A quick test, without system calls, for a path without dots. */
  mayBeChanged(absolute: string): boolean {
    let inode: Inode | undefined = this.#roots.get(parse(absolute).root);
    for (const name of namesOf(absolute)) {
      if (!(inode instanceof Directory && inode.isChanged)) break;
      if (inode.hasSet(name)) return true;
      inode = inode.findMirrored(name);
    }
    return inode instanceof Link || inode?.isChanged === true;
  }

  locate(absolute: string, follows: Following): Location {
    let ancestors = [this.#rootOf(absolute)];
    const names = namesOf(absolute);
    let endsInSlash = absolute.endsWith(sep);
    let isChanged = false;
    let links = 0;
    for (;;) {
      const name = names.shift() ?? ".";
      const parent = ancestors.at(-1)!;
      if (Buffer.byteLength(name) > NAME_BYTES_MAX) fail("ENAMETOOLONG");
      if (name === ".." && ancestors.length > 1) ancestors.pop();
      const inode = isDots(name) ? ancestors.pop()! : parent.find(name);
      const path = join(parent.path, name);
      if (inode !== null) inode.path = path;
      isChanged ||= parent.hasSet(name);
      const followsLast = follows === "until-slash" ? !endsInSlash : follows;
      if (inode instanceof Link && (followsLast || names.length > 0)) {
        links += 1;
        if (links > LINKS_MAX) fail("ELOOP");
        if (isAbsolute(inode.target)) ancestors = [this.#rootOf(inode.target)];
        endsInSlash ||= names.length === 0 && inode.target.endsWith(sep);
        names.unshift(...namesOf(inode.target));
      } else if (names.length === 0) {
        return { path, parent, name, inode, endsInSlash, isChanged: isChanged || inode?.isChanged === true };
      } else if (inode instanceof Directory) ancestors.push(inode);
      else fail(inode === null ? "ENOENT" : "ENOTDIR");
    }
  }

  /** Fails unless the path exists. */
  find(absolute: string, follows: boolean): Inode {
    const { inode, endsInSlash } = this.locate(absolute, follows || absolute.endsWith(sep));
    if (inode === null) fail("ENOENT");
    if (endsInSlash && !(inode instanceof Directory)) fail("ENOTDIR");
    return inode;
  }

  #rootOf(absolute: string): Directory {
    const path = parse(absolute).root;
    return this.#roots.getOrInsertComputed(path, () =>
      Object.assign(mirror(path, realFs.statSync(path)) as Directory, { path }),
    );
  }
}

export function isDots(name: string): boolean {
  return name === "." || name === "..";
}

function namesOf(path: string): string[] {
  const names = path.slice(parse(path).root.length).split(SEPARATOR);
  return names.filter((name) => name !== "");
}
