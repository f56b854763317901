import assert from "node:assert/strict";
import { test } from "node:test";
import { Progress } from "../../../packages/cli/src/shared/progress.ts";
import { showShare } from "../../../packages/cli/src/shared/units.ts";

function collect(
  isTTY: boolean,
  columns = 80,
): {
  readonly written: string[];
  readonly stream: object & { write(text: string): void; isTTY: boolean; columns: number };
} {
  const written: string[] = [];
  return { written, stream: { isTTY, columns, write: (text) => void written.push(text) } };
}

test("a terminal gets a bar in one line, which disappears at the end", () => {
  const { written, stream } = collect(true, 40);
  const progress = new Progress(stream);
  progress.show(0.5, "12 of 24 replicas moved, and many more words");
  progress.end();
  const [bar, end] = written.map((text) => text.replace("\r\u001B[K", ""));
  assert.equal(bar, `${"█".repeat(12)}${"░".repeat(12)} 12 of 24 repli`);
  assert.equal(end, "");
});

test("a log file gets a plain line when something has changed, and not too many", () => {
  const { written, stream } = collect(false);
  let nowMs = 0;
  const progress = new Progress(stream, () => nowMs);
  for (; nowMs <= 20_000; nowMs += 500) progress.show(0, nowMs < 9_000 ? "a" : nowMs < 12_000 ? "b" : "c");
  progress.end();
  assert.deepEqual(written, ["a\n", "b\n", "c\n"]);
});

test("a share is rounded down, so that it is 100 % only at the end", () => {
  assert.deepEqual([showShare([0, 0]), showShare([999, 1_000])], ["0 %", "99 %"]);
});
