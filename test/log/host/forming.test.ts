import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Forming } from "@quorate/log";
// The package does not export `FormingState`: its users only see a host that is formed or refused.
import { FormingState } from "../../../packages/log/src/host/forming.ts";
import type { Identity } from "../../../packages/log/src/host/identity.ts";
import { assertCoverage, seededRandom } from "../../seeded-random.ts";

const NODES = [1, 2, 3];

function fresh(node: number, incarnation: number = node * 100): Identity {
  return { cluster: "c", node, incarnation, state: "new", members: [] };
}

function state(identity: Identity, join: boolean = false): FormingState {
  return new FormingState(identity, { initialNodes: NODES, join });
}

function says(node: number, kind: Forming["state"], members: readonly (readonly [number, number])[] = []): Forming {
  const set = members.map(([each, incarnation]) => ({ node: each, incarnation }));
  return { kind: "forming", cluster: "c", state: kind, incarnation: node * 100, members: set };
}

const SET = [
  [1, 100],
  [2, 200],
  [3, 300],
] as const;

/** A node of the schedule test: the identity on its disk, and its process. */
interface Node {
  disk: Identity;
  process: FormingState;
  refused: string;
}

describe("forming", () => {
  it("The word of one formed peer is enough for a node that agreed to the same set.", () => {
    const members = SET.map(([node, incarnation]) => ({ node, incarnation }));
    const one = state({ ...fresh(1), state: "agreed", members });
    one.receive(3, says(3, "formed", SET));
    assert.equal(one.step().nextIdentity?.state, "formed");
  });

  it("A folder that was found to be an old copy is refused as wiped, whatever is said.", () => {
    const { members } = says(1, "formed", SET);
    const one = state({ ...fresh(1), state: "old-copy", members });
    assert.equal(one.step().error?.code, "WIPED");
    one.receive(2, says(2, "formed", SET));
    assert.equal(one.step().error?.code, "WIPED");
  });

  it("A node that the cluster was formed without is told to join.", () => {
    const four = new FormingState(fresh(4), { initialNodes: [1, 2, 3, 4], join: false });
    four.receive(1, says(1, "formed", SET));
    const { error } = four.step();
    assert.equal(error?.code, "NOT_FORMED");
    assert.match(error.message, /join/);
  });

  it("A node that is none of the initial nodes, and not told to join, forms nothing.", () => {
    assert.equal(state(fresh(4)).step().error?.code, "NOT_FORMED");
  });

  it("A joining node takes the first set from a formed peer, and from no other.", () => {
    const four = state(fresh(4), true);
    four.receive(1, says(1, "agreed", SET));
    assert.equal(four.step().nextIdentity, null);
    four.receive(2, says(2, "formed", SET));
    const { nextIdentity } = four.step();
    assert.equal(nextIdentity?.state, "joined");
    assert.equal(nextIdentity.incarnation, 400);
    assert.equal(nextIdentity.members.length, 3);
  });

  it("With lost, late and repeated messages, crashes and wiped folders, formed sets that share an incarnation are equal.", () => {
    let formedRuns = 0;
    let wipedRuns = 0;
    for (let seed = 1; seed <= 400; seed++) {
      const random = seededRandom(seed);
      const wipes = seed % 2 === 0 ? 1 : 0;
      const nodes = new Map<number, Node>();
      let incarnations = 1;
      const start = (node: number, disk: Identity): void => {
        nodes.set(node, { disk, process: state(disk), refused: "" });
      };
      for (const node of NODES) start(node, fresh(node, incarnations++));
      const wire: { from: number; to: number; message: Forming }[] = [];
      const formed: Identity[] = [];
      let wipesLeft = wipes;
      for (let step = 0; step < 600; step++) {
        const node = NODES[Math.floor(random() * 3)]!;
        const each = nodes.get(node)!;
        const choice = random();
        if (choice < 0.3) {
          const to = NODES[Math.floor(random() * 3)]!;
          if (to !== node && each.refused === "") wire.push({ from: node, to, message: each.process.createMessage() });
        } else if (choice < 0.7 && wire.length > 0) {
          const index = Math.floor(random() * wire.length);
          const { from, to, message } = wire[index]!;
          // Half of the messages stay on the wire after delivery. They may arrive again at any
          // later time, even at a later process.
          if (random() < 0.5) wire.splice(index, 1);
          nodes.get(to)!.process.receive(from, message);
        } else if (choice < 0.9) {
          const { nextIdentity, error } = each.process.step();
          if (error !== null) each.refused = error.code;
          if (nextIdentity === null || each.refused !== "") continue;
          // The power may fail before the identity is durable, or after it is durable but before
          // the process knows.
          const fate = random();
          if (fate < 0.15) start(node, each.disk);
          else if (fate < 0.3) start(node, nextIdentity);
          else {
            each.disk = nextIdentity;
            each.process.adopt(nextIdentity);
          }
          const now = nodes.get(node)!.disk;
          if (now.state === "formed" && !formed.includes(now)) formed.push(now);
        } else if (choice < 0.95) {
          start(node, each.disk);
        } else if (wipesLeft > 0 && random() < 0.1) {
          wipesLeft -= 1;
          start(node, fresh(node, incarnations++));
        }
      }
      for (const left of formed) {
        for (const right of formed) {
          const shared = left.members.some((a) => right.members.some((b) => a.incarnation === b.incarnation));
          if (shared) assert.deepEqual(left.members, right.members, `seed ${seed}`);
        }
      }
      if (wipes === 0) {
        assert.deepEqual(
          [...nodes.values()].map((each) => each.refused),
          ["", "", ""],
          `seed ${seed}`,
        );
        if ([...nodes.values()].every((each) => each.process.isSettled)) formedRuns += 1;
      } else if ([...nodes.values()].some((each) => each.refused === "WIPED")) wipedRuns += 1;
    }
    assertCoverage(formedRuns > 150, `${formedRuns} of 200 runs without a wipe formed`);
    assertCoverage(wipedRuns > 20, `${wipedRuns} of 200 runs refused a wiped folder`);
  });
});

describe("the agreement of a peer", () => {
  const members = SET.map(([node, incarnation]) => ({ node, incarnation }));

  it("Counts only for exactly the same set, and from the disk that the set names.", () => {
    for (const message of [
      says(2, "new", SET),
      { ...says(2, "agreed", SET), incarnation: 201 },
      says(2, "agreed", SET.slice(0, 2)),
      says(2, "agreed", [SET[0], SET[1], [4, 300]]),
    ]) {
      const one = state({ ...fresh(1), state: "agreed", members });
      one.receive(2, message);
      one.receive(3, says(3, "agreed", SET));
      assert.deepEqual([one.step().nextIdentity, one.findMissingNodes()], [null, [2]]);
    }
  });

  it("Is not missed by a node that is formed.", () => {
    assert.deepEqual(state({ ...fresh(1), state: "formed", members }).findMissingNodes(), []);
  });

  it("Tells an old copy of a folder from an empty one.", () => {
    for (const [incarnation, why] of [
      [100, /it is an old copy/],
      [101, /this one is empty/],
    ] as const) {
      const one = state(fresh(1, incarnation));
      one.receive(2, says(2, "formed", SET));
      assert.match(one.step().error!.message, why);
    }
  });
});
