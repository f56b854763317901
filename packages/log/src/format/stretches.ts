import type { FileRead, Reads } from "./file-reads.ts";
import type { Block } from "./block.ts";
import type { BlockSource, Cursor } from "./cursor.ts";
import { type BlockPointer, checkBlock, type Part, pointerAt, stretchFromAt } from "./part.ts";

const NOT_READ = new Error("the stretch has not been read");

/**
 * The source of a walk over all rows. It reads an index block together with its blocks, and keeps one such stretch
 * of each part. So a merge, a check or a backup needs few reads, and does not push the blocks of queries
 * out of the cache.
 */
export class Stretches implements BlockSource {
  readonly #stretches = new Map<Part, { readonly from: number; readonly bytes: Uint8Array }>();
  readonly #wanted = new Map<Part, FileRead>();

  indexBlock(part: Part, root: Block, index: number): Block {
    if (this.#stretches.get(part)?.from === stretchFromAt(root, index))
      return this.#blockAt(part, pointerAt(root, index));
    this.#want(part, root, index);
    throw NOT_READ;
  }

  rowBlock(part: Part, indexBlock: Block, index: number): Block {
    return this.#blockAt(part, pointerAt(indexBlock, index));
  }

  /** Like `cursor.settle`, but returns null if `read` must run first. */
  settle(cursor: Cursor): boolean | null {
    try {
      return cursor.settle();
    } catch (error) {
      if (error === NOT_READ) return null;
      throw error;
    }
  }

  *read(): Reads<void> {
    for (const [part, read] of this.#wanted)
      this.#stretches.set(part, { from: read.position - part.offset, bytes: yield read });
    this.#wanted.clear();
  }

  /** Checks all blocks of a table. */
  *check(part: Part, root: Block): Reads<void> {
    for (let at = 0; at < root.count; at++) {
      this.#want(part, root, at);
      yield* this.read();
      const indexBlock = this.indexBlock(part, root, at);
      for (let index = 0; index < indexBlock.count; index++) this.rowBlock(part, indexBlock, index);
    }
  }

  #want(part: Part, root: Block, index: number): void {
    const [from, { position, bytes }] = [stretchFromAt(root, index), pointerAt(root, index)];
    this.#wanted.set(part, { path: part.path, position: part.offset + from, bytes: position + bytes - from });
  }

  #blockAt(part: Part, pointer: BlockPointer): Block {
    const { from, bytes } = this.#stretches.get(part)!;
    return checkBlock(part, pointer, bytes.subarray(pointer.position - from, pointer.position - from + pointer.bytes));
  }
}
