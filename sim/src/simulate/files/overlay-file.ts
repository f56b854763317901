/** An open file or directory of an overlay. */
import { constants } from "node:fs";
import { fail } from "./errors.ts";
import { type Attributes, type ChangeListener, hasFlags, type OpenFile, type Status, typeOf } from "./file-system.ts";
import { File, type Inode } from "./inodes.ts";
import { realFs } from "./real-files.ts";
import type { FileStep } from "./settings.ts";
import type { Volume } from "./volume.ts";

const { O_APPEND, O_DSYNC, O_RDWR, O_SYNC, O_WRONLY } = constants;

/** One life as the author of changes. */
export interface Writer {
  readonly volume: Volume;
  readonly umask: () => number;
  readonly wallMs: () => number;
  /** Precedes each change. Throws if the life is dead afterwards. */
  readonly takeStep: (step: FileStep) => void;
  /** Follows each read of a file that the host has changed. */
  readonly noteRead: (path: string, bytes: Uint8Array) => void;
  readonly changed: ChangeListener;
}

export class OverlayFile implements OpenFile {
  readonly #writer: Writer;
  readonly #inode: Inode;
  readonly #flags: number;
  /** The real file that has the content. It stays readable if the test removes it. */
  #backing: { readonly path: string; readonly fd: number } | null = null;
  #offset = 0;

  constructor(writer: Writer, inode: Inode, flags: number) {
    this.#writer = writer;
    this.#inode = inode;
    this.#flags = flags;
    if (inode instanceof File && inode.backing !== null && !hasFlags(flags, O_WRONLY)) this.#openBacking(inode.backing);
  }

  get path(): string {
    return this.#inode.path;
  }

  read(target: Uint8Array, position: number | null): number {
    const file = this.#inode;
    if (hasFlags(this.#flags, O_WRONLY)) fail("EBADF");
    if (!(file instanceof File)) fail("EISDIR");
    const start = position ?? this.#offset;
    let count: number;
    if (file.backing === null) {
      const bytes = file.load().subarray(start, start + target.length);
      target.set(bytes);
      count = bytes.length;
      if (count > 0 || start === 0) this.#writer.noteRead(file.path, bytes);
    } else count = realFs.readSync(this.#openBacking(file.backing), target, 0, target.length, start);
    if (position === null) this.#offset += count;
    return count;
  }

  write(bytes: Uint8Array, position: number | null): number {
    const file = this.#findWritable() ?? fail("EBADF");
    const { length } = bytes;
    if (length === 0) return 0;
    this.#writer.takeStep({ verb: "writes to", path: file.path, bytes });
    const start = hasFlags(this.#flags, O_APPEND) ? file.size : (position ?? this.#offset);
    const undo = file.write(bytes, start);
    const tear = (share: number): void => {
      const kept = new Uint8Array(file.load().subarray(start, start + Math.floor(share * length)));
      undo();
      if (kept.length > 0) file.write(kept, start);
    };
    this.#writer.volume.journal.addData(file, { undo, tear });
    this.#noteModified();
    if (position === null) this.#offset = start + length;
    if (hasFlags(this.#flags, O_SYNC) || hasFlags(this.#flags, O_DSYNC)) this.sync();
    return length;
  }

  truncate(size: number): void {
    const file = this.#findWritable() ?? fail("EINVAL");
    this.#writer.takeStep({ verb: "truncates", path: file.path });
    this.#writer.volume.journal.addData(file, { undo: file.truncate(size) });
    this.#noteModified();
  }

  sync(beganMs?: number): void {
    this.#writer.takeStep({ verb: "syncs", path: this.path });
    this.#writer.volume.journal.sync(this.#inode, beganMs);
  }

  stat(): Status {
    return this.#inode.stat();
  }

  setAttributes(attributes: Attributes): void {
    setAttributes(this.#writer, this.#inode, attributes);
  }

  close(): void {
    if (this.#backing !== null) realFs.closeSync(this.#backing.fd);
    this.#backing = null;
  }

  #openBacking(path: string): number {
    if (this.#backing?.path !== path) {
      this.close();
      this.#backing = { path, fd: realFs.openSync(path, "r") };
    }
    return this.#backing.fd;
  }

  #findWritable(): File | undefined {
    return this.#inode instanceof File && (this.#flags & (O_WRONLY | O_RDWR)) !== 0 ? this.#inode : undefined;
  }

  #noteModified(): void {
    const { wallMs, changed } = this.#writer;
    this.#inode.update({ mtimeMs: wallMs(), ctimeMs: wallMs() });
    changed("change", this.path);
  }
}

export function setAttributes(writer: Writer, inode: Inode, given: Attributes): void {
  const { path, status } = inode;
  const fields: Partial<Status> = { ...given, ctimeMs: writer.wallMs() };
  if ("mode" in given) fields.mode = typeOf(status) | (given.mode & 0o7777);
  if (fields.uid === -1) fields.uid = status.uid;
  if (fields.gid === -1) fields.gid = status.gid;
  writer.takeStep({ verb: "sets attributes of", path });
  writer.volume.journal.addMetadata({ what: "the attributes of", path, inodes: [inode], undo: inode.update(fields) });
  writer.changed("change", path);
}
