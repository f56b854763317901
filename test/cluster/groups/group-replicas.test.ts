import assert from "node:assert/strict";
import { test } from "node:test";
import { GroupReplicas } from "../../../packages/cluster/src/groups/group-replicas.ts";
import { TestClock } from "../../test-clock.ts";
import { catalogOf, diskOf, failure, fakeReplica, type Message, track } from "../fakes.ts";

type Done = (error: { code: string } | null) => void;

/** Serves a replica that gives these answers in turn: "ok" or the code of an error. */
function serve(answers: string[]) {
  const trace: string[] = [];
  const answer = (request: string, done: Done): void => {
    const code = answers.shift()!;
    trace.push(request);
    done(code === "ok" ? null : { code });
  };
  const replica = {
    state: () => ({ leader: 2 }),
    status: () => ({ revision: 9 }),
    followLeader: () => undefined,
    read: (level: string, ...rest: unknown[]) => answer(level, rest.at(-1) as Done),
    watch: (...all: unknown[]) => answer("watch", all.at(-1) as Done),
    snapshot: (_slot: number, _position: number, revision: number, done: Done) => answer(`snapshot@${revision}`, done),
  };
  const replicas = new GroupReplicas({
    node: 1,
    clock: new TestClock(),
    machines: { composeKeyedGroup: () => null },
    beforeOpen: (options: unknown) => options,
    observe: (opened: unknown) => opened,
  } as never);
  const host = { open: (_options: unknown, done: (error: null, opened: unknown) => void) => done(null, replica) };
  replicas.open(host as never, 2, { groups: [{ firstMembers: [{ node: 1, incarnation: 7 }] }] } as never);
  const done: Done = (error) => void trace.push(`-> ${error?.code ?? "ok"}`);
  return { served: replicas.find(2)!, done, trace };
}

const NO_BYTES = new Uint8Array(0);

test("a replica catches up once before it refuses a local read or a watch with WRONG_GROUP, and at no other time", () => {
  for (const [request, answers, expected] of [
    ["stale", ["ok"], "stale -> ok"],
    ["stale", ["TOO_LARGE"], "stale -> TOO_LARGE"],
    ["stale", ["WRONG_GROUP", "ok", "ok"], "stale linearizable stale -> ok"],
    ["session", ["WRONG_GROUP", "ok", "WRONG_GROUP"], "session linearizable session -> WRONG_GROUP"],
    ["session", ["WRONG_GROUP", "NO_LEADER"], "session linearizable -> NO_LEADER"],
    ["linearizable", ["WRONG_GROUP"], "linearizable -> WRONG_GROUP"],
    ["watch", ["ok"], "watch -> ok"],
    ["watch", ["WRONG_GROUP", "ok", "ok"], "watch linearizable watch -> ok"],
  ] as const) {
    const { served, done, trace } = serve([...answers]);
    if (request === "watch") served.watch(0, "m", NO_BYTES, () => undefined, done);
    else served.read(request, 0, "m", NO_BYTES, done);
    assert.equal(trace.join(" "), expected);
  }
});

test("a replica catches up before it serves a new snapshot, but not for the later parts", () => {
  for (const [slot, answers, expected] of [
    [0, ["ok", "ok"], "linearizable snapshot@9 -> ok"],
    [0, ["NO_LEADER"], "linearizable -> NO_LEADER"],
    [5, ["ok"], "snapshot@3 -> ok"],
  ] as const) {
    const { served, done, trace } = serve([...answers]);
    served.snapshot(slot, 0, 3, done);
    assert.equal(trace.join(" "), expected);
  }
});

/** Node 1 opens the groups 2 and 3. The test ends each opening by `opened`. */
function start(known: object = catalogOf(2)) {
  const clock = new TestClock();
  const [openings, reported] = [[] as Message[], [] as string[]];
  const replicas = new GroupReplicas({
    ...{ node: 1, clock, machines: { composeKeyedGroup: () => null }, report: ({ code }) => reported.push(code) },
    ...{ beforeOpen: (options: unknown) => options, observe: (replica: unknown) => replica },
  } as never);
  const host = { open: (options: object, done: unknown) => openings.push({ ...options, done }) };
  const open = (group: number) => replicas.open(host as never, group, known as never);
  const opened = (group: number, leader: number) => {
    const replica = fakeReplica({ group, leader });
    openings.findLast((each) => each.group === group).done(null, replica);
    return replica;
  };
  for (const group of [2, 3]) open(group);
  return { clock, replicas, openings, reported, open, opened };
}

test("a known group is opened once, with its first members, standby, timeline and priority, and again after it has left", () => {
  const standby = { mode: "protection", arbiter: "a" };
  const groups = [
    catalogOf(1).groups[0],
    { firstMembers: [diskOf(2)], standby: { ...standby, replicas: [diskOf(1)] }, timeline: 4 },
  ];
  const { openings, open } = start({ groups });
  for (const group of [2, 4]) open(group);
  assert.deepEqual(
    openings.map(({ priority, members }) => [
      priority,
      members.voters.length,
      members.nonVoters,
      members.standby,
      members.timeline,
    ]),
    [
      [7, 3, [], undefined, undefined],
      [0, 1, [{ ...diskOf(1), zone: 0, isStandby: true }], standby, 4],
    ],
  );
  openings[0].onLeft();
  open(2);
  assert.equal(openings.length, 3);
});

test("the counts follow the openings and the leaders", () => {
  const { replicas, opened } = start();
  assert.deepEqual(replicas.counts, { open: 0, led: 0, withoutLeader: 2 });
  const replica = opened(2, 1);
  assert.deepEqual([replicas.all, replicas.groupsWithoutLeader], [[replica], [3]]);
  opened(3, 0).set({ leader: 1 });
  assert.deepEqual(replicas.counts, { open: 2, led: 2, withoutLeader: 0 });
});

test("a replica that stops no longer serves, and its error comes before that of a halted one", () => {
  const { replicas, opened } = start();
  const [second, third] = [opened(2, 1), opened(3, 1)];
  assert.equal(replicas.error, null);
  second.set({ halt: failure("DIVERGED") });
  assert.equal(replicas.error!.code, "DIVERGED");
  third.set({ leader: 0, error: failure("LOG_CORRUPT") });
  assert.deepEqual([replicas.error!.code, replicas.find(3)], ["LOG_CORRUPT", null]);
});

test("each failure that the host announces is reported, and the end of the node is not", () => {
  const { replicas, openings, reported, opened } = start();
  openings[0].done(failure("CLOSED"));
  opened(3, 0);
  assert.deepEqual([replicas.stoppedGroups, reported], [[2], []]);
  openings[1].onFailed(failure("MACHINE_FAULT"));
  assert.deepEqual([replicas.stoppedGroups, replicas.find(3), reported], [[2, 3], null, ["MACHINE_FAULT"]]);
});

test("the start waits until each replica has a leader, has stopped or fetches, but only a second once all are open", async () => {
  for (const [third, endsMs] of [
    ["led", 2_000],
    ["stopped", 2_000],
    ["fetching", 0],
    ["leaderless", 3_000],
  ] as const) {
    const { clock, replicas, openings, opened } = start();
    opened(2, 1);
    const served = track(replicas.untilServed(1_000, (group) => group === 3 && third === "fetching").then(clock.nowMs));
    await clock.pass(1_999);
    if (third === "stopped") openings[1].done(failure("LOG_CORRUPT"));
    else opened(3, third === "led" ? 2 : 0);
    await clock.pass(2_000);
    assert.ok(Math.abs((served.outcome as number) - endsMs) < 100, third);
  }
});
