/**
 * The system calls of one life on the private files of its host. The host reads the real files, and keeps its changes in memory.
 *
 * Each change has three steps:
 * 1. It checks for errors, in the order of Linux. As for root, permissions are not checked.
 * 2. It takes a step, at which a fault may end the life.
 * 3. It changes the inodes, and records in the journal how to undo that.
 *
 * Invariant: nothing here writes to a real file.
 */
import { constants } from "node:fs";
import { fail } from "./errors.ts";
import {
  type Attributes,
  type FileSystem,
  followsOnOpen,
  hasFlags,
  isWithin,
  type OpenFile,
  type Status,
  WRITE_FLAGS,
} from "./file-system.ts";
import { createStatus, Directory, File, type Inode, Link } from "./inodes.ts";
import { OverlayFile, setAttributes, type Writer } from "./overlay-file.ts";
import { isDots, type Location, type Tree } from "./tree.ts";

const { O_CREAT, O_DIRECTORY, O_EXCL, O_TRUNC, S_IFDIR, S_IFLNK, S_IFREG, X_OK } = constants;

export class Overlay implements FileSystem {
  readonly #writer: Writer;
  readonly #tree: Tree;

  constructor(writer: Writer) {
    this.#writer = writer;
    this.#tree = writer.volume.tree;
  }

