import assert from "node:assert/strict";
import { test } from "node:test";
import { MissingSnapshots } from "../../../packages/log/src/host/missing-snapshots.ts";
import { Calls, senderOf } from "./fakes.ts";

/** Begins at time 0 to fetch a snapshot of group 7 that covers slot 40. */
function fetchFrom(peers: number[], leader?: number, electionTimeoutMs = 300) {
  const calls = new Calls();
  const world = { nowMs: 0, isReceiving: false };
  const asked: number[] = [];
  const missing = new MissingSnapshots({
    transport: { send: (_group, _sender, to: number[]) => (assert.notEqual(to.length, 0), asked.push(...to)) },
    retryMs: 100,
    electionTimeoutMs,
    snapshotReceiver: { ...calls.of("receiveChunk"), isReceiving: () => world.isReceiving },
    nowMs: () => world.nowMs,
    sender: () => senderOf(1),
    leaderOf: () => leader,
  } as never);
  missing.fetch({ group: 7, slot: 40, peers, onArrived: calls.to("arrived"), onUnheard: calls.to("unheard") });
  const askedAt = (nowMs: number) => (missing.turn((world.nowMs = nowMs)), asked.splice(0));
  const hearAt = (nowMs: number, from: number) => ((world.nowMs = nowMs), missing.heard(7, from));
  return { calls, world, missing, askedAt, hearAt };
}

test("the leader is asked first, and the other peers only if it sends nothing", () => {
  const { askedAt } = fetchFrom([2, 3], 4);
  assert.deepEqual([0, 1_000, 60_000].map(askedAt), [[4], [4], [2, 3, 4]]);
});

test("requests are repeated with exponential backoff, up to a limit", () => {
  const { askedAt } = fetchFrom([2], 2);
  const timesMs = Array.from({ length: 1_200 }, (_, index) => 100 * index).filter((nowMs) => askedAt(nowMs).length > 0);
  const waitsMs = timesMs.slice(1).map((nowMs, index) => nowMs - timesMs[index]!);
  const longestMs = waitsMs.at(-1)!;
  assert.ok(longestMs > 1_000 && longestMs < 30_000, `${longestMs} ms`);
  assert.deepEqual(
    waitsMs,
    waitsMs.map((_, index) => Math.min(200 * 2 ** index, longestMs)),
  );
});

test("nobody is asked while a snapshot arrives", () => {
  const { world, askedAt } = fetchFrom([2], 2);
  world.isReceiving = true;
  assert.deepEqual(askedAt(0), []);
});

test("without peers, even the leader is asked only after a message for the group", () => {
  const { askedAt, hearAt } = fetchFrom([], 4);
  assert.deepEqual(askedAt(1_000), []);
  hearAt(1_000, 5);
  assert.deepEqual(askedAt(1_000), [4]);
});

test("without peers, the request ends 10 s or 30 election timeouts after the last message", () => {
  for (const [electionTimeoutMs, limitMs] of [
    [300, 10_000],
    [1_000, 30_000],
  ]) {
    const { calls, missing, askedAt, hearAt } = fetchFrom([], undefined, electionTimeoutMs);
    hearAt(500, 5);
    askedAt(500 + limitMs);
    assert.deepEqual([calls.take(), missing.groups], [[], [7]]);
    askedAt(501 + limitMs);
    assert.deepEqual([calls.take(), missing.groups], [["unheard"], []]);
  }
});

test("chunks and messages count only while the snapshot of their group is missing", () => {
  const { calls, missing } = fetchFrom([2]);
  const useAll = () => [missing.receive(7, 2, {} as never), missing.heard(7, 2), missing.complete(7)];
  assert.deepEqual(
    [useAll(), calls.take()],
    [
      [true, true, true],
      ["receiveChunk 7 2 39", "arrived"],
    ],
  );
  assert.deepEqual([useAll(), calls.take()], [[false, false, false], []]);
});
