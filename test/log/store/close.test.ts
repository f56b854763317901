import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiskOperation } from "../../../packages/log/src/disk/disk-fault.ts";
import { type TransferPair, withFullDisk } from "../transfer/transfer-pair.ts";

/** Counts the open descriptors of received files, and checks that none is closed while it is used. */
class ReceivedFiles {
  open = 0;
  #running = 0;

  constructor(pair: TransferPair) {
    pair.onOperation = (operation, hasEnded) => {
      if (operation.path.endsWith(".part")) this.#note(operation, hasEnded);
    };
  }

  #note({ kind }: DiskOperation, hasEnded: boolean): void {
    if (kind === "close" && !hasEnded) {
      assert.equal(this.#running, 0, "a file was closed during another operation on it");
      assert.equal(this.open, 1, "a file was closed twice");
      this.open = 0;
    }
    if ((kind === "open" || kind === "create") && hasEnded) this.open += 1;
    this.#running += hasEnded ? -1 : 1;
  }
}

for (const [bytes, fits] of [
  [2_050, "fits on"],
  [4_000, "does not fit on"],
] as const) {
  test(`if a node stops at any moment of the transfer of a snapshot that ${fits} its disk, each file is closed once`, () => {
    let moments = 0;
    for (let hasEnded = false; !hasEnded; moments++) {
      const { pair } = withFullDisk(2_000);
      pair.write(10, bytes);
      const files = new ReceivedFiles(pair);
      pair.sender.offer(1, 2);
      while (pair.receiver.incomingSlot(1) === 0) pair.turns.next();
      for (let step = 0; step < moments; step++) pair.turns.next();
      hasEnded = pair.receiver.incomingSlot(1) === 0;
      let isClosed = false;
      pair.receiver.close(() => {
        assert.equal(files.open, 0, "a file was still open");
        isClosed = true;
      });
      pair.turns.advance(1_000);
      assert.ok(isClosed);
      assert.equal(files.open, 0);
    }
    assert.ok(moments > 20, String(moments));
  });
}
