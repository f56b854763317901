import assert from "node:assert/strict";
import { test } from "node:test";
import { GroupReplicas } from "../../../packages/cluster/src/groups/group-replicas.ts";
import { FakeClock } from "../../client/fake-clock.ts";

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
    clock: new FakeClock(),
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
