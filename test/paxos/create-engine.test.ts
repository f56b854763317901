import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  ballotOf,
  createEngine,
  type DurableState,
  emptyDurableState,
  type EngineConfig,
  type Entry,
  type Members,
  type Message,
  NO_BYTES,
} from "@quorate/paxos";
import { batchOf } from "./batches.ts";
import { LoneEngine, only, promiseOf, senderOf, shown, voteFor } from "./lone-engine.ts";
import { configOf, majorityOf, member } from "./nodes.ts";
import { changeOf, entryOf, HIGH, limitsOf, LOW, OWN, reportOf, slotsOf, THREE } from "./parts.ts";

const HEARTBEAT = {
  kind: "heartbeat",
  ballot: HIGH,
  round: 1,
  startSlot: 1,
  ackFrom: 1,
  ackTo: 0,
  chosenTo: 0,
} as const;
const accepted = (acceptedTo: number, chosenTo = 0): Message => ({
  kind: "accepted",
  ballot: OWN,
  acceptedTo,
  chosenTo,
});
const answer = (round: number, acceptedTo: number, grantedMs = 0): Message => ({
  kind: "heartbeat-answer",
  ballot: OWN,
  life: 1,
  round,
  acceptedTo,
  chosenTo: acceptedTo,
  grantedMs,
});
const learn = (entries: Entry[], floors: number[] = []): Message => ({
  kind: "learn",
  entries,
  floors,
  chosenTo: entries.at(-1)!.slot,
});
const proposedIn = (said: Message[]) => only(said, "accept").flatMap(({ entries }) => entries.map(shown));
const resignations = ({ events }: LoneEngine) =>
  events.flatMap((event) => (event.kind === "resigned" ? [event.why] : []));
const lastIgnored = ({ events }: LoneEngine) =>
  events.flatMap((event) => (event.kind === "ignored" ? [event.why] : [])).at(-1);

/** Returns node 1, which campaigns in `OWN`. */
function createCandidate(
  members: Members = THREE,
  config: Partial<EngineConfig> = {},
  durable: Partial<DurableState> = {},
) {
  const node = new LoneEngine(1, members, { promised: LOW, ...durable }, config);
  node.passTo(members.leaseMs);
  node.campaign();
  return node;
}

/** Returns node 1 as the open leader. With the help of node 2, it has chosen a no-op in slot 1. */
function createLeader(members: Members = THREE, config: Partial<EngineConfig> = {}) {
  const node = createCandidate(members, config);
  node.hear(2, promiseOf(OWN, []));
  node.hear(2, answer(1, 1, members.leaseMs));
  assert.equal(node.openBallot, OWN);
  return node;
}

function createFollower(config: Partial<EngineConfig> = {}) {
  const node = new LoneEngine(1, THREE, {}, config);
  node.hear(2, HEARTBEAT);
  return node;
}

/** Lets time pass in ticks of 10 ms, and returns all messages. */
function run(node: LoneEngine, untilMs: number, eachTick: () => unknown = () => undefined): Message[] {
  const said: Message[] = [];
  while (node.nowMs < untilMs) {
    eachTick();
    said.push(...node.passTo(Math.min(untilMs, node.nowMs + 10)));
  }
  return said;
}

describe("the clock of an engine", () => {
  it("can be advanced without a tick for less than half a heartbeat interval", () => {
    const engine = createEngine(configOf(1), emptyDurableState(THREE));
    assert.equal(engine.advance(0), false);
    engine.tick(100);
    assert.deepEqual(
      [124, 125].map((nowMs) => engine.advance(nowMs)),
      [true, false],
    );
    assert.throws(() => engine.tick(123), /never goes back/u);
  });

  it("is needed at once with forwarded reads, once per heartbeat with leases, and otherwise for the next heartbeat or election", () => {
    const follower = createFollower();
    assert.ok(follower.engine.dueMs >= 300);
    follower.engine.read(1, false);
    assert.deepEqual(
      [
        follower,
        new LoneEngine(1, { ...THREE, leaseMs: 1 }),
        new LoneEngine(1, THREE, { leaseMsMax: 1 }),
        createLeader(),
      ].map(({ engine }) => engine.dueMs),
      [0, 50, 50, 50],
    );
  });

  it("restarts the election timer only after a stall of more than an election timeout", () => {
    for (const [stalledMs, preVotes] of [
      [300, 1],
      [301, 0],
    ]) {
      const { engine } = createFollower();
      engine.tick(1_000, stalledMs);
      assert.equal(engine.output().sends.length, preVotes);
    }
  });

  it("counts leases from before a restart from the first tick on", () => {
    const engine = createEngine(configOf(1), { ...emptyDurableState({ ...THREE, leaseMs: 100 }), promised: LOW });
    const campaignsAt = (nowMs: number) => (engine.tick(nowMs), engine.campaignNow(), engine.output().promised === OWN);
    assert.deepEqual([5_000, 5_099, 5_100].map(campaignsAt), [false, false, true]);
  });
});

