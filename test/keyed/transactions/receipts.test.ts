import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple } from "@quorate/base";
import { fitWrites, rangesCommands } from "@quorate/keyed";
import { covers, spanOfKey } from "@quorate/ranges";
import { CommitReceipts, pageOf } from "../../../packages/keyed/src/transactions/receipts.ts";

const writesOf = (...keys: string[]) => [
  { group: 2, spans: keys.map((key) => ({ machine: "m", span: spanOfKey(key) })) },
];

test("standby rule 13: a group drops its oldest receipts above the limit, and notes up to which", () => {
  const receipts = new CommitReceipts();
  const writes = writesOf("a");
  for (let at = 1; at <= 100_001; at++) receipts.add({ id: `${at}`, coordinator: 3, committedAt: at, writes });
  assert.deepEqual([receipts.size, receipts.marks.get(3)], [90_000, { coordinator: 3, safeTo: 0, droppedTo: 10_001 }]);
  const all = [...receipts.values()];
  const page = pageOf(all, 5, (receipt) => receipt.writes);
  assert.ok(page[0] === all[5] && page.length < 10_000);
  receipts.release(4, 200_000, false);
  receipts.release(3, 100_000, false);
  assert.deepEqual([...receipts.values()], all.slice(-1));
});

test("a short span stands for keys that are too many for a receipt", () => {
  const writes = writesOf(...Array.from({ length: 1_000 }, (_, index) => `${index}`.padEnd(500, "x")));
  const [{ spans }] = fitWrites(writes);
  assert.ok(JSON.stringify(spans).length < 300);
  assert.ok(writes[0]!.spans.every(({ span }) => covers(spans[0]!.span, span)));
  assert.deepEqual(fitWrites(writesOf("a", "b")), writesOf("a", "b"));
});

test("without a standby, commands have no item for receipts", () => {
  const resolve = { kind: "resolve", id: "t", committedAt: 5 } as const;
  assert.deepEqual(decodeTuple(rangesCommands.encode(resolve)), [6, "t", 5]);
  for (const command of [resolve, { ...resolve, writes: writesOf("a") }])
    assert.deepEqual(rangesCommands.decode(rangesCommands.encode(command)), command);
});

/** Its weight is 17 and the lengths of its bounds. */
const weighing = (weight: number) => [
  { group: 2, spans: [{ machine: "m", span: { from: "", end: "x".repeat(weight - 17) } }] },
];

test("standby rule 13: a group drops a tenth of its receipts once they weigh more than 64 MiB", () => {
  const receipts = new CommitReceipts();
  const writes = weighing(1 << 20);
  const add = (at: number) => receipts.add({ id: `${at}`, coordinator: 3, committedAt: at, writes });
  for (let round = 0; round < 2; round++) {
    receipts.clear();
    for (let at = 1; at <= 64; at++) add(at);
    assert.deepEqual([receipts.size, receipts.marks.size], [64, 0]);
    add(65);
    assert.deepEqual([receipts.size, receipts.marks.get(3).droppedTo], [57, 8]);
    for (let at = 66; at <= 72; at++) add(at);
    assert.equal(receipts.size, 64);
  }
});

test("standby rule 13: a coordinator forgets a partner once it has released that partner's last receipt", () => {
  const receipts = new CommitReceipts();
  receipts.partners.set(3, 5).set(4, 6);
  assert.deepEqual(receipts.findReleasable(2, 5), { upTo: 5, groups: [3, 4] });
  receipts.release(2, 5, true);
  receipts.release(2, 1, true);
  assert.deepEqual([receipts.findReleasable(2, 5), receipts.findReleasable(2, 9)], [null, { upTo: 6, groups: [4] }]);
});

test("a page of receipts ends once it weighs 128 KiB", () => {
  const pageLength = (weight: number) => pageOf([1, 2, 3], 0, () => weighing(weight)).length;
  assert.deepEqual([pageLength(64 << 10), pageLength((64 << 10) - 1)], [2, 3]);
});

test("writes are shortened only above the limit, to one span for each machine with bounds of 100 characters", () => {
  const spanOf = (machine: string, from: string, end: string) => ({ machine, span: { from, end } });
  const [long, longer] = ["c".repeat(100), "c".repeat(101)];
  const writes = [{ group: 2, spans: [spanOf("m", "b", long), spanOf("n", "a", longer), spanOf("m", "a", "b")] }];
  assert.equal(fitWrites(writes, 256), writes);
  assert.deepEqual(fitWrites(writes, 255)[0].spans, [spanOf("m", "a", long), spanOf("n", "a", `${"c".repeat(99)}d`)]);
});
