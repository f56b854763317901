import * as fs from "node:fs";
import { join } from "node:path";
import { argument, QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { diskFailed, folderInUse } from "../disk/disk-errors.ts";
import { toDiskError } from "./errno.ts";
import { findHolder } from "./folder-claim.ts";
import { readAll } from "./write-all.ts";

/**
 * Creates a read-only disk for the files in `folder`. It never writes there, so the folder may be
 * on a read-only medium. Operations that would change anything fail.
 *
 * Its `claim` does not lock the folder. It only fails if the folder does not exist (`BAD_OPTION`),
 * or if a running process holds it (`FOLDER_IN_USE`).
 */
export function createReadOnlyNodeDisk(folder: string): Disk {
  argument.checkArguments("createReadOnlyNodeDisk", { folder: argument.text(1) }, arguments);
  const fullPathOf = (path: string): string => join(folder, path);
  return {
    claim(done) {
      findHolder(folder).then(
        (holder) => done(holder === null ? null : folderInUse(folder, holder.pid, holder.host), () => undefined),
        (error: NodeJS.ErrnoException) => {
          const isMissing = error.code === "ENOENT" || error.code === "ENOTDIR";
          done(
            isMissing ? createMissingFolderError(folder) : toDiskError("look at", folder, 0, error),
            () => undefined,
          );
        },
      );
    },
    buffer: (bytes) => new Uint8Array(bytes),
    list(path, done) {
      fs.readdir(fullPathOf(path), (error, names) => {
        if (error?.code === "ENOENT") done(null, []);
        else if (error !== null) done(diskFailed("list", path, 0, error), []);
        else done(null, names.sort());
      });
    },
    open(path, done) {
      fs.open(fullPathOf(path), "r", (error, descriptor) => {
        if (error !== null) return done(toDiskError("open", path, 0, error), undefined as never);
        fs.fstat(descriptor, (statError, stat) => {
          if (statError === null) return done(null, new ReadOnlyFile(path, descriptor, stat.size));
          fs.close(descriptor, () => done(diskFailed("open", path, 0, statError), undefined as never));
        });
      });
    },
    create: (path, _bytes, _fill, done) => refuse("create", path, (error) => done(error, undefined as never)),
    remove: (path, done) => refuse("remove", path, (error) => done(error, undefined)),
    rename: (from, _to, done) => refuse("rename", from, (error) => done(error, undefined)),
  };
}

function refuse(operation: string, path: string, done: (error: QuorateError) => void): void {
  setImmediate(done, diskFailed(operation, path, 0, "the folder was opened for reading only"));
}

class ReadOnlyFile implements DiskFile {
  readonly path: string;
  readonly bytes: number;
  readonly #descriptor: number;

  constructor(path: string, descriptor: number, bytes: number) {
    this.path = path;
    this.#descriptor = descriptor;
    this.bytes = bytes;
  }

  write(_position: number, _parts: readonly Uint8Array[], done: Done): void {
    refuse("write", this.path, (error) => done(error, undefined));
  }

  writeThrough(_position: number, _bytes: Uint8Array, done: Done): void {
    refuse("write", this.path, (error) => done(error, undefined));
  }

  sync(done: Done): void {
    refuse("sync", this.path, (error) => done(error, undefined));
  }

  truncate(_bytes: number, done: Done): void {
    refuse("truncate", this.path, (error) => done(error, undefined));
  }

  read(position: number, bytes: number, done: Done<Uint8Array>): void {
    const buffer = new Uint8Array(Math.max(0, Math.min(bytes, this.bytes - position)));
    readAll(this.#descriptor, buffer, position, (error, count) => {
      if (error === null) done(null, buffer.subarray(0, count));
      else done(toDiskError("read", this.path, position + count, error), buffer);
    });
  }

  close(done: Done): void {
    fs.close(this.#descriptor, (error) => {
      done(error === null || error === undefined ? null : diskFailed("close", this.path, 0, error), undefined);
    });
  }
}

function createMissingFolderError(folder: string): QuorateError {
  return new QuorateError(
    "BAD_OPTION",
    `there is no folder ${folder}: name the data folder of one node, for example .quorate/1`,
    { outcome: "not-applied", detail: { folder } },
  );
}
