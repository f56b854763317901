import { MemoryDisk } from "@quorate/log";

/** A disk in memory. While `faults.error` is set, no file can be opened or removed. */
export function fakeDisk() {
  const disk = new MemoryDisk({ runLater: queueMicrotask });
  const faults = { error: null as Error | null, attempts: 0 };
  for (const name of ["open", "remove"]) {
    const usual = disk[name].bind(disk);
    disk[name] = (path: string, done) => (
      faults.attempts++,
      faults.error === null ? usual(path, done) : done(faults.error)
    );
  }
  return { disk, faults };
}
