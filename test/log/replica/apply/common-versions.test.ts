import assert from "node:assert/strict";
import { test } from "node:test";
import { compose, fromReducer } from "@quorate/machine";
import { findCommonVersions, findNewerVersions } from "../../../../packages/log/src/replica/apply/common-versions.ts";
import { begun } from "../../../machine/begun.ts";

const versions = { versionMin: 1, versionFor: () => 1 };
const count = { initial: 0, apply: (sum: number, by: number) => [sum + by, sum + by] as const };
const rooms = fromReducer({ name: "rooms", version: 1, ...count });
const roomsNow = fromReducer({ name: "rooms", version: 2, ...versions, ...count });
const jobs = fromReducer({ name: "jobs", version: 1, ...count });

test("a log does not begin a machine that it must only keep, whatever the other nodes support", () => {
  const log = compose([rooms, jobs], { onlyIfPresent: ["rooms"] });
  const expected = [
    ["session", 12],
    ["jobs", 1],
  ];
  assert.deepEqual(findCommonVersions(log, [log.machines, log.machines]), expected);
  assert.deepEqual(findNewerVersions(log, [log.machines, log.machines]), expected);
});

test("a log that has such a machine keeps it, and gets its new versions", () => {
  const before = begun(compose([rooms]));
  const restore = compose([roomsNow, jobs], { onlyIfPresent: ["rooms", "jobs"] }).restore();
  const image = before.image();
  for (let chunk = image.next(100); chunk !== null; chunk = image.next(100)) restore.push(chunk);
  const log = restore.end();
  assert.deepEqual(findCommonVersions(log, [log.machines]), [["rooms", 2]]);
  assert.deepEqual(findNewerVersions(log, [log.machines]), [["rooms", 2]]);
});

test("nodes of two releases begin a log with the version of sessions that both support", () => {
  const release = (versionMax: number) => [{ name: "session", versionMin: 1, versionMax }];
  const log = { versions: new Map(), onlyIfPresent: [], machines: release(3) };
  assert.deepEqual(findCommonVersions(log, [release(3), release(2)]), [["session", 2]]);
});

test("a machine in force rises to the newest common version, but a new one begins only with this program's newest", () => {
  const release = (versionMin: number, versionMax: number) => [{ name: "jobs", versionMin, versionMax }];
  const commonOf = (inForce: number, ...others: ReturnType<typeof release>[]) => {
    const log = {
      versions: new Map(inForce > 0 ? [["jobs", inForce]] : []),
      onlyIfPresent: [],
      machines: release(1, 3),
    };
    return findCommonVersions(log, others)[0]?.[1];
  };
  assert.deepEqual(
    [commonOf(1, release(1, 2)), commonOf(2, release(1, 2)), commonOf(1, release(1, 2), release(3, 3))],
    [2, undefined, undefined],
  );
  assert.deepEqual([commonOf(0, release(1, 2)), commonOf(0, release(3, 4))], [undefined, 3]);
});
