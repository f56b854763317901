import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { catalogMachine, type CatalogState } from "@quorate/catalog";
import { MemoryDisk } from "@quorate/log";
import { KeyedGroups } from "../../../packages/cluster/src/groups/keyed-groups.ts";
import { FakeClock } from "../../client/fake-clock.ts";

type Done = (error: null, value: unknown) => void;

interface Setup {
  /** The keyed machines that the voters 1 and 2 have registered. */
  readonly registered: readonly (readonly string[])[];
  readonly keyedNames?: readonly string[];
  readonly hasGroup?: boolean;
}

/** Runs node 1, a follower with manual upgrades, for a minute. Returns its problem, and its last pause. */
async function settle(t: TestContext, { registered, keyedNames = ["rooms"], hasGroup = false }: Setup) {
  const clock = new FakeClock();
  const after = t.mock.method(clock, "after");
  const voters = [1, 2].map((node) => ({ node, incarnation: 7 }));
  const catalog: CatalogState = {
    nodes: registered.map((keyed, index) => ({ ...voters[index]!, life: 1, zone: "", keyed, state: "up" })),
    groups: hasGroup ? [{ firstMembers: voters.slice(1) }] : [],
    inMainGroup: [],
  };
  const reply = { bytes: catalogMachine.codecs.answer.encode(catalog), revision: 5 };
  const main = {
    state: () => ({ role: "follower", openBallot: 0, membership: { members: { voters } }, versions: new Map() }),
    followLeader: () => undefined,
    watch: (...all: unknown[]) => (all.at(-1) as Done)(null, { close: () => undefined }),
    read: (...all: unknown[]) => (all.at(-1) as Done)(null, reply),
  };
  const groups = new KeyedGroups({
    node: 1,
    clock,
    disk: new MemoryDisk({ runLater: queueMicrotask }),
    zone: "",
    groupCount: null,
    machines: { keyedNames },
    upgradesAutomatically: false,
    connect: () => assert.fail("the catalog needs no command"),
  } as never);
  const status = { state: "formed", incarnation: 7, life: 1, fetching: [] };
  groups.begin({ status: () => status, storedGroups: () => [] } as never);
  await groups.start(main as never);
  for (let seconds = 0; seconds < 60; seconds++) await clock.pass(1_000).then(() => setImmediate());
  const outcome = { problem: groups.problem, pauseMs: after.mock.calls.at(-1)!.arguments[0] };
  await groups.close();
  assert.equal(clock.timers, 0);
  return outcome;
}

test("a node says why the keyed groups do not exist yet, and checks every second", async (t) => {
  for (const [registered, expected] of [
    [[], /^the leader of the main group has not registered/],
    [[[], []], /run: quorate upgrade activate$/],
    [[["rooms"]], /^node 2 must run this release first$/],
    [[["rooms"], ["carts"]], /^node 1 has the keyed machines "rooms", and node 2 has "carts"/],
  ] as const) {
    const { problem, pauseMs } = await settle(t, { registered });
    assert.match(problem, expected);
    assert.equal(pauseMs, 1_000);
  }
});

test("a node that knows the keyed groups, or needs none, has no problem and rarely wakes", async (t) => {
  for (const setup of [
    { registered: [["rooms"], ["rooms"]], hasGroup: true },
    { registered: [[], []], keyedNames: [] },
  ])
    assert.deepEqual(await settle(t, setup), { problem: "", pauseMs: 10_000 });
});
