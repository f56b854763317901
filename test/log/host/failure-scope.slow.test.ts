import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { compose, type Composite, failReplica } from "@quorate/machine";
import { MemoryCluster } from "../memory-cluster.ts";
import { count, GroupClient } from "./group-client.ts";
import { GROUP, SecondGroup, SHORT_LOG } from "./second-group.ts";

const BUG = new Error("the index cannot be built");
const CALLS_IT_DAMAGE = new QuorateError("LOG_CORRUPT", "it ends inside a record", { outcome: "not-applied" });

const throwing = (thrown: unknown) => (): never => {
  throw thrown;
};

/** `count`, whose restores run `onRestore`, and whose machines get the methods that `change` returns. */
function flawed(onRestore: () => void, change: (machine) => object = () => ({}), definition = count): Composite {
  const restore = (context, version: number) => {
    const inner = count.restore(context, version);
    const end = () => {
      onRestore();
      const machine = inner.end();
      return Object.assign(machine, change(machine));
    };
    return { push: (chunk: Uint8Array) => inner.push(chunk), end };
  };
  return compose([{ ...definition, restore }]);
}

/** Three nodes, of which node 3 can be restarted with other machines in `group`. */
function start(group: number) {
  const second = new SecondGroup(3, [1, 2, 3], SHORT_LOG);
  const { cluster } = second;
  const node = cluster.node(3);
  const groupFailures: QuorateError[] = [];
  const replicas = () => (group === GROUP ? [...second.replicas.values()] : cluster.replicas);
  const main = new GroupClient(cluster, () => cluster.replicas);
  const writeOnce = (to: number) => (to === GROUP ? second.write(1, 1_000) : main.write(1_000));
  return {
    node,
    groupFailures,
    until: (met: () => boolean) => second.until("the condition holds", met),
    replica: () => (group === GROUP ? second.replicas.get(3) : (node.replica ?? undefined)),
    appliedTo: () => Math.max(...replicas().map((replica) => replica.state().appliedTo)),
    write(writes: number): void {
      for (let write = 0; write < writes; write++) writeOnce(group);
      cluster.time.run(200);
    },
    /** The groups share the files of the log, so both must move on before any entry is deleted. */
    outrunNode(): void {
      second.kill(3);
      for (let write = 0; write < 50; write++) [1, GROUP].forEach(writeOnce);
    },
    restart(machine: Composite): void {
      second.kill(3);
      cluster.start(3, false, group === GROUP ? {} : { machine: () => machine });
      if (group === GROUP) second.open(3, { machine, onFailed: (error) => groupFailures.push(error) });
    },
  };
}

type World = ReturnType<typeof start>;

/** Each lets node 3 run `fail` at another moment. */
const MOMENTS: Readonly<Record<string, (world: World, fail: () => void) => void>> = {
  "the restore at its start"(world, fail) {
    world.write(12);
    world.restart(flawed(fail));
  },
  "the restore of a new machine's initial state"(world, fail) {
    world.write(1);
    world.restart(flawed(fail));
  },
  "the install of a peer's snapshot"(world, fail) {
    world.write(1);
    world.outrunNode();
    let restores = 0;
    world.restart(flawed(() => ++restores > 1 && fail()));
  },
  "a batch"(world, fail) {
    world.write(1);
    world.restart(Object.assign(compose([count]), { step: fail }));
  },
};

const RESTORES = Object.keys(MOMENTS).slice(0, 3);
const NEWER = new QuorateError("LOG_NEWER", "start the newer program", { outcome: "not-applied" });

const ENDS = [
  { what: "a machine's bug", moments: RESTORES, fail: throwing(BUG), code: "MACHINE_FAULT", cause: BUG },
  {
    what: "a machine that calls intact bytes damaged",
    moments: RESTORES.slice(0, 1),
    fail: throwing(CALLS_IT_DAMAGE),
    code: "MACHINE_FAULT",
    cause: CALLS_IT_DAMAGE,
  },
  { what: "failReplica", moments: RESTORES.slice(1), fail: () => failReplica("no space"), code: "OUT_OF_RESOURCES" },
  { what: "a newer version", moments: RESTORES.slice(2), fail: throwing(NEWER), code: "LOG_NEWER" },
  {
    what: "an entry that cannot be decoded",
    moments: ["a batch"],
    fail: throwing(CALLS_IT_DAMAGE),
    code: "LOG_CORRUPT",
  },
  {
    what: "any other exception",
    moments: ["a batch"],
    fail: throwing(BUG),
    code: "ASSERTION",
    cause: BUG,
    stopsNode: true,
  },
];

