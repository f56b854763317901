import assert from "node:assert/strict";
import { test } from "node:test";
import { compose, encodeBatch } from "@quorate/machine";
import { MAJORITY } from "@quorate/paxos";
import { Upgrades } from "../../../../packages/log/src/replica/apply/upgrades.ts";
import { assertCases, callbacks, membersOf } from "../fakes.ts";

test("an activation without effect is proposed again after a pause, and at once in a new ballot or on request", () => {
  const composite = compose([]);
  const members = { voters: [{ node: 1, incarnation: 7, zone: 0 }], nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
  const answers: string[] = [];
  const upgrades = new Upgrades({
    group: 1,
    node: 1,
    callbacks: { add: () => answers.push("active"), refuse: () => answers.push("refused") } as never,
    upgradesAutomatically: true,
    composite: () => composite,
    members: () => members,
    mainMembers: () => members,
    machinesOf: () => composite.machines,
    leader: () => 1,
  });
  const listProposals = (...timesMs: number[]): number[] => timesMs.filter((nowMs) => upgrades.turn(nowMs).length > 0);

  upgrades.startLeading(1);
  assert.deepEqual(listProposals(0, 100, 3_000), [0, 3_000]);
  upgrades.stopLeading();
  upgrades.startLeading(2);
  assert.deepEqual(listProposals(3_001, 3_100), [3_001]);
  upgrades.activate(false, () => undefined);
  assert.deepEqual(listProposals(3_101, 3_200), [3_101]);
  upgrades.stopLeading();
  assert.deepEqual([listProposals(5_000), upgrades.dueMs, answers.splice(0)], [[], Infinity, ["refused"]]);

  upgrades.startLeading(3);
  upgrades.activate(false, () => undefined);
  composite.step(encodeBatch(0, [], upgrades.turn(5_001)), () => undefined);
  assert.deepEqual([listProposals(5_100, 9_000), upgrades.dueMs, answers], [[], Infinity, ["active"]]);
});

/** Node 1 leads, and supports version 2 of "jobs". `releases` has the newest version of each other node that has announced one. */
function start({
  releases = { 2: 2, 3: 2 } as object,
  inForce = 1,
  members = membersOf([1, 2, 3]),
  main = members as object | null,
  upgradesAutomatically = true,
  hasFailed = false,
} = {}) {
  const releaseOf = (versionMax?: number) =>
    versionMax === undefined ? null : [{ name: "jobs", versionMin: 1, versionMax }];
  const composite = {
    versions: new Map(inForce > 0 ? [["jobs", inForce]] : []),
    onlyIfPresent: [],
    machines: releaseOf(2),
    activation: (...all) => all,
  };
  const upgrades = new Upgrades({
    group: 1,
    node: 1,
    callbacks,
    upgradesAutomatically,
    composite: () => composite,
    members: () => members,
    mainMembers: () => main,
    findStepFailure: () => (hasFailed ? "a mistake" : undefined),
    machinesOf: ({ node }) => (node === 1 ? composite.machines : releaseOf(releases[node])),
    leader: () => 0,
  } as never);
  upgrades.startLeading(1);
  const answers: string[] = [];
  const activate = (force = false): void =>
    upgrades.activate(force, (error) => answers.push(error?.message ?? "active"));
  return { upgrades, composite, answers, activate };
}

function proposes({ request = null as string | null, ...setup }): boolean {
  const { upgrades, activate } = start(setup);
  if (request !== null) activate(request === "forced");
  return upgrades.turn(0).length > 0;
}

test("a version needs all voters of the group and of the main group, and the non-voters that have announced theirs", () => {
  assertCases(proposes, [
    [{}, true],
    [{ releases: { 2: 2, 3: 1 } }, false],
    [{ releases: { 2: 2 } }, false],
    [{ main: membersOf([1, 4]) }, false],
    [{ main: null }, false],
    [{ members: membersOf([1, 2], [4]) }, true],
    [{ members: membersOf([1, 2], [3]), releases: { 2: 2, 3: 1 } }, false],
    [{ hasFailed: true }, false],
    [{ upgradesAutomatically: false }, false],
    [{ upgradesAutomatically: false, request: "plain" }, true],
  ]);
});

test("the first versions of a log, and forced ones, need a quorum for both phases", () => {
  const flexible = (prepare: number, accept: number) => ({
    ...membersOf([1, 2, 3]),
    quorum: { kind: "flexible", prepare, accept },
  });
  for (const setup of [{ inForce: 0, main: null, upgradesAutomatically: false }, { request: "forced" }])
    assertCases(
      (more: object) => proposes({ ...setup, releases: { 2: 2 }, ...more }),
      [
        [{}, true],
        [{ releases: {} }, false],
        [{ members: flexible(3, 1) }, false],
        [{ members: flexible(1, 3) }, false],
      ],
    );
});

test("the leader checks often while an activation is on its way, rarely while it must wait, and never without an upgrade", () => {
  const dueMsOf = (setup: object): number => {
    const { upgrades } = start(setup);
    upgrades.turn(0);
    return upgrades.dueMs;
  };
  const [activating, waiting] = [dueMsOf({}), dueMsOf({ releases: {} })];
  assert.ok(activating > 0 && activating < 100, `${activating} ms`);
  assert.ok(waiting > 100 && waiting < 10_000, `${waiting} ms`);
  assert.equal(dueMsOf({ inForce: 2 }), Infinity);
});

test("an operator learns that all is active, who lacks a version, or that the upgrade has failed", () => {
  for (const [setup, expected] of [
    [{ inForce: 2 }, /^active$/],
    [{ releases: { 2: 2, 3: 1 } }, /jobs 2, because node 3 may run an older release.*--force/],
    [{ inForce: 2, releases: { 2: 3, 3: 3 } }, /jobs 3, .*Node 1 leads/],
    [{ hasFailed: true }, /"upgrade" has failed for jobs 2: a mistake/],
    // The answer waits until the main group has started.
    [{ main: null }, /^$/],
  ] as const) {
    const { upgrades, answers, activate } = start(setup);
    upgrades.turn(0);
    activate();
    upgrades.turn(1);
    assert.match(answers.join(), expected);
  }
});

test("a new machine is activated for the version of sessions that the same batch activates, and an upgrade follows at once", () => {
  const { upgrades, composite } = start({ members: membersOf([1]) });
  composite.machines!.push(
    { name: "new", versionMin: 1, versionMax: 1 },
    { name: "session", versionMin: 1, versionMax: 3 },
  );
  composite.activation = (machine, version, logVersion) => ({ machine, version, logVersion });
  assert.deepEqual(upgrades.turn(0), [
    { machine: "new", version: 1, logVersion: 3 },
    { machine: "session", version: 3, logVersion: 3 },
  ]);
  composite.versions.set("new", 1).set("session", 3);
  assert.deepEqual(upgrades.turn(20), [{ machine: "jobs", version: 2, logVersion: undefined }]);
});