describe("the output of an engine", () => {
  it("is announced for each kind of work, and not otherwise", () => {
    assert.ok(createEngine(configOf(1), emptyDurableState(THREE)).hasOutput);
    const inputs: ((node: LoneEngine) => unknown)[] = [
      ({ engine }) => engine.read(1, false),
      ({ engine }) => engine.tick(150),
      ({ engine }) => engine.receive(senderOf(2), { kind: "fetch", slotFrom: 1 }),
      ({ engine }) => engine.receive(senderOf(2), { kind: "fetch", slotFrom: 9 }),
      ({ engine }) => engine.suspended(),
    ];
    for (const input of inputs) {
      const node = createLeader({ ...THREE, leaseMs: 100 });
      assert.equal(node.engine.hasOutput, false);
      input(node);
      assert.equal(node.engine.hasOutput, true, String(input));
    }
  });

  it("is announced when a follower's votes become durable, or a snapshot changes its state", () => {
    const { engine } = createFollower();
    engine.receive(senderOf(2), { ...HEARTBEAT, kind: "accept", entries: [entryOf(1, HIGH)] });
    const { seq, membership } = engine.output();
    assert.equal(engine.hasOutput, false);
    engine.persisted(seq, 9);
    assert.equal(engine.hasOutput, true);
    engine.output();
    engine.installed(5, membership);
    assert.deepEqual([engine.hasOutput, engine.output().chosenTo], [true, 5]);
  });

  it("reports learned slots to the leader, also if they need no record", () => {
    const node = createFollower();
    node.hear(2, { ...HEARTBEAT, kind: "accept", entries: [entryOf(1, HIGH)] });
    assert.deepEqual(node.hear(3, learn([entryOf(1, HIGH)])), [
      { kind: "accepted", ballot: HIGH, acceptedTo: 1, chosenTo: 1 },
    ]);
  });

  it("has the members of a takeover at once", () => {
    const { engine } = new LoneEngine(1, THREE);
    engine.takeOver({ timeline: 1, voters: [member(1)], end: null, firstBatch: NO_BYTES });
    assert.deepEqual([engine.hasOutput, engine.output().membership.members.voters], [true, [member(1)]]);
  });

  it("leaves applied entries to the host, on a follower and on a candidate", () => {
    for (const node of [createFollower(), createCandidate()]) {
      node.hear(2, learn([entryOf(1, LOW)]));
      node.engine.receive(senderOf(3), { kind: "fetch", slotFrom: 1 });
      assert.deepEqual(node.engine.output().supply, [{ to: 3, slotFrom: 1, slotTo: 1 }]);
    }
  });

  it("records chosen slots and the disks of peers only along with other records, and only if they have changed", () => {
    const node = createLeader();
    const kindsOfProposal = () => ((node.records.length = 0), node.propose("a"), node.records.map(({ kind }) => kind));
    assert.deepEqual([kindsOfProposal(), kindsOfProposal()], [["accepted", "chosen"], ["accepted"]]);
    node.hear(senderOf(2, { unit: 7 }), accepted(2));
    assert.deepEqual([node.records.length, kindsOfProposal()], [1, ["accepted", "chosen", "heard"]]);
  });

  it("counts a chosen slot as durable only once this node's own vote is", () => {
    const { engine } = createLeader();
    engine.propose(OWN, batchOf("a"));
    const { seq } = engine.output();
    for (const node of [2, 3]) engine.receive(senderOf(node), accepted(2));
    assert.deepEqual([engine.output().chosenTo, engine.durableTo < 2, engine.knownMembers.isDurable], [2, true, false]);
    engine.persisted(seq, 9);
    assert.equal(engine.durableTo, 2);
  });
});

