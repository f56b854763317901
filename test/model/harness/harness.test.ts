import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { test } from "node:test";
import { testFilesNamed } from "../../runner/find.ts";
import { Conditions } from "./conditions.ts";
import { History } from "./history.ts";
import { Interfaces } from "./interfaces.ts";

const write = (value: number) => (state) => void (state.value = value);
const read = (state) => state.value;

test("a history passes only if an order within the times of its calls explains all answers", () => {
  const historyOf = (isOverlapping: boolean) => {
    const history = new History({ value: 0 });
    const writing = history.begin("write", write(1));
    if (!isOverlapping) writing.end();
    history.begin("read", read).end(0);
    if (isOverlapping) writing.end();
    return history;
  };
  assert.deepEqual(historyOf(true).check(), { value: 1 });
  assert.throws(() => historyOf(false).check(), /read gave 0, not 1/u);
});

test("a call that never ends takes effect once or never, and a cancelled one never", () => {
  const check = (answers: readonly number[], isCancelled = false) => {
    const history = new History({ value: 0 });
    const { cancel } = history.begin("write", write(1));
    for (const answer of answers) history.begin("read", read).end(answer);
    if (isCancelled) cancel();
    history.check();
  };
  check([0, 0]);
  check([0, 1]);
  assert.throws(() => check([1, 0]), /No order/u);
  assert.throws(() => check([0, 1], true), /No order/u);
});

test("a method counts as used only after it has succeeded", async () => {
  class Door {
    open = () => Promise.resolve();
    lock = () => Promise.reject(new Error("no key"));
    paint(): void {}
  }
  const interfaces = new Interfaces();
  const door = interfaces.cover("Door", new Door());
  await door.open();
  await assert.rejects(door.lock());
  assert.deepEqual(interfaces.unused, ["Door.lock", "Door.paint"]);
});

test("a condition counts once for each whole run in which it held, and must be declared", () => {
  const conditions = new Conditions(["rain", "snow"]);
  const skipped = conditions.beginRun();
  skipped("snow");
  const hit = conditions.beginRun();
  hit("rain");
  hit("rain");
  skipped("snow");
  conditions.endRun();
  assert.deepEqual(conditions.counts, { rain: 1, snow: 0 });
  assert.throws(() => hit("hail"), /"hail" is not among the conditions/u);
});

test("the slow tests have the long run of each model", () => {
  const models = testFilesNamed("model").filter((file) => basename(dirname(file)) === "model");
  const imported = testFilesNamed("model/long").flatMap((file) =>
    readFileSync(file, "utf8").match(/[\w-]+\.test\.ts/gu),
  );
  assert.deepEqual(new Set(imported), new Set(models.map((file) => basename(file))));
});
