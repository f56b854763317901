import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Entry } from "@quorate/paxos";
import { accepted, FORMED, type Process, promised, SMALL, startOnSlowDisk } from "./logs.ts";

/** The records of one group that the log must hold. */
interface Model {
  promised: number;
  base: number;
  votes: Map<number, { ballot: number; text: string }>;
}

const GROUPS = 3;

const action = fc.oneof(
  fc.record({ kind: fc.constant("vote" as const), group: fc.nat(GROUPS - 1), gap: fc.nat(2), length: fc.nat(1_200) }),
  fc.record({ kind: fc.constant("ballot" as const), group: fc.nat(GROUPS - 1), raise: fc.integer({ min: 1, max: 3 }) }),
  fc.record({ kind: fc.constant("again" as const), group: fc.nat(GROUPS - 1), back: fc.nat(5) }),
  fc.record({ kind: fc.constant("trim" as const), group: fc.nat(GROUPS - 1), back: fc.nat(3) }),
  fc.record({ kind: fc.constant("read" as const), group: fc.nat(GROUPS - 1), skip: fc.nat(3) }),
  // One group fills segments and takes checkpoints, so that the log copies the votes of the others while they are read.
  fc.record({ kind: fc.constant("churn" as const), group: fc.nat(GROUPS - 1), count: fc.nat(8) }),
  fc.record({ kind: fc.constant("idle" as const) }),
  fc.record({ kind: fc.constant("close" as const) }),
  fc.record({ kind: fc.constant("crash" as const), kept: fc.nat(7) }),
);

function compare(models: readonly Model[], log: Process, recovered: boolean): void {
  models.forEach((model, index) => {
    const group = index + 1;
    if (recovered) {
      const durable = log.opened.groups.get(group)?.durable;
      if (durable === undefined) assert.equal(model.votes.size + model.promised + model.base, 0);
      else {
        assert.equal(durable.promised, model.promised);
        assert.equal(durable.base, model.base);
        const votes = durable.accepted.map((one) => [one.slot, one.ballot, new TextDecoder().decode(one.bytes)]);
        const expected = [...model.votes].filter(([slot]) => slot > model.base).sort(([left], [right]) => left - right);
        assert.deepEqual(
          votes,
          expected.map(([slot, vote]) => [slot, vote.ballot, vote.text]),
        );
        assert.deepEqual([durable.faulty, durable.promisedLost], [[], false]);
      }
    }
    const slotLast = Math.max(0, ...model.votes.keys());
    if (log.opened.groups.size === 0 && slotLast === 0) return;
    const readable: Entry[] = [];
    const { slotFirst } = log.opened.wal.group(group);
    assert.ok(slotFirst <= model.base + 1, `slotFirst ${slotFirst} above base ${model.base}`);
    for (let slot = Math.max(slotFirst, 1); slot <= slotLast; slot++) readable.push(...log.read(group, slot, slot));
    for (const one of readable) {
      const vote = model.votes.get(one.slot);
      assert.deepEqual(
        [one.ballot, new TextDecoder().decode(one.bytes)],
        [vote?.ballot, vote?.text],
        `slot ${one.slot}`,
      );
    }
    for (const slot of model.votes.keys()) {
      if (slot > model.base)
        assert.ok(
          readable.some((one) => one.slot === slot),
          `slot ${slot} cannot be read`,
        );
    }
  });
}

/** Drives a log and its models. No action waits for more than its own result, so reads and trimming overlap later ones. */
class Run {
  log: Process;
  readonly models: Model[] = Array.from({ length: GROUPS }, () => ({ promised: 0, base: 0, votes: new Map() }));
  #isClosing = false;

  constructor(diskSeed: number) {
    this.log = startOnSlowDisk(diskSeed);
  }

  slotLast(group: number): number {
    const { base, votes } = this.models[group - 1]!;
    return Math.max(base, ...votes.keys());
  }

  vote(group: number, slot: number, length: number): void {
    const model = this.models[group - 1]!;
    const ballot = Math.max(model.promised, 1_025);
    const known = model.votes.get(slot);
    const text = known?.ballot === ballot ? known.text : `${group}:${slot}@${ballot}`.padEnd(length, "~");
    model.votes.set(slot, { ballot, text });
    model.promised = ballot;
    this.log.writeOnly(group, accepted(slot, ballot, text));
  }

  trim(group: number, base: number): void {
    const model = this.models[group - 1]!;
    if (base <= model.base) return;
    model.base = base;
    this.log.opened.wal.group(group).trim(base, FORMED);
    this.log.writeOnly(group);
  }

  /** The read must return the votes of this moment. It may stop only at one that was trimmed or replaced since. */
  beginRead(group: number, skip: number): void {
    const model = this.models[group - 1]!;
    const slotFrom = [...model.votes.keys()].filter((slot) => slot > model.base).sort((a, b) => a - b)[skip];
    if (slotFrom === undefined) return;
    const votes = new Map(model.votes);
    this.log.opened.wal.group(group).entries(slotFrom, this.slotLast(group), 1 << 20, (error, entries) => {
      assert.ifError(error);
      for (const [index, { slot, ballot, bytes }] of entries.entries()) {
        assert.equal(slot, slotFrom + index);
        assert.deepEqual({ ballot, text: new TextDecoder().decode(bytes) }, votes.get(slot));
      }
      const next = slotFrom + entries.length;
      const isNeeded = votes.has(next) && next > model.base && model.votes.get(next) === votes.get(next);
      assert.ok(!isNeeded || this.#isClosing, `the read of group ${group} stops before slot ${next}`);
    });
  }

  reopen(): void {
    this.#isClosing = true;
    this.log = this.log.reopen();
    this.#isClosing = false;
    compare(this.models, this.log, true);
  }

  act(one: typeof action extends fc.Arbitrary<infer Action> ? Action : never): void {
    const group = "group" in one ? one.group + 1 : 1;
    const model = this.models[group - 1]!;
    switch (one.kind) {
      case "vote":
        return this.vote(group, this.slotLast(group) + 1 + one.gap, one.length);
      case "again":
        return this.vote(group, Math.max(model.base + 1, this.slotLast(group) - one.back), 30);
      case "ballot":
        model.promised += one.raise * 1_024;
        return this.log.writeOnly(group, promised(model.promised));
      case "trim":
        return this.trim(group, this.slotLast(group) - one.back);
      case "read":
        return this.beginRead(group, one.skip);
      case "churn":
        for (let count = 0; count < one.count; count++) {
          for (let each = 1; each <= GROUPS; each++) this.beginRead(each, 0);
          this.vote(group, this.slotLast(group) + 1, 1_200);
          this.trim(group, this.slotLast(group));
        }
        return;
      case "idle":
        return this.log.turns.advance(SMALL.sealMs);
      case "close":
        return this.reopen();
      case "crash":
        this.log = this.log.crash(({ sector }) => ((sector + one.kept) % 3) * 256);
        return compare(this.models, this.log, true);
    }
  }
}

test("appending, reading, trimming, idling, closing and losing power leave what a plain list would hold, on any disk", async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 60, size: "max" }), fc.nat(1_000_000), (actions, diskSeed) => {
      const run = new Run(diskSeed);
      for (const one of actions) {
        run.act(one);
        assert.deepEqual(run.log.failures, []);
      }
      compare(run.models, run.log, false);
      run.reopen();
    }),
    {
      numRuns: Number(process.env["MODEL_RUNS"] ?? 40),
      seed: 7,
      plugins: [fc.defaultReporter({ includeErrorInReport: true })],
    },
  );
});