describe("reads", () => {
  const refusal = (token: number) => ({ token, bound: -1, validUntilMs: Infinity });

  it("are refused beyond the limit, whether local or forwarded", () => {
    const node = createLeader(THREE, limitsOf({ readsMax: 1 }));
    for (const token of [1, 2]) node.engine.read(token, false);
    assert.deepEqual(node.engine.output().reads, [refusal(2)]);
    assert.deepEqual(node.hear(2, { kind: "read-request", token: 3 }), [
      { kind: "read-bound", life: 1, token: 3, bound: -1 },
    ]);
  });

  it("are refused without a leader, and by a candidate", () => {
    const candidate = createFollower();
    candidate.campaign();
    for (const { engine } of [new LoneEngine(1, THREE), candidate]) {
      engine.read(1, false);
      assert.deepEqual(engine.output().reads, [refusal(1)]);
    }
  });

  it("that a follower forwards take only the first answer for its own process, and expire after two timeouts", () => {
    const node = createFollower();
    const { engine } = node;
    for (const token of [1, 2]) engine.read(token, false);
    for (const [life, bound] of [
      [2, 7],
      [1, 8],
      [1, 9],
    ])
      engine.receive(senderOf(2), { kind: "read-bound", life, token: 1, bound });
    const { reads, events } = engine.output();
    assert.deepEqual([reads, events.length], [[{ token: 1, bound: 8, validUntilMs: Infinity }], 2]);
    assert.deepEqual(
      [599, 600, 601].map((nowMs) => (engine.tick(nowMs, 0), engine.output().reads)),
      [[], [refusal(2)], []],
    );
  });

  it("that wait are refused when the leader resigns, each at its own node", () => {
    const { engine } = createLeader();
    engine.read(1, false);
    engine.receive(senderOf(2), { kind: "read-request", token: 2 });
    engine.stepDown();
    const { reads, sends } = engine.output();
    assert.deepEqual(
      [reads, sends.slice(1)],
      [[refusal(1)], [{ to: [2], message: { kind: "read-bound", life: 1, token: 2, bound: -1 } }]],
    );
  });

  it("use the lease only if they may, and only before its end", () => {
    const { engine } = createLeader({ ...THREE, leaseMs: 200 });
    const { leaseUntilMs } = engine.output();
    const isAnswered = (nowMs: number, mayUseLease: boolean) => (
      engine.tick(nowMs),
      engine.read(nowMs, mayUseLease),
      engine.output().reads.length > 0
    );
    assert.deepEqual(
      [isAnswered(201, false), isAnswered(leaseUntilMs - 1, true), isAnswered(leaseUntilMs, true)],
      [false, true, false],
    );
  });
});

