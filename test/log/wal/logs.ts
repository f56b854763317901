import type { QuorateError } from "@quorate/base";
import { type DurableRecord, type Entry, type MembershipEpoch, MAJORITY } from "@quorate/paxos";
import { type PowerLoss, MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import type { WalLimits } from "../../../packages/log/src/wal/limits.ts";
import { type OpenedWal, openWal } from "../../../packages/log/src/wal/wal.ts";
import { Turns } from "../turns.ts";

export const CLUSTER = "test";

/** Units take sectors of 512 bytes, so that a small segment has many. */
export const SMALL: WalLimits = {
  physicalSectorBytes: 512,
  segmentBytes: 8 * 1024,
  unitBytesMax: 4 * 1024,
  sealMs: 200,
  cacheBytesMax: 2 * 1024,
  recycledMax: 1,
  unwrittenBytesMax: 1024 * 1024,
  fullRetryMs: 500,
  readRetryMs: 10_000,
  liveFractionMax: 0.25,
};

/** Units take whole blocks, as by default. */
export const BLOCKS: WalLimits = {
  ...SMALL,
  physicalSectorBytes: 4096,
  segmentBytes: 40 * 1024,
  unitBytesMax: 12 * 1024,
};

/** Runs one process with an open log on a memory disk. */
export class Process {
  readonly turns: Turns;
  readonly disk: MemoryDisk;
  readonly opened: OpenedWal;
  readonly failures: QuorateError[] = [];
  readonly #diskSeed: number;
  readonly #limits: WalLimits;

  /** @param diskSeed - see `Turns.slowDisk`. */
  constructor(disk: MemoryDisk | null = null, limits = SMALL, cluster = CLUSTER, open = openWal, diskSeed = 0) {
    this.turns = new Turns();
    this.#diskSeed = diskSeed;
    this.#limits = limits;
    const runLater = this.turns.slowDisk(diskSeed);
    this.disk = disk === null ? new MemoryDisk({ runLater }) : disk.copy(runLater);
    this.disk.kill();
    this.opened = this.turns.finish<OpenedWal>((done) => {
      open(
        {
          disk: this.disk,
          clock: this.turns,
          cluster,
          limits,
          openSlots: 16,
          coveredTo: () => 0,
          onFailed: (error) => this.failures.push(error),
        },
        done,
      );
    });
  }

  /** Appends records, waits until they are durable, and returns their write unit. */
  write(group: number, ...records: DurableRecord[]): number {
    let unit = -1;
    this.opened.wal.group(group).append(records, (durableIn) => {
      unit = durableIn;
    });
    this.turns.run();
    return unit;
  }

  /** Like `write`, but leaves all other work of the log in progress. */
  writeOnly(group: number, ...records: DurableRecord[]): void {
    this.turns.finish<void>((done) => this.opened.wal.group(group).append(records, () => done(null, undefined)));
  }

  read(group: number, slotFrom: number, slotTo: number, bytesMax = 1 << 20): readonly Entry[] {
    return this.turns.finish<readonly Entry[]>((done) => {
      this.opened.wal.group(group).entries(slotFrom, slotTo, bytesMax, done);
    });
  }

  /** Scrubs the whole log, and returns the files in which it has found new damage. */
  scrub(): string[] {
    const files: string[] = [];
    const scrub = this.opened.wal.beginScrub(({ file }) => files.push(file));
    do {
      scrub.step();
      this.turns.run();
    } while (!scrub.isDone);
    return files;
  }

  /** Cuts the power, and starts the next process on the same disk. */
  crash(decide: PowerLoss): Process {
    this.disk.crash(decide);
    return this.#startNext();
  }

  /** Closes the log, and starts the next process on the same disk. */
  reopen(): Process {
    this.turns.finish<void>((done) => {
      this.opened.wal.close(done);
    });
    return this.#startNext();
  }

  #startNext(): Process {
    return new Process(this.disk, this.#limits, CLUSTER, openWal, this.#diskSeed === 0 ? 0 : this.#diskSeed + 1);
  }
}

/** Starts a process on a disk whose operations can be slow. See `Turns.slowDisk`. */
export function startOnSlowDisk(diskSeed: number, limits: WalLimits = SMALL, disk: MemoryDisk | null = null): Process {
  return new Process(disk, limits, CLUSTER, openWal, diskSeed);
}

export function entry(slot: number, ballot: number, text: string): Entry {
  return {
    slot,
    ballot,
    origin: ballot,
    anchored: slot % 2 === 1,
    kind: "batch",
    bytes: new TextEncoder().encode(text),
  };
}

export function accepted(slot: number, ballot: number, text: string = `value ${slot} of ${ballot}`): DurableRecord {
  return { kind: "accepted", entry: entry(slot, ballot, text) };
}

export function promised(ballot: number): DurableRecord {
  return { kind: "promised", ballot };
}

export const FORMED: MembershipEpoch = {
  members: {
    voters: [1, 2, 3].map((node) => ({ node, incarnation: node * 1_000, zone: 0 })),
    nonVoters: [],
    quorum: MAJORITY,
    leaseMs: 0,
  },
  slot: 0,
  floor: 0,
};

export function textOf(entries: readonly Entry[]): string[] {
  return entries.map((one) => `${one.slot}@${one.ballot} ${new TextDecoder().decode(one.bytes)}`);
}
