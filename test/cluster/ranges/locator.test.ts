import assert from "node:assert/strict";
import { test } from "node:test";
import { KEYSPACE_MACHINE, ROUTING_END } from "@quorate/ranges";
import { knownGroupsOf } from "../../../packages/cluster/src/groups/known-groups.ts";
import { Locator } from "../../../packages/cluster/src/ranges/locator.ts";
import { writeMetaTable } from "../../../packages/cluster/src/ranges/meta-table.ts";
import { catalogOf, failure, fakeCluster, inTurn } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { addMetaTable, placeOf, TENANT, TENANT_END } from "./fake-ranges.ts";

const KEY = `${TENANT}k`;
const listing = (machine: string, group: number) => [{ machine, ranges: [{ from: "", end: "~", group, revision: 3 }] }];
const at = (group: number, state = "owned") => ({ places: [placeOf("", "~", group, state)] });

/** Group 2 is the initial owner of `KEY`. A group that `answers` does not name owns all keys. */
function start(answers: Record<number, unknown[]> = {}, root: object[] = []) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const known = knownGroupsOf(catalogOf(2, { root }, { inMainGroup: ["old"] }) as never, 5);
  const groups = { known, problem: "node 3 is down", requestGroups: () => true };
  const turns = new Map(Object.entries(answers).map(([group, all]) => [Number(group), inTurn(...all)]));
  cluster.on.places = ({ at: group }) => turns.get(group)?.() ?? at(group);
  const locator = new Locator(clock, groups as never, cluster.ownClient);
  const find = (machine = "m", key = KEY, isFresh = false) => clock.finish(locator.locate({ machine, key, isFresh }));
  /** Returns the owner or the error, and the groups that were asked. A linearizable query has a "!". */
  const locate = async (...request: Parameters<typeof find>) => {
    const outcome = await find(...request).then(
      ({ group }) => group,
      (error) => error.code ?? error.name,
    );
    return [
      outcome,
      cluster
        .take("places")
        .map((query) => `${query.at}${query.level === "stale" ? "" : "!"}`)
        .join(" "),
    ];
  };
  return { clock, cluster, groups, find, locate };
}

test("a lookup asks the group that the root table names, and follows its forwards", async () => {
  assert.deepEqual(await start().locate("m", "9000/a"), [3, "3"]);
  assert.deepEqual(await start().locate("m", KEY, true), [2, "2!"]);
  assert.deepEqual(await start({ 4: [at(5, "forwarded")] }, listing("m", 4)).locate(), [5, "4 5"]);
  assert.deepEqual(await start().locate("old"), [1, ""]);
  assert.deepEqual(await start().locate("m", ROUTING_END), ["BAD_COMMAND", ""]);
});

test("where the forwards lead nowhere, a lookup begins at the initial owner, and then reads afresh", async () => {
  for (const [answers, expected] of [
    [{ 4: [{}] }, [2, "4 2"]],
    [{ 4: [failure("NO_LEADER")] }, [2, "4 2"]],
    [{ 4: [at(5, "forwarded")], 5: [at(4, "forwarded")] }, [2, "4 5 2"]],
    [{ 4: [at(5, "leaving"), at(5, "leaving"), at(5, "forwarded")] }, [5, "4 4! 4! 5!"]],
    [{ 4: [failure("DEADLINE"), at(4)], 2: [{}] }, [4, "4 2 4!"]],
    [{ 4: [failure("CLOSED")], 2: [{}] }, ["NO_LEADER", "4 2 4! 2!"]],
    [{ 4: [new TypeError("a bug")], 2: [{}] }, ["TypeError", "4"]],
  ] as const)
    assert.deepEqual(await start(answers as never, listing("m", 4)).locate(), expected);
});

test("a key without an owner is looked for during some seconds", async () => {
  const { clock, cluster, find } = start({ 2: [at(3, "leaving")] });
  await assert.rejects(find(), { code: "NO_LEADER", message: /being moved or repaired/ });
  assert.ok(clock.nowMs() > 1_000 && clock.nowMs() < 3_000 && cluster.take().length > 1);
});

test("under the rules of an older release, rooms stay where they are listed, and keyspaces are not active", async () => {
  const { locate } = start({ 2: [failure("BAD_COMMAND")] });
  assert.deepEqual([(await locate())[0], (await locate(KEYSPACE_MACHINE))[0]], [2, "NOT_ACTIVE"]);
  assert.equal((await start({ 2: [failure("DEADLINE")] }).locate(KEYSPACE_MACHINE))[0], "NO_LEADER");
});

test("a lookup waits some seconds for the groups, and only that of a keyspace asks for their creation", async () => {
  for (const { machine, mayCreate = false, readyMs = 95, expected } of [
    { machine: "m", expected: 2 },
    { machine: "m", readyMs: 9_000, expected: "NOT_FORMED" },
    { machine: KEYSPACE_MACHINE, mayCreate: true, expected: 2 },
    { machine: KEYSPACE_MACHINE, expected: "NOT_ACTIVE" },
  ]) {
    const { clock, groups, locate } = start();
    const { known } = groups;
    Object.assign(groups, { known: null, requestGroups: () => mayCreate });
    clock.after(readyMs, () => (groups.known = known));
    assert.equal((await locate(machine))[0], expected);
  }
});

test("keyspaces are found by the meta table, if it has rows and answers, and the table by the root table", async () => {
  const [plain, listed] = [start(), start({}, listing(KEYSPACE_MACHINE, 4))];
  for (const { cluster } of [plain, listed]) {
    addMetaTable(cluster);
    await writeMetaTable(cluster.quorate, [{ from: "", end: "~", group: 6, revision: 1 }], {});
  }
  assert.deepEqual(await plain.locate(KEYSPACE_MACHINE), [2, "2"]);
  assert.deepEqual(await listed.locate(KEYSPACE_MACHINE), [6, "6"]);
  assert.deepEqual(await listed.locate(KEYSPACE_MACHINE, "!a"), [4, "4"]);
  assert.deepEqual(await listed.locate(KEYSPACE_MACHINE, '"'), [6, "6"]);
  listed.cluster.on.range = inTurn(failure("DEADLINE"), new TypeError("a bug"));
  assert.deepEqual(await listed.locate(KEYSPACE_MACHINE), [2, "2"]);
  assert.deepEqual(await listed.locate(KEYSPACE_MACHINE), ["TypeError", ""]);
});

test("the bounds of a keyspace's range reveal no name of another tenant", async () => {
  for (const [machine, owned, shown = owned] of [
    [KEYSPACE_MACHINE, ["", "~"]],
    [KEYSPACE_MACHINE, ["0005/", "0006/"]],
    [KEYSPACE_MACHINE, [`${TENANT}c`, `${TENANT}m`]],
    [KEYSPACE_MACHINE, ["0003/x/secret/k", "0009/x/secret/k"], ["0004/", "0009/"]],
    [KEYSPACE_MACHINE, ["0005/a/secret/", "0005/z/secret/"], [TENANT, TENANT_END]],
    ["m", ["0003/x/y/k", "0009/x/y/k"]],
  ] as const) {
    const { from, end } = await start({ 2: [{ places: [placeOf(owned[0], owned[1], 2)] }] }).find(machine);
    assert.deepEqual([from, end], shown);
  }
});
