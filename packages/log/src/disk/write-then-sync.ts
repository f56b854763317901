import type { QuorateError } from "@quorate/base";
import type { DiskFile, Done } from "./disk.ts";

/** Implements `writeThrough` as a write and a sync, for systems that offer nothing faster. */
export function writeThenSync(
  file: Pick<DiskFile, "write" | "sync">,
  position: number,
  bytes: Uint8Array,
  done: Done,
): void {
  file.write(position, [bytes], (error: QuorateError | null) => {
    if (error !== null) done(error, undefined);
    else file.sync(done);
  });
}
