import assert from "node:assert/strict";
import { test } from "node:test";

import { ENGINE_DEFAULTS, type Entry, type Members, type Sender } from "@quorate/paxos";
import { DirectGroup, type DirectNode } from "./direct-group.ts";
import { labOf } from "./lab.ts";
import { majorityOf, member } from "./nodes.ts";

const BATCH = new Uint8Array(64);
const LESSONS_A_TURN = 64;
const BEHIND_SLOTS = Number(process.env["LAGGARD_SLOTS"] ?? 20_000);

/**
 * A group whose node 1 leads, while node 3 is cut off. The host of node 1 keeps the whole log, and
 * sends it to a node that lacks it.
 */
class GroupWithLaggard {
  readonly log: Entry[] = [];
  readonly group = new DirectGroup();
  readonly leader: DirectNode;
  /** Number of entries that the host has sent. */
  taught = 0;
  /** Learn messages with entries that the host has read from its log, not sent yet. */
  private readonly lessons: (() => void)[] = [];

  constructor() {
    this.group.arrives = (from, to) => from !== 3 && to !== 3;
    this.group.onOutput = ({ id, unit }, { sender, chosen, supply }) => {
      if (id !== 1) return;
      this.log.push(...chosen);
      for (const { to, slotFrom } of supply) this.teach({ ...sender, unit }, to, slotFrom);
    };
    this.leader = this.group.elect(1);
  }

  /** Proposes one batch and advances time by 10 ms. Returns the engine's answer. */
  turn(): string {
    const answer = this.leader.engine.propose(this.leader.openBallot, BATCH);
    this.group.carryOut(this.leader);
    this.group.pass(10);
    for (let sent = 0; sent < LESSONS_A_TURN && this.lessons.length > 0; sent++) this.lessons.shift()!();
    return answer;
  }

  /** Queues a learn message with entries from the log of the leader's host. */
  private teach(sender: Sender, to: number, slotFrom: number): void {
    const { messageEntriesMax } = ENGINE_DEFAULTS.limits;
    const entries = this.log.slice(slotFrom - 1, slotFrom - 1 + messageEntriesMax);
    this.taught += entries.length;
    const { length } = this.log;
    this.lessons.push(() => this.group.deliver(sender, to, { kind: "learn", entries, floors: [], chosenTo: length }));
  }
}

test("while a node is away, and while it catches up with thousands of slots, every batch offered is taken and chosen in its turn", () => {
  const laggard = new GroupWithLaggard();
  const { leader, log } = laggard;
  const held = (): number => leader.engine.fingerprint().length;
  for (let slot = 0; slot < ENGINE_DEFAULTS.limits.windowSlots; slot++) assert.equal(laggard.turn(), "taken");
  const before = held();
  while (log.length < BEHIND_SLOTS) {
    assert.equal(laggard.turn(), "taken");
    if (leader.chosenTo !== log.length) assert.fail(`slot ${log.length} was not chosen in its turn`);
  }
  assert.ok(held() < 2 * before + 1_000, `the leader holds ${held()} characters of state, ${before} before`);

  laggard.group.arrives = () => true;
  const third = laggard.group.node(3);
  let turns = 0;
  for (; third.chosenTo < leader.chosenTo - 1; turns++) {
    const chosen = log.length;
    assert.equal(laggard.turn(), "taken");
    assert.equal(log.length, chosen + 1, "one batch, one slot, as if nobody lagged");
    assert.ok(turns < 2_000, `node 3 knows ${third.chosenTo} chosen after ${turns} turns`);
  }
  // The host sends each missing slot about once. The leader's engine does not send them again.
  assert.ok(laggard.taught >= BEHIND_SLOTS - ENGINE_DEFAULTS.limits.windowSlots, `${laggard.taught} slots were taught`);
  assert.ok(laggard.taught < 1.2 * log.length, `${laggard.taught} slots were taught`);
});

test("a node that comes to be a voter and never answers is given up, and another change may be asked for", () => {
  const lab = labOf(majorityOf(1, 2, 3), { spare: [4] });
  const leader = lab.elect();
  lab.node(4).up = false;
  const wish = majorityOf(1, 2, 3, 4);
  assert.equal(leader.engine.changeMembers(wish), null);
  lab.turn(leader);
  lab.run(2_000);
  const members = (): Members => leader.engine.output().membership.members;
  assert.deepEqual(members().nonVoters, [member(4)]);
  const other = { ...majorityOf(1, 2), nonVoters: [member(4)] };
  assert.match(leader.engine.changeMembers(other)?.why ?? "", /in progress. It waits until node 4 has caught up/);
  lab.run(2_000);
  assert.deepEqual(
    leader.events.filter((event) => event.kind === "change-given-up"),
    [{ kind: "change-given-up", node: 4, why: "it does not answer" }],
  );
  assert.equal(leader.engine.changeMembers(majorityOf(1, 2, 3)), null);
  lab.turn(leader);
  lab.run(500);
  assert.deepEqual(members().nonVoters, []);
});

test("a future voter that answers, but never catches up, can be removed, and then the members can be changed", () => {
  const lab = labOf(majorityOf(1, 2, 3), { spare: [4] });
  const leader = lab.elect();
  const members = (): Members => leader.engine.output().membership.members;
  /** Lets time pass. Node 4 answers, but gets none of the entries that it lacks. */
  const run = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) {
      lab.pass(10);
      while (lab.wire.length > 0) {
        lab.pick(({ to, message }) => to === 4 && message.kind === "learn");
        lab.deliver(() => true);
      }
    }
  };
  lab.proposeOne(leader, "a");
  run(200);
  assert.equal(leader.engine.changeMembers(majorityOf(1, 2, 3, 4)), null);
  run(10_000);
  const joined = { ...majorityOf(1, 2, 3), nonVoters: [member(4)] };
  assert.deepEqual(members(), joined);
  const [dead] = [1, 2, 3].filter((id) => id !== leader.id);
  const voters = joined.voters.filter(({ node }) => node !== dead);
  assert.notEqual(leader.engine.changeMembers({ ...joined, voters }), null, "node 4 would remain");
  assert.equal(leader.engine.changeMembers(majorityOf(1, 2, 3)), null);
  run(1_000);
  assert.deepEqual(members(), majorityOf(1, 2, 3));
  assert.equal(leader.engine.changeMembers({ ...majorityOf(1, 2, 3), voters }), null);
  run(1_000);
  assert.deepEqual(members().voters, voters);
});

test("a non-voter that always lags by more than an election timeout is given up after ten rounds", () => {
  const lab = labOf(majorityOf(1, 2, 3), { spare: [4] });
  const leader = lab.elect();
  // Node 4 receives every message, but only one in 40 of its own arrives. So it rarely gets the
  // entries that it asks for.
  let late = 0;
  lab.loses = (from) => from === 4 && late++ % 40 !== 0;
  assert.equal(leader.engine.changeMembers(majorityOf(1, 2, 3, 4)), null);
  lab.turn(leader);
  for (let ms = 0; ms < 60_000; ms += 10) {
    if (leader.openBallot > 0) lab.proposeOne(leader, `${ms}`);
    lab.run(10);
    if (leader.events.some((event) => event.kind === "change-given-up")) break;
  }
  const ends = leader.events.filter(
    (event) => event.kind === "change-given-up" || (event.kind === "members-changed" && event.slot > 10),
  );
  assert.deepEqual(ends, [{ kind: "change-given-up", node: 4, why: "it did not catch up in 10 rounds" }]);
});
