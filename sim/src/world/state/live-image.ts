import { QuorateError } from "@quorate/base";
import { type Composite, readWholeImage } from "@quorate/machine";

let isReading = false;

/** Whether a checker is reading from a disk. No fault may hit such a read, or be triggered by it. */
export function isCheckerReading(): boolean {
  return isReading;
}

/** Whether some rows of a state are only on disk. A checker must then read it by `readLiveImage` or `readAside` alone. */
export function isCold({ rows }: Composite): boolean {
  return rows?.isWhole === false;
}

/** Returns the image of a replica's state, or why its rows cannot be read. The replica notices nothing. */
export function readLiveImage(composite: Composite): Uint8Array | QuorateError {
  return readAside(composite, () => {
    const image = composite.image();
    try {
      return readWholeImage({ next: (bytesMax) => image.next(bytesMax), release: () => undefined });
    } finally {
      image.release();
    }
  });
}

/** Runs `read`, which may use images and frozen tables of the state. Returns its result, or why rows cannot be read. */
export function readAside<T>(composite: Composite, read: () => T): T | QuorateError {
  isReading = true;
  try {
    return read();
  } catch (thrown) {
    if (!isCold(composite) || !(thrown instanceof QuorateError)) throw thrown;
    // A fault may have damaged a file, or deleted it.
    if ("file" in thrown.detail || thrown.detail["operation"] === "open") return thrown;
    throw thrown;
  } finally {
    isReading = false;
  }
}
