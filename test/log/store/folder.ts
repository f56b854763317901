/** The snapshots of one node, on a disk in memory whose operations can fail. */
import type { DiskFault, DiskOperation } from "../../../packages/log/src/disk/disk-fault.ts";
import { MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { BlockReader } from "../../../packages/log/src/store/block-reader.ts";
import { GroupStore } from "../../../packages/log/src/store/group-store.ts";
import { openSnapshots, type Snapshots } from "../../../packages/log/src/store/snapshots.ts";
import { Turns } from "../turns.ts";
import { CLUSTER } from "../wal/logs.ts";
import { head, LIMITS, TextImage } from "./images.ts";

export class Folder {
  readonly turns = new Turns();
  readonly disk: MemoryDisk;
  readonly blocks: BlockReader;
  snapshots: Snapshots;
  /** If this returns true, the operation ends only when the test calls `complete`. */
  holds: (operation: DiskOperation, complete: () => void) => boolean = () => false;

  /** @param diskSeed - see `Turns.slowDisk`. */
  constructor(diskSeed = 0) {
    const schedule = this.turns.slowDisk(diskSeed);
    this.disk = new MemoryDisk({
      runLater: (run, operation) => {
        if (!this.holds(operation, run)) schedule(run, operation);
      },
    });
    this.blocks = new BlockReader(this.disk, this.turns, 2);
    this.snapshots = this.open();
  }

  open(): Snapshots {
    this.snapshots = this.turns.finish<Snapshots>((done) =>
      openSnapshots({ disk: this.disk, cluster: CLUSTER, limits: LIMITS }, done),
    );
    return this.snapshots;
  }

  createStore(): GroupStore {
    return new GroupStore(1, { snapshots: this.snapshots, blocks: this.blocks, clock: this.turns });
  }

  write(slot: number, group = 1, image = new TextImage(slot, 2_500)): void {
    this.turns.finish<void>((done) => this.snapshots.write(head(slot, group), image, done));
  }

  /** Creates a file, and returns it open. */
  create(name: string, bytes: Uint8Array) {
    return this.turns.finish((done) =>
      this.disk.create(`snapshot/${name}`, bytes.length, () => bytes, done as never),
    ) as never;
  }

  /** From now on, only the operations of this kind fail, on files whose names end in `suffix`. */
  fail(operation: DiskOperation["kind"] | null, kind: DiskFault["kind"] = "error", suffix = ""): void {
    this.disk.fault = (each) => (each.kind === operation && each.path.endsWith(suffix) ? { kind, position: 0 } : null);
  }

  /** The names of the files, without leading zeros, such as `1-5.snap 1.space`. */
  get names(): string {
    return this.disk.paths().join(" ").replaceAll("snapshot/", "").replaceAll(/-0+/g, "-");
  }
}
