import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple, fitWrites, rangesCommands } from "@quorate/machine";
import { covers, spanOfKey } from "@quorate/ranges";
import { CommitReceipts, pageOf } from "../../packages/machine/src/ranges/receipts.ts";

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