describe("a candidate", () => {
  it("must be a voter whose disk has lost neither a promise nor a chosen entry", () => {
    const nodes = [
      new LoneEngine(1, majorityOf(2, 3)),
      new LoneEngine(1, THREE, { promisedLost: true }),
      new LoneEngine(1, THREE, { chosenTo: 1, faulty: [1] }),
    ];
    for (const node of nodes) assert.deepEqual(node.campaign(), []);
  });

  it("takes no orders, and resigns without a message after its time", () => {
    const node = createCandidate();
    assert.match(node.engine.transferTo(2)!.why, /not open yet/u);
    assert.match(node.engine.changeMembers(THREE)!.why, /not open yet/u);
    assert.deepEqual([node.engine.propose(OWN, NO_BYTES), node.engine.voterLag], ["not leader", 0]);
    assert.deepEqual([run(node, 49).length, run(node, 50).length], [0, 2]);
    assert.deepEqual([only(run(node, 300), "resign"), resignations(node)], [[], ["no quorum promised in time"]]);
    assert.match(node.engine.changeMembers(THREE)!.why, /does not lead$/u);
  });

  it("ignores answers to heartbeats and accepts, and rejections by non-members", () => {
    const node = createCandidate();
    for (const [from, message, why] of [
      [2, accepted(1), "stale ballot"],
      [9, { kind: "reject", ballot: OWN, promised: ballotOf(7, 9) }, "not a voter"],
      [2, answer(0, 1), "stale ballot"],
    ] as const) {
      node.hear(from, message);
      assert.equal(lastIgnored(node), why);
    }
    assert.equal(only(node.campaign(), "prepare")[0]!.ballot, ballotOf(8, 1));
    assert.deepEqual(resignations(node), ["campaigns in a higher ballot"]);
  });

  it("refuses forwarded reads, and ignores a repeated promise", () => {
    const node = createCandidate(majorityOf(1, 2, 3, 4, 5));
    assert.deepEqual(node.hear(2, { kind: "read-request", token: 3 }), [
      { kind: "read-bound", life: 1, token: 3, bound: -1 },
    ]);
    for (let copy = 0; copy < 2; copy++) node.hear(2, promiseOf(OWN, []));
    assert.equal(lastIgnored(node), "already known");
  });

  it("that resigns before its own promise is durable asks for no promises", () => {
    const { engine } = new LoneEngine(1, THREE);
    engine.campaignNow();
    engine.stepDown();
    engine.persisted(engine.output().seq, 1);
    assert.deepEqual(engine.output().sends, []);
  });

  it("is not held up by a promise that cannot read a slot which is known to be chosen", () => {
    const node = createCandidate(THREE, {}, { base: 1, chosenTo: 1 });
    assert.deepEqual(proposedIn(node.hear(2, { ...promiseOf(OWN, []), faulty: [1] })), ["2 noop"]);
  });

  it("leads after a snapshot has supplied the slots that a promise reported as chosen", () => {
    const node = createCandidate();
    node.hear(2, promiseOf(OWN, [], 5));
    node.engine.installed(5, node.engine.output().membership);
    assert.deepEqual(proposedIn(node.passTo(0)), ["6 noop"]);
  });
});

