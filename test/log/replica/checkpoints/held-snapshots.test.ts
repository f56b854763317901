import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldSnapshots } from "../../../../packages/log/src/replica/checkpoints/held-snapshots.ts";
import { Turns } from "../../turns.ts";
import { Calls } from "../fakes.ts";

const HOUR_MS = 3_600_000;

function start() {
  const [clock, calls] = [new Turns(), new Calls()];
  const snapshots = { retain: (_group: number, slot: number) => () => calls.of("release file")(slot) };
  const held = new HeldSnapshots({ group: 1, clock, snapshots } as never);
  const freeze = (slot: number): void =>
    held.add({ head: { slot }, image: { release: calls.of("release image") } } as never);
  return { held, clock, calls, freeze };
}

test("readers wait until the frozen state is written, and its file is released once", () => {
  const { held, clock, calls, freeze } = start();
  freeze(5);
  held.whenSettled(5, calls.of("read 5"));
  freeze(5);
  held.whenSettled(4, calls.of("read 4"));
  assert.deepEqual(calls.take(), ["read 4"]);
  held.settle(5);
  held.release(5);
  held.release(5);
  assert.deepEqual([calls.take(), clock.next()], [["read 5", "release file 5"], false]);
});

test("a file that nobody reads is released an hour after it was last frozen", () => {
  const { held, clock, calls, freeze } = start();
  for (let count = 0; count < 2; count++) {
    freeze(5);
    held.settle(5);
    clock.advance(HOUR_MS - 1);
  }
  assert.deepEqual(calls.take(), ["release file 5"]);
  clock.advance(1);
  assert.deepEqual(calls.take(), ["release file 5"]);
});

test("closing frees the frozen state and the files, and lets the readers go on", () => {
  const { held, clock, calls, freeze } = start();
  freeze(5);
  held.whenSettled(5, calls.of("read"));
  held.close();
  assert.deepEqual(
    [calls.take(), held.frozen, clock.next()],
    [["release image", "read", "release file 5"], null, false],
  );
});
