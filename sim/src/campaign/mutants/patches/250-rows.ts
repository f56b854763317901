import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

export const rowBugs: readonly Mutant[] = [
  bug("250", "workloads", ["E1"], "A checkpoint drops a deletion, although an older file still has the row.", [
    "log/src/format/write-part.ts",
    "if (value !== null || !isFull) writer.add(key, value);",
    "if (value !== null) writer.add(key, value);",
  ]),
  bug("251", "workloads", ["D3", "D5", "E6"], "A row leaves the memory before a file has its last change.", [
    "machine/src/rows/row-table.ts",
    "if (this.#hasChanged(key) || !this.memory.evict(key)) continue;",
    "if (!this.memory.evict(key)) continue;",
  ]),
  bug("252", "workloads", ["X3", "D5"], "A step goes on after it could not read a row.", [
    "machine/src/contract/machine-calls.ts",
    "throw new UnreadableRows(this.rowFiles.failure, this.#count);",
    "void new UnreadableRows(this.rowFiles.failure, this.#count);",
  ]),
  bug("253", "workloads", ["E2"], "A file of a snapshot is removed while a newer one builds on it.", [
    "log/src/store/snapshots.ts",
    "one?.chain ?? []",
    "one ?? []",
  ]),
];