for (const { what, moments, fail, code, cause, stopsNode = false } of ENDS)
  for (const moment of moments)
    for (const group of [1, GROUP]) {
      const isNode = stopsNode || group === 1;
      test(`${what} in ${moment} of group ${group} stops the ${isNode ? "node" : "replica"} until the code is mended`, () => {
        const world = start(group);
        const { node, groupFailures } = world;
        MOMENTS[moment]!(world, fail);
        world.until(() => node.failures.length + groupFailures.length > 0);
        const { state, error, failedGroups, faults } = node.host!.status();
        const reported = isNode ? error! : failedGroups[0]!.error;
        assert.deepEqual([state, reported.code, faults], [isNode ? "failed" : "formed", code, []]);
        assert.deepEqual([[...new Set(node.failures)], groupFailures], isNode ? [[reported], []] : [[], [reported]]);
        if (cause !== undefined) assert.equal(reported.cause, cause);
        if (code === "MACHINE_FAULT") {
          assert.match(reported.message, /Machine "count" threw/);
          assert.doesNotMatch(reported.message, /damaged|aside/);
        }

        world.write(1);
        world.restart(compose([count]));
        world.until(() => world.replica()?.state().appliedTo === world.appliedTo());
      });
    }

test("the callers of a replica that a machine has stopped are not told that their command has thrown", () => {
  const world = start(GROUP);
  MOMENTS["the install of a peer's snapshot"]!(world, throwing(BUG));
  world.until(() => world.groupFailures.length > 0);
  let code = "";
  world.replica()!.submit({ session: 1, number: 1 }, 0, "count", new Uint8Array(1), (error) => (code = error!.code));
  world.until(() => code !== "");
  assert.equal(code, "OUT_OF_RESOURCES");
});

const imageWith = (changes: object) => () => ({ image: () => ({ next: () => null, release() {}, ...changes }) });

for (const { what, change, checkpointFails = false } of [
  { what: "image throws", change: () => ({ image: throwing(BUG) }), checkpointFails: true },
  { what: "image returns no bytes", change: imageWith({ next: () => undefined }), checkpointFails: true },
  {
    what: "image cannot be released",
    change: imageWith({ next: throwing(BUG), release: throwing(BUG) }),
    checkpointFails: true,
  },
  { what: "parts throws", change: () => ({ parts: throwing(BUG) }) },
  { what: "oldestVersion throws", change: () => ({ oldestVersion: throwing(BUG) }) },
  { what: "forgetUndo throws", change: () => ({ forgetUndo: throwing(BUG) }) },
])
  test(`a replica goes on through checkpoints and audits if its machine's ${what}`, () => {
    const world = start(1);
    world.restart(flawed(() => undefined, change));
    world.write(25);
    const { appliedTo, checkpointError, halt } = world.replica()!.state();
    assert.deepEqual([appliedTo, halt, world.node.failures], [world.appliedTo(), null, []]);
    assert.equal(checkpointError?.code, checkpointFails ? "MACHINE_FAULT" : undefined);
  });

test("a leader goes on with the old version if its machine cannot prepare the upgrade", () => {
  const cluster = new MemoryCluster({ nodes: 1, machine: () => compose([count]) });
  const node = cluster.node(1);
  cluster.startAll();
  cluster.awaitLeader();
  new GroupClient(cluster, () => cluster.replicas).write(1);
  cluster.kill(1);
  const next = { ...count, version: 2, versionMin: 1, versionFor: () => 1 };
  const change = () => ({ upgradeInput: throwing(BUG) });
  cluster.start(1, false, { machine: () => flawed(() => undefined, change, next) });
  cluster.time.run(5_000);
  const problems = node.problems.map(({ code, cause }) => [code, cause]);
  assert.deepEqual([problems, node.failures], [[["UPGRADE_FAILED", BUG]], []]);
  assert.equal(node.replica!.state().versions.get("count"), 1);
});
