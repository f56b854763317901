/** Random logs of many groups, most of them idle at any time, lose random sectors and blocks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { LOSE_ALL } from "../../../packages/log/src/disk/memory-disk.ts";
import { accepted, FORMED, type Process, promised, SMALL, startOnSlowDisk } from "./logs.ts";

const LIMITS = { ...SMALL, segmentBytes: 32 << 10, unitBytesMax: 16 << 10 };
const RUNS = Number(process.env["MODEL_RUNS"] ?? 120);

/** What a group was told is durable. */
interface Told {
  ballot: number;
  base: number;
  slotLast: number;
}

class Model {
  #log: Process;
  #diskSeed: number;
  readonly #told = new Map<number, Told>();
  /** The groups whose promise a start has reported as lost. */
  readonly #abstaining = new Set<number>();
  readonly #groupCount: number;

  constructor(groupCount: number, diskSeed: number) {
    this.#diskSeed = diskSeed;
    this.#log = startOnSlowDisk(diskSeed, LIMITS);
    this.#groupCount = groupCount;
  }

  #pick(number: number): [group: number, told: Told] {
    const group = 1 + (number % this.#groupCount);
    if (!this.#told.has(group)) this.#told.set(group, { ballot: 1, base: 0, slotLast: 0 });
    return [group, this.#told.get(group)!];
  }

  vote(number: number, size: number): void {
    const [group, told] = this.#pick(number);
    told.slotLast += 1;
    this.#log.write(group, accepted(told.slotLast, told.ballot, "v".repeat([10, 300, 900, 5_000][size % 4]!)));
  }

  promise(number: number): void {
    const [group, told] = this.#pick(number);
    told.ballot += 1;
    this.#log.write(group, promised(told.ballot));
  }

  /** The last slot stays undecided, as in an idle group. */
  trim(): void {
    for (const [group, told] of this.#told) {
      told.base = Math.max(told.base, told.slotLast - 1);
      this.#log.opened.wal.group(group).trim(told.base, FORMED);
    }
    this.#log.turns.run();
  }

  idle(): void {
    this.#log.turns.advance(LIMITS.sealMs);
  }

  /** Spoils sectors among the last that were written. */
  rot(back: number, size: number): void {
    const { paths, bytesWritten } = this.#log.opened.wal;
    const at = Math.max(0, bytesWritten - 512 * (1 + (back % 24)));
    const position = at % LIMITS.segmentBytes;
    const isLastSegment = at >= (paths.length - 1) * LIMITS.segmentBytes;
    const bytesLeft = isLastSegment ? bytesWritten - at : LIMITS.segmentBytes - position;
    const path = paths[Math.floor(at / LIMITS.segmentBytes)]!;
    this.#log.disk.overwrite(
      path,
      position,
      Buffer.alloc(Math.min(bytesLeft, [512, 512, 4096, 12_288][size % 4]!), 0xa5),
    );
  }

  /** Few witnesses lie between the damage and the next start, and those of the next process follow at once. */
  rotAndRestart(back: number, size: number): void {
    this.rot(back, size);
    this.restart();
    this.restart();
  }

  /** After a scrub, and the checkpoints that it causes, the next start finds no damage. */
  scrub(): void {
    const { wal } = this.#log.opened;
    this.#log.scrub();
    for (const [group, told] of this.#told) {
      told.base = told.slotLast;
      wal.group(group).trim(told.base, FORMED);
    }
    for (let round = 0; round < 20 && wal.hasDamagedSegment; round++) {
      wal.freeOldestSegment();
      this.#log.turns.run();
    }
    this.restart();
    assert.deepEqual(this.#log.opened.faults, []);
  }

  restart(): void {
    this.#log.disk.crash(LOSE_ALL);
    this.#log = startOnSlowDisk(++this.#diskSeed, LIMITS, this.#log.disk);
    const { groups, initialState, wal } = this.#log.opened;
    for (const [group, { ballot, base, slotLast }] of this.#told) {
      const durable = groups.get(group)?.durable ?? initialState;
      wal.group(group);
      if (durable.promisedLost) {
        this.#abstaining.add(group);
        continue;
      }
      assert.ok(!this.#abstaining.has(group), `group ${group} forgets that its promise is lost`);
      assert.equal(durable.promised, ballot, `the promise of group ${group}`);
      const known = [...durable.faulty, ...durable.accepted.map(({ slot }) => slot)];
      for (let slot = base + 1; slot <= slotLast; slot++)
        assert.ok(known.includes(slot), `group ${group} forgets its vote in slot ${slot}`);
    }
    this.#log.turns.run();
  }
}

const WEIGHTS = { vote: 30, promise: 14, trim: 2, idle: 3, rot: 3, rotAndRestart: 1, restart: 3, scrub: 1 };
const commands = fc.tuple(
  fc.constantFrom(...Object.entries(WEIGHTS).flatMap(([name, weight]) => Array<string>(weight).fill(name))),
  fc.nat(1_000),
  fc.nat(1_000),
);

test("whatever part of a shared log is lost, no group forgets a promise or a vote without knowing it", async () => {
  const programs = fc.array(commands, { maxLength: 120, size: "max" });
  const property = fc.property(fc.constantFrom(2, 5, 24), programs, (groupCount, program) => {
    const model = new Model(groupCount, program[0]?.[1] ?? 0);
    for (const [name, one, other] of program) model[name](one, other);
    model.restart();
  });
  await fc.assert(property, {
    numRuns: RUNS,
    seed: 1,
    plugins: [fc.unbiased()],
    endOnFailure: process.env["SCHEDULES_FAST"] === "1",
  });
});

test("damage in front of the record of an earlier loss is still known when its segment is gone", () => {
  const model = new Model(5, 0);
  const vote = (group: number, ...sizes: number[]) => sizes.forEach((size) => model.vote(group - 1, size));
  vote(1, 0, 0, 2, 3, 2);
  vote(3, 0);
  vote(5, 2);
  vote(3, 3);
  vote(5, 2);
  model.trim();
  vote(1, 0, 0, 0);
  model.rot(0, 0);
  vote(1, 0, 0, 0, 0, 3, 1, 0, 0, 0, 0);
  model.restart(); // records the first loss, at the beginning of the second segment
  model.rotAndRestart(19, 3); // destroys the end of the first segment, which the next start removes
});