  open(path: string, flags: number, mode: number): OpenFile {
    const follows = followsOnOpen(flags);
    if (hasFlags(flags, O_CREAT)) {
      const at = this.#tree.locate(path, follows);
      if (at.endsInSlash && !isDots(at.name)) fail("EISDIR");
      if (at.inode === null) {
        const created = new File(this.#createStatus(S_IFREG | (mode & 0o7777 & ~this.#writer.umask())), null);
        this.#create(at, created);
        return new OverlayFile(this.#writer, created, flags);
      }
      if (hasFlags(flags, O_EXCL)) fail("EEXIST");
    }
    const inode = this.#tree.find(path, follows !== false);
    if (inode instanceof Directory) {
      if ((flags & WRITE_FLAGS) !== 0) fail("EISDIR");
    } else if (hasFlags(flags, O_DIRECTORY)) fail("ENOTDIR");
    else if (!(inode instanceof File)) fail(inode instanceof Link ? "ELOOP" : "ENXIO");
    if (hasFlags(flags, O_TRUNC)) new OverlayFile(this.#writer, inode, constants.O_WRONLY).truncate(0);
    return new OverlayFile(this.#writer, inode, flags);
  }

  stat(path: string, follows: boolean): Status {
    return this.#tree.find(path, follows).stat();
  }

  access(path: string, mode: number): void {
    const inode = this.#tree.find(path, true);
    if (hasFlags(mode, X_OK) && inode instanceof File && (inode.status.mode & 0o111) === 0) fail("EACCES");
  }

  list(path: string): string[] {
    const inode = this.#tree.find(path, true);
    return inode instanceof Directory ? inode.list() : fail("ENOTDIR");
  }

  readlink(path: string): string {
    const inode = this.#tree.find(path, false);
    return inode instanceof Link ? inode.target : fail("EINVAL");
  }

  realpath(path: string): string {
    return this.#tree.find(path, true).path;
  }

  mkdir(path: string, mode: number): void {
    const at = this.#tree.locate(path, false);
    if (at.inode !== null) fail("EEXIST");
    this.#create(at, new Directory(this.#createStatus(S_IFDIR | (mode & 0o1777 & ~this.#writer.umask())), null));
  }

  mkdtemp(prefix: string): string {
    for (;;) {
      const suffix = this.#writer.volume.nextTemporaryName();
      if (this.#tree.locate(prefix + suffix, false).inode !== null) continue;
      this.mkdir(prefix + suffix, 0o700);
      return suffix;
    }
  }

  symlink(target: string, path: string): void {
    if (target === "") fail("ENOENT");
    this.#create(this.#locateFree(path), new Link(this.#createStatus(S_IFLNK | 0o777), target));
  }

  link(from: string, to: string): void {
    const inode = this.#tree.find(from, false);
    const at = this.#locateFree(to);
    if (inode instanceof Directory) fail("EPERM");
    this.#create(at, inode);
  }

  rename(from: string, to: string): void {
    const source = this.#tree.locate(from, false);
    const target = this.#tree.locate(to, false);
    const { inode } = source;
    if (isDots(source.name) || isDots(target.name)) fail("EBUSY");
    if (inode === null) fail("ENOENT");
    if (!(inode instanceof Directory) && (source.endsInSlash || target.endsInSlash)) fail("ENOTDIR");
    if (source.path === target.path || inode === target.inode) return;
    if (isWithin(target.path, source.path)) fail("EINVAL");
    if (isWithin(source.path, target.path)) fail("ENOTEMPTY");
    if (target.inode instanceof Directory) {
      if (!(inode instanceof Directory)) fail("EISDIR");
      if (target.inode.list().length > 0) fail("ENOTEMPTY");
    } else if (target.inode !== null && inode instanceof Directory) fail("ENOTDIR");
    this.#writer.takeStep({ verb: "renames", path: target.path, from: source.path });
    this.#relink("the rename to", inode, source, target);
  }

  unlink(path: string): void {
    const at = this.#tree.locate(path, false);
    if (at.inode === null) fail("ENOENT");
    if (at.inode instanceof Directory) fail("EISDIR");
    if (at.endsInSlash) fail("ENOTDIR");
    this.#remove(at, at.inode);
  }

  rmdir(path: string): void {
    const at = this.#tree.locate(path, false);
    if (isDots(at.name)) fail(at.name === "." ? "EINVAL" : "ENOTEMPTY");
    if (!(at.inode instanceof Directory)) fail(at.inode === null ? "ENOENT" : "ENOTDIR");
    if (at.inode.list().length > 0) fail("ENOTEMPTY");
    this.#remove(at, at.inode);
  }

  setAttributes(path: string, follows: boolean, attributes: Attributes): void {
    setAttributes(this.#writer, this.#tree.find(path, follows), attributes);
  }

  #locateFree(path: string): Location {
    const at = this.#tree.locate(path, false);
    if (at.inode !== null) fail("EEXIST");
    if (at.endsInSlash) fail("ENOENT");
    return at;
  }

  #createStatus(mode: number): Status {
    return createStatus(this.#writer.volume.nextInodeNumber(), mode, this.#writer.wallMs());
  }

  #create(at: Location, inode: Inode): void {
    this.#writer.takeStep({ verb: "creates", path: at.path });
    this.#relink("the creation of", inode, null, at);
  }

  #remove(at: Location, inode: Inode): void {
    this.#writer.takeStep({ verb: "removes", path: at.path });
    this.#relink("the removal of", inode, at, null);
  }

  /** Removes the name `from` and adds the name `to`, in one atomic change. */
  #relink(what: string, inode: Inode, from: Location | null, to: Location | null): void {
    const { volume, wallMs, changed } = this.#writer;
    const locations = [from, to].filter((at) => at !== null);
    // The test may reuse the real name.
    if (to !== null && inode instanceof File && !inode.isChanged) inode.load();
    const undos = locations.flatMap((at) => [
      at.parent.set(at.name, at === to ? inode : null),
      at.parent.update({ mtimeMs: wallMs(), ctimeMs: wallMs() }),
    ]);
    undos.push(inode.update({ ctimeMs: wallMs() }));
    inode.path = locations.at(-1)!.path;
    volume.journal.addMetadata({
      what,
      path: inode.path,
      inodes: [inode, ...locations.map(({ parent }) => parent)],
      undo() {
        for (const undo of undos.reverse()) undo();
        inode.path = locations[0]!.path;
      },
    });
    for (const { path } of locations) changed("rename", path);
  }
}