describe("a new leader", () => {
  it("proposes reported entries as the window allows, and opens only after the last one is applied", () => {
    const node = createCandidate(THREE, limitsOf({ windowSlots: 1 }));
    assert.deepEqual(proposedIn(node.hear(2, promiseOf(OWN, [voteFor("a", 1, LOW), voteFor("b", 2, LOW)]))), ["1 a"]);
    assert.deepEqual([proposedIn(node.hear(2, accepted(1))), node.openBallot], [["2 b"], 0]);
    node.engine.receive(senderOf(2), accepted(2));
    assert.equal(node.engine.output().openBallot, 0);
    node.engine.applied(2);
    assert.equal(node.engine.output().openBallot, OWN);
  });

  /** Returns a leader that has chosen, in slot 1, a reported change to the voters 1, 4 and 5. */
  function createAfterChange() {
    const node = createCandidate();
    node.hear(2, promiseOf(OWN, [changeOf(1, majorityOf(1, 4, 5), LOW)]));
    assert.deepEqual([only(node.hear(2, accepted(1)), "prepare").length, node.openBallot], [2, 0]);
    return node;
  }

  it("asks new voters again and again, and opens only with their promises", () => {
    const node = createAfterChange();
    assert.deepEqual(
      [49, 50].map((untilMs) => only(run(node, untilMs), "prepare").length),
      [0, 2],
    );
    node.hear(4, promiseOf(OWN, [], 1));
    assert.equal(node.openBallot, OWN);
  });

  it("learns what new voters know to be chosen, and then needs a slot of its own ballot", () => {
    const node = createAfterChange();
    assert.deepEqual([node.hear(4, promiseOf(OWN, [], 2)), node.openBallot], [[{ kind: "fetch", slotFrom: 2 }], 0]);
    assert.deepEqual([proposedIn(node.hear(4, learn([voteFor("a", 2, LOW)]))), node.openBallot], [["3 noop"], 0]);
    node.hear(4, learn([voteFor("b", 3, HIGH)]));
    assert.equal(lastIgnored(node), "not asked for");
    node.hear(4, accepted(3));
    assert.equal(node.openBallot, OWN);
  });

  it("proposes the next reported entry as soon as the window has room, before anything is applied", () => {
    const node = createCandidate(THREE, limitsOf({ windowSlots: 1 }));
    node.hear(2, promiseOf(OWN, [voteFor("a", 1, LOW), voteFor("b", 2, LOW)]));
    node.engine.receive(senderOf(2), accepted(1));
    assert.deepEqual(proposedIn(node.engine.output().sends.map(({ message }) => message)), ["2 b"]);
  });

  it("has no lease before it opens", () => {
    const node = createCandidate({ ...THREE, leaseMs: 200 });
    node.hear(2, promiseOf(OWN, []));
    node.hear(2, answer(1, 0, 200));
    assert.equal(node.engine.output().leaseUntilMs, -Infinity);
  });

  it("counts no answer to an earlier ballot of its own", () => {
    const node = createLeader();
    const ballot = only(node.campaign(), "prepare")[0]!.ballot;
    node.hear(2, promiseOf(ballot, [], 1));
    for (const message of [accepted(2), answer(1, 2)]) {
      node.hear(2, message);
      assert.deepEqual([lastIgnored(node), node.openBallot], ["stale ballot", 0]);
    }
    node.hear(3, { ...accepted(2), ballot } as Message);
    assert.match(node.engine.transferTo(2)!.why, /has not answered/u);
  });

  it("does not open on a change that was reported below further entries", () => {
    const node = createCandidate();
    node.hear(2, promiseOf(OWN, [changeOf(1, majorityOf(1, 4, 5), LOW), voteFor("a", 2, LOW)]));
    node.hear(2, accepted(1));
    assert.deepEqual([proposedIn(node.hear(4, promiseOf(OWN, [], 1))), node.openBallot], [["2 a"], 0]);
  });

  it("proposes the members of a timeline only after its first batch is applied", () => {
    const node = new LoneEngine(1, THREE, { promised: LOW });
    node.engine.takeOver({ timeline: 1, voters: [member(1), member(4)], end: null, firstBatch: batchOf("first") });
    node.campaign();
    node.hear(4, promiseOf(OWN, []));
    assert.deepEqual([node.hear(4, accepted(1)), node.passTo(1), node.hear(4, accepted(2))].map(proposedIn), [
      ["2 first"],
      [],
      ["3 members"],
    ]);
  });

  it("proposes the first batch of a timeline, then its members, and opens after both", () => {
    const node = new LoneEngine(1, THREE, { promised: LOW });
    node.engine.takeOver({ timeline: 1, voters: [member(1)], end: null, firstBatch: batchOf("first") });
    node.campaign();
    assert.deepEqual([node.chosen.map(shown), node.openBallot], [["1 noop", "2 first", "3 members"], OWN]);
    assert.deepEqual(node.engine.knownMembers.chosen.members, { ...majorityOf(1), timeline: 1 });
  });
});

