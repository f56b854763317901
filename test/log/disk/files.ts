import { type DiskFile, MemoryDisk } from "@quorate/log";
import { Turns } from "../turns.ts";

/** Returns a disk with the open file `f`, whose bytes are all 1. */
export function made(bytes: number): { turns: Turns; disk: MemoryDisk; file: DiskFile } {
  const turns = new Turns();
  const disk = new MemoryDisk({ runLater: turns.later });
  const file = turns.finish<DiskFile>((done) =>
    disk.create("f", bytes, (_, length) => new Uint8Array(length).fill(1), done),
  );
  return { turns, disk, file };
}

export function write(turns: Turns, file: DiskFile, position: number, bytes: number, value: number): void {
  turns.finish<void>((done) => file.write(position, [new Uint8Array(bytes).fill(value)], done));
}

/** Injects a fault into each operation of these kinds. */
export function failing(fault, ...kinds) {
  return ({ kind }) => (kinds.includes(kind) ? { kind: fault, position: 0 } : null);
}
