import { concatenate } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import { logCorrupt } from "../errors.ts";
import { ReadDriver, type ReadFile, type Reads } from "../format/file-reads.ts";
import { ChunkEncoder } from "../format/image-chunks.ts";
import { countRowChunkBytes, readWhole } from "../format/read-snapshot.ts";
import type { Snapshot } from "./snapshot-chain.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);

/**
 * Converts a snapshot of format 2 into a file of format 1 while a client downloads it. Clients can
 * check that format, it has no replaced rows, and damage shows on the node that can repair it. For that, a snapshot of
 * format 1 passes through here too, and comes out as it is.
 */
export class BackupReader {
  readonly bytesTotal: number;
  readonly #snapshot: Snapshot;
  readonly #driver: ReadDriver<void>;
  /** The bytes from `#from` to `#end`. A client may ask for the last part again. */
  #pieces: Uint8Array[] = [];
  #from = 0;
  #end = 0;
  #state: "idle" | "reading" | "failed" = "idle";

  constructor(snapshot: Snapshot, cluster: string, readFile: ReadFile) {
    const newest = snapshot.files[0]!.parts[0];
    this.bytesTotal = newest === undefined ? snapshot.bytes : newest.imageEnd + countRowChunkBytes(newest);
    this.#snapshot = snapshot;
    this.#driver = new ReadDriver(this.#convert(cluster), readFile);
  }

  /** Whether `read` can go on at `position`. A new reader must read all bytes before it. */
  isAt(position: number): boolean {
    return this.#state === "idle" && !this.#snapshot.isReplaced && this.#from <= position && position <= this.#end;
  }

  /** `done` may run at once. After an error, the reader is of no use. No bytes mean that the snapshot is gone. */
  read(position: number, bytesMax: number, done: Done<Uint8Array>): void {
    const end = Math.min(this.bytesTotal, position + bytesMax);
    const pin = this.#snapshot.pin("backup");
    const isEnough = (): boolean => {
      // A download that begins in the middle must not collect all that comes before.
      this.#dropBefore(position);
      return this.#end >= end;
    };
    this.#state = "reading";
    this.#driver.run(isEnough, (error) => {
      pin.release();
      this.#state = error === null ? "idle" : "failed";
      done(this.#snapshot.isReplaced ? null : error, error === null ? this.#slice(position, end) : NO_BYTES);
    });
  }

  *#convert(cluster: string): Reads<void> {
    const { head, files } = this.#snapshot;
    const encoder = new ChunkEncoder(cluster, head);
    this.#append([encoder.header]);
    yield* readWhole(files, cluster, (chunk) => this.#append(encoder.encode(chunk)));
    const last = encoder.encode(NO_BYTES);
    if (encoder.end !== this.bytesTotal)
      throw logCorrupt(files[0]!.path, files[0]!.bytes, "the rows are not those that the footer counts");
    this.#append(last);
  }

  #append(pieces: readonly Uint8Array[]): void {
    for (const piece of pieces) {
      this.#pieces.push(piece);
      this.#end += piece.length;
    }
  }

  #dropBefore(position: number): void {
    let count = 0;
    for (; count < this.#pieces.length && this.#from + this.#pieces[count]!.length <= position; count++)
      this.#from += this.#pieces[count]!.length;
    this.#pieces = this.#pieces.slice(count);
  }

  #slice(position: number, end: number): Uint8Array {
    let from = this.#from;
    return concatenate(
      this.#pieces.map((piece) => {
        const offset = from;
        from += piece.length;
        return piece.subarray(Math.max(0, position - offset), Math.max(0, end - offset));
      }),
    );
  }
}