describe("an open leader", () => {
  /** Returns a leader that has chosen the voters 1 and 4 in slot 2, and lacks the promise of node 4. */
  function createAfterChange() {
    const node = createLeader({ ...THREE, nonVoters: [member(4)] });
    node.hear(4, answer(1, 1));
    assert.equal(node.engine.changeMembers(majorityOf(1, 4)), null);
    assert.deepEqual(
      [node.engine.propose(OWN, NO_BYTES), node.engine.knownMembers.undecided],
      ["barrier", [majorityOf(1, 4)]],
    );
    node.hear(2, accepted(2));
    assert.equal(node.engine.propose(OWN, NO_BYTES), "barrier");
    return node;
  }

  it("resigns if a new voter knows more chosen slots", () => {
    for (const [chosenTo, result] of [
      [2, "taken"],
      [3, "not leader"],
    ] as const) {
      const node = createAfterChange();
      node.hear(4, promiseOf(OWN, [], chosenTo));
      assert.equal(node.engine.propose(OWN, NO_BYTES), result);
    }
  });

  it("closes until the entries that a new voter reports are chosen", () => {
    const node = createAfterChange();
    assert.deepEqual(
      [proposedIn(node.hear(4, promiseOf(OWN, [voteFor("a", 3, LOW)], 2))), node.openBallot],
      [["3 a"], 0],
    );
  });

  it("takes no batch while a change waits for earlier slots or a transfer runs, nor for another ballot", () => {
    const changing = createLeader();
    changing.propose("a");
    assert.equal(changing.engine.propose(LOW, NO_BYTES), "not leader");
    changing.engine.changeMembers(majorityOf(1, 2));
    assert.deepEqual(
      [changing.engine.propose(OWN, NO_BYTES), proposedIn(changing.hear(2, accepted(2)))],
      ["barrier", ["3 members"]],
    );
    const handing = createLeader();
    handing.propose("a");
    handing.engine.transferTo(2);
    assert.equal(handing.engine.propose(OWN, NO_BYTES), "barrier");
    assert.deepEqual(only(handing.hear(2, answer(1, 2)), "resign"), [{ kind: "resign", ballot: OWN, successor: 2 }]);
  });

  it("needs every tick, and proposes no further change, while it lacks the promises of new voters", () => {
    const node = createAfterChange();
    assert.equal(node.engine.changeMembers(majorityOf(1)), null);
    assert.deepEqual(proposedIn(node.passTo(1)), []);
    assert.deepEqual(proposedIn(node.hear(4, promiseOf(OWN, [], 2))), ["3 members"]);
    assert.equal(createAfterChange().engine.dueMs, 0);
  });

  it("proposes no change while it is closed again, or after its own removal", () => {
    const closed = createAfterChange();
    closed.engine.changeMembers(majorityOf(1));
    closed.hear(4, promiseOf(OWN, [voteFor("a", 3, LOW)], 2));
    closed.engine.receive(senderOf(4), accepted(3));
    assert.deepEqual(closed.engine.knownMembers.undecided, []);
    const removed = createLeader(majorityOf(1, 2));
    removed.engine.changeMembers(majorityOf(2));
    removed.hear(2, accepted(2));
    removed.engine.changeMembers(majorityOf(2, 4));
    assert.deepEqual(proposedIn(removed.passTo(1)), []);
  });

  it("has a fingerprint that tells whether its proposals were sent", () => {
    const { engine } = createLeader();
    engine.propose(OWN, NO_BYTES);
    const before = engine.fingerprint({ ticks: true, syncs: false });
    engine.output();
    assert.notEqual(engine.fingerprint({ ticks: true, syncs: false }), before);
  });

  it("announces a proposal that it has not sent yet", () => {
    const { engine } = createLeader();
    engine.propose(OWN, NO_BYTES);
    assert.deepEqual([engine.hasOutput, engine.output().sends.length, engine.hasOutput], [true, 1, false]);
  });

  it("learns no entry from another node", () => {
    const node = createLeader();
    node.hear(2, learn([voteFor("a", 2, HIGH)]));
    assert.deepEqual([lastIgnored(node), node.chosen.length], ["not asked for", 1]);
  });

  it("counts a new vote as an answer, but not a repeated one", () => {
    for (const [acceptedTo, resigned] of [
      [2, 0],
      [1, 1],
    ]) {
      const node = createLeader();
      node.propose("a");
      run(node, 380);
      node.hear(2, accepted(acceptedTo));
      run(node, 450);
      assert.equal(resignations(node).length, resigned);
    }
  });

  it("counts answers that arrived during a long turn", () => {
    const { engine } = createLeader();
    for (const nowMs of [200, 400]) engine.tick(nowMs);
    assert.equal(engine.output().openBallot, OWN);
  });

  it("stays while a change waits for votes, as long as a quorum answers", () => {
    const node = createLeader();
    node.engine.changeMembers(majorityOf(1, 2));
    assert.match(node.engine.changeMembers(THREE)!.why, /in progress$/u);
    run(node, 1_000, () => node.hear(2, answer(1, 1)));
    assert.deepEqual([resignations(node), node.engine.knownMembers.undecided.length], [[], 1]);
  });

  it("lets a request remove the non-voter that a change waits for", () => {
    const node = createLeader({ ...THREE, nonVoters: [member(4)] });
    node.hear(3, answer(1, 1));
    assert.deepEqual([node.engine.changeMembers(majorityOf(1, 2, 4)), node.engine.changeMembers(THREE)], [null, null]);
  });

  it("releases its own lease when it resigns, so that it can promise its successor", () => {
    const node = createLeader({ ...THREE, leaseMs: 200 });
    node.engine.stepDown();
    assert.equal(only(node.hear(2, { kind: "prepare", ballot: HIGH, slotFrom: 2, chosenTo: 1 }), "promise").length, 1);
  });

  it("resigns when the change that it has chosen names another disk of its node", () => {
    const node = createLeader();
    const members = { ...majorityOf(2, 3), nonVoters: [{ ...member(1), incarnation: 5 }] };
    node.engine.changeMembers(members, { force: true });
    node.hear(2, accepted(2));
    assert.deepEqual(
      [resignations(node), node.engine.knownMembers.chosen.members],
      [["another disk of this node is a member"], members],
    );
  });

  it("sends heartbeats to a member that lacks entries for as long as it writes", () => {
    const node = createLeader();
    const reports = [reportOf(2, { confirmedBallot: OWN }), reportOf(3, { confirmedBallot: OWN })];
    node.engine.tick(0, 0, reports);
    node.propose("a");
    node.hear(2, answer(1, 2));
    run(node, 3_500, () => [node.hear(3, { kind: "fetch", slotFrom: 9 }), node.hear(2, answer(1, 2))]);
    assert.equal(only(run(node, 3_600), "heartbeat").length, 2);
  });

  it("hands over at once to a voter that has every proposal, and first says what is chosen", () => {
    const node = createLeader();
    node.engine.transferTo(2);
    const [last, ...others] = node.passTo(0);
    assert.deepEqual([last.kind, last.ackTo], ["heartbeat", 1]);
    assert.deepEqual(others, [{ kind: "resign", ballot: OWN, successor: 2 }]);
  });

  it("that is removed takes no batch, and resigns after two timeouts even if the voters never learn it", () => {
    const node = createLeader(majorityOf(1, 2));
    node.engine.changeMembers(majorityOf(2));
    node.hear(2, accepted(2));
    assert.equal(node.engine.propose(OWN, NO_BYTES), "barrier");
    run(node, 599, () => node.hear(2, answer(1, 1)));
    assert.deepEqual(resignations(node), []);
    node.passTo(600);
    assert.deepEqual(resignations(node), ["no longer a member"]);
  });

  it("ignores answers to rounds that have not begun, or that another process began", () => {
    for (const [message, chosenTo] of [
      [answer(1, 2), 2],
      [answer(2, 2), 1],
      [{ ...answer(1, 2), life: 2 }, 1],
    ] as const) {
      const node = createLeader();
      node.propose("a");
      node.hear(2, message);
      assert.equal(node.engine.output().chosenTo, chosenTo);
    }
  });

  it("counts no vote for a slot that it had not proposed when the vote was reported", () => {
    const node = createLeader();
    node.hear(2, accepted(9));
    node.propose("a");
    assert.deepEqual(slotsOf(node.chosen), [1]);
  });

  it("resigns if a living member's notice has a higher ballot", () => {
    for (const [report, resigns] of [
      [reportOf(2, { claimedBallot: HIGH }), true],
      [reportOf(2, { claimedBallot: HIGH, isAlive: false }), false],
      [reportOf(2, { claimedBallot: LOW }), false],
      [reportOf(9, { claimedBallot: ballotOf(3, 9) }), false],
    ] as const) {
      const { engine } = createLeader();
      engine.tick(0, 0, [report]);
      assert.equal(engine.output().openBallot, resigns ? 0 : OWN);
    }
  });

  it("resigns for a snapshot only if that replaces its state", () => {
    for (const [slot, openBallot] of [
      [1, OWN],
      [2, 0],
    ]) {
      const { engine } = createLeader();
      engine.installed(slot, engine.output().membership);
      assert.equal(engine.output().openBallot, openBallot);
    }
  });

  it("resigns if its disk stalls, unless the disk is known to be full or the whole process was stalled", () => {
    for (const [isFull, stalledMs, resigns] of [
      [false, 500, true],
      [true, 0, false],
      [false, 501, false],
    ] as const) {
      const { engine } = createLeader(THREE, { electionTimeoutMs: 5_000 });
      engine.avoidLeading(isFull);
      engine.propose(OWN, NO_BYTES);
      engine.output();
      engine.tick(1_001, stalledMs);
      assert.equal(engine.output().openBallot, resigns ? 0 : OWN);
    }
  });

  it("keeps applied entries in memory only for a voter that lacks them", () => {
    const node = createLeader();
    node.hear(3, answer(1, 1));
    node.propose("a");
    node.hear(2, accepted(2));
    const supplied = (slotFrom: number) => (
      node.engine.receive(senderOf(3), { kind: "fetch", slotFrom }),
      node.engine.output().supply.length
    );
    assert.deepEqual([1, 2].map(supplied), [1, 0]);
  });
});

describe("a leader with a standby", () => {
  const members: Members = {
    ...THREE,
    nonVoters: [{ ...member(4), isStandby: true }],
    standby: { mode: "availability", arbiter: "" },
  };

  /** Returns a leader whose standby has been silent until `untilMs`, since slot 2 was proposed. */
  function createWaiting(untilMs: number) {
    const node = createCandidate(members);
    assert.equal(node.engine.standby, null);
    node.hear(2, promiseOf(OWN, []));
    for (const peer of [2, 4]) node.hear(peer, answer(1, 1));
    node.propose("a");
    run(node, untilMs, () => node.hear(2, answer(1, 2)));
    return node;
  }

  it("chooses what has waited as soon as it may fall back", () => {
    const node = createWaiting(2_100);
    const { engine } = node;
    const mark = engine.standby!.mark!;
    const chosenAfter = (number: number) => (
      engine.fallBack({ ...mark, number }),
      node.passTo(2_100),
      [node.chosen.length, node.events.some(({ kind }) => kind === "fell-back")]
    );
    assert.deepEqual([mark.number + 1, mark.number].map(chosenAfter), [
      [1, false],
      [2, true],
    ]);
    assert.equal(createLeader().engine.standby, null);
  });

  it("resigns after waiting for 4 s, but a stall of its own does not count", () => {
    assert.deepEqual(resignations(createWaiting(4_100)), ["the standby does not answer"]);
    const stalled = createWaiting(3_000);
    stalled.passTo(4_100);
    assert.deepEqual(resignations(stalled), []);
  });
});

describe("a paused engine", () => {
  it("resigns, and does nothing until the takeover", () => {
    const node = createLeader();
    node.engine.pause();
    assert.deepEqual(only(node.passTo(0), "resign").length, 1);
    assert.deepEqual(
      [node.hear(2, HEARTBEAT), node.campaign(), run(node, 1_000), node.engine.dueMs],
      [[], [], [], Infinity],
    );
    node.engine.takeOver({ timeline: 1, voters: [member(1), member(4)], end: null, firstBatch: NO_BYTES });
    assert.notEqual(only(run(node, 1_150), "pre-vote").length, 0);
  });

  it("forgets its leader, and refuses the reads that it has forwarded", () => {
    const { engine } = createFollower();
    engine.read(1, false);
    engine.pause();
    const { leader, reads } = engine.output();
    assert.deepEqual([leader, reads.map(({ bound }) => bound)], [0, [-1]]);
  });
});

describe("a snapshot", () => {
  it("records its members, after their floor, only if they are new", () => {
    const node = createFollower();
    const membership = { members: majorityOf(1, 2), slot: 4, floor: ballotOf(9, 2) };
    const kindsAfter = (slot: number) => (
      node.engine.installed(slot, membership),
      node.engine.output().records.map(({ kind }) => kind)
    );
    assert.deepEqual([5, 5, 6].map(kindsAfter), [["promised", "members"], [], []]);
  });

  it("that covers an unreadable slot frees the recovered slots above it", () => {
    const { engine } = new LoneEngine(1, THREE, { chosenTo: 2, faulty: [1], accepted: [entryOf(2, LOW)] });
    engine.installed(1, engine.output().membership);
    assert.deepEqual(slotsOf(engine.output().chosen), [2]);
  });
});

it("a change that is known to be chosen is not among the undecided ones", () => {
  const node = new LoneEngine(1, THREE);
  node.engine.receive(senderOf(2), learn([changeOf(1, majorityOf(1, 2), LOW)], [LOW]));
  assert.deepEqual(node.engine.knownMembers.undecided, []);
});
