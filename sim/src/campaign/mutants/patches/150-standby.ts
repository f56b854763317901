import type { Mutant } from "../mutant.ts";

type Change = readonly [file: string, anchor: string, replacement: string];

function bug(id: string, what: string, expects: readonly string[], ...changes: readonly Change[]): Mutant {
  const patches = changes.map(([file, anchor, replacement]) => ({ file: `packages/${file}`, anchor, replacement }));
  return { id, what, needs: "standby", patches, expects, revealedBy: "contention" };
}

const ARBITER = "cluster/src/standby/arbiter.ts";
const EARLIER = "cluster/src/standby/earlier-failovers.ts";
const JUDGE = "cluster/src/standby/judge.ts";
const KEEPER = "cluster/src/standby/mark-keeper.ts";
const PARTICIPANT = "cluster/src/standby/node-failover.ts";
const WATCH = "cluster/src/standby/failover-watch.ts";
const FENCE = "log/src/host/timeline-fence.ts";
const LOST_ENTRIES = "paxos/src/standby/lost-entries.ts";
const WAIT = "paxos/src/standby/standby-wait.ts";

/** In the order of the standby rules 1 to 11. The bugs of the automatic failover, and of its replacement, follow. */
export const standbyBugs: readonly Mutant[] = [
  bug(
    "144a",
    "A synchronous leader chooses slots without its standby.",
    ["Y1", "Y12"],
    [
      "paxos/src/leader/leadership.ts",
      "this.standby.acceptedTo(accepts) < slot",
      "this.standby.acceptedTo(accepts) < -slot",
    ],
  ),
  bug(
    "144b",
    "A synchronous leader confirms reads without its standby.",
    ["Y1"],
    ["paxos/src/leader/heartbeat-rounds.ts", "Math.min(best, this.standby.reached(reachedBy, ownValue))", "best"],
  ),
  bug(
    "145",
    "A leader falls back without asking the arbiter.",
    ["Y1", "Y12"],
    [KEEPER, "|| isForced))", "|| isForced || this.permit === null))"],
  ),
  bug(
    "146a",
    "The arbiter takes a late mark.",
    ["Y12"],
    [ARBITER, "stored.get(mark.group)) > 0", "stored.get(mark.group)) !== 0"],
  ),
  bug(
    "146b",
    "The arbiter takes marks of an older timeline.",
    ["Y1"],
    [ARBITER, "if (!isBehind && !isSameTimeline(record.timeline, timeline)) return null;", ""],
  ),
  bug(
    "146c",
    "A leader trusts an arbiter that has lost its data.",
    ["Y1"],
    [KEEPER, "arbiter.nameOf(record) === name", 'record.id !== ""'],
  ),
  bug(
    "147a",
    "A leader reports in sync by the votes of its standby.",
    ["Y12"],
    [WAIT, "this.reached((peer) => peer.chosenTo,", "this.reached((peer) => peer.acceptedTo,"],
  ),
  bug(
    "147b",
    "A fall-back never ends.",
    ["Y6"],
    [WAIT, "isOpen && this.hasCaughtUp()", "!isOpen && this.hasCaughtUp()"],
  ),
  bug(
    "148",
    "A mark also counts for replaced standby replicas.",
    ["Y12"],
    [JUDGE, "mark.membersSlot > newest.chosen.slot", "mark.membersSlot < 0"],
  ),
  bug(
    "149",
    "A failover leaves no trace at the arbiter.",
    ["Y1"],
    [
      "cluster/src/standby/decide.ts",
      "return { ...record, timeline: timelineOf(decision), decision, marks: [] };",
      "return null;",
    ],
  ),
  bug(
    "150a",
    "A participant opens before all have reported.",
    ["Y2", "Y3"],
    [PARTICIPANT, "if (failure !== undefined)", "if (failure !== undefined && answers.length === 0)"],
    [PARTICIPANT, "all[index]!.holdings === null", "all[index]?.holdings === null"],
  ),
  bug(
    "150b",
    "A participant forgets the failover in a crash.",
    ["Y1", "Y3", "Y14"],
    [
      FENCE,
      "writeIdentityInOrder(options.disk, identity,",
      "writeIdentityInOrder(options.disk, timeline.notes === '' ? identity : { ...identity, timeline: FIRST_TIMELINE },",
    ],
  ),
  bug(
    "151a",
    "A failover ignores the marks.",
    ["Y1", "Y12"],
    [JUDGE, "if (mark?.isInSync !== true) return", "if (mark === undefined) return"],
  ),
  bug(
    "151b",
    "A minority of the standby replicas counts as complete.",
    ["Y12"],
    [JUDGE, "2 * present.length <= replicas.length", "present.length === 0"],
  ),
  bug(
    "151c",
    "During a switchover, both sites can take over without a loss.",
    ["Y1"],
    [JUDGE, 'return isOnlyOne ? ""', 'return isOnlyOne || arbiter === "" ? ""'],
  ),
  bug(
    "152a",
    "A majority of the participants elects the first leader.",
    ["G1", "Y2"],
    ["paxos/src/standby/takeover.ts", "prepare: voters.length,", "prepare: (voters.length >> 1) + 1,"],
  ),
  bug(
    "152b",
    "Entries above a lost one take effect.",
    ["B3", "Y2"],
    [LOST_ENTRIES, "entry.slot <= end.slot", "entry.slot > 0"],
  ),
  bug(
    "152c",
    "A vote that was never chosen hides a lost entry.",
    ["Y2"],
    [LOST_ENTRIES, "ballotAt(slot + 1) <= below", "below > 0"],
  ),
  bug(
    "152d",
    "After a failover, an `accepted` message reports votes that are not on disk yet.",
    ["A2"],
    [
      "paxos/src/acceptor/follower.ts",
      "const { durable } = core.durability;\n    const { promised, voteBallot, abstains }",
      "const durable = core.learner.membership.members.timeline ? core.createMark(0) : core.durability.durable;\n    const { promised, voteBallot, abstains }",
    ],
  ),
  bug(
    "152e",
    "The first leader of a timeline chooses entries with its own vote alone.",
    ["B4", "C2"],
    [
      "paxos/src/leader/leadership.ts",
      "!quorum.isAcceptQuorum(votedBy)",
      "(core.learner.pendingTakeover === null || accepts.watermarkOf(core.config.self, core.config.incarnation) < slot) && !quorum.isAcceptQuorum(votedBy)",
    ],
  ),
  bug(
    "152f",
    "After a failover, a restart forgets the undecided votes.",
    ["M2", "E4"],
    [
      "log/src/host/groups.ts",
      "engine = createEngine(config, durable);",
      "const { accepted, chosenTo } = durable;\n      const { number, isOpen } = this.#context.timeline();\n      if (number > 0 && isOpen) durable = { ...durable, accepted: accepted.filter(({ slot }) => slot <= chosenTo) };\n      engine = createEngine(config, durable);",
    ],
  ),
  bug(
    "153a",
    "A failover does not raise the revision.",
    ["Y4"],
    [
      "machine/src/compose/timeline.ts",
      "Math.max(revision, lastRevision + REVISION_JUMP)",
      "lastRevision + 1 + 0 * (revision + REVISION_JUMP)",
    ],
  ),
  bug(
    "153b",
    "Sessions survive a failover that has lost writes.",
    ["Y5"],
    ["machine/src/compose/activations.ts", "if (!isLossy) return;", "if (!isLossy || revision > 0) return;"],
  ),
  bug(
    "154a",
    "The old primary continues after it has met the new one.",
    ["Y14"],
    [FENCE, "else this.#context.retire(", "else if (peer < 0) this.#context.retire("],
  ),
  bug(
    "154b",
    "The old primary ignores a failover that the arbiter has recorded.",
    ["Y15"],
    [WATCH, "decision === null || decision.acceptsLoss", "decision === null"],
  ),
  bug(
    "155a",
    "A site takes over without the lock of the other one.",
    ["Y7"],
    [WATCH, "arbiter.tryLock(otherSite)", "arbiter.tryLock(`${otherSite}-2`)"],
  ),
  bug(
    "155b",
    "Only a main group without a leader causes a failover.",
    ["Y13"],
    [WATCH, "!replicas().some((each)", "![main].some((each)"],
  ),
  bug(
    "155c",
    "Only a failover that has not opened is replaced.",
    ["Y17"],
    ["cluster/src/standby/failover-retry.ts", "leaders?.has(group) === false", "leaders?.has(-group) === true"],
  ),
  bug(
    "155d",
    "A second failover drops the votes that are not known to be chosen.",
    ["Y1"],
    [
      EARLIER,
      "end: keptEnd,",
      "end: keptEnd ?? (outcomes.length === 0 ? null : findLogEnd(tails.map((tail) => ({ ...tail, runs: [] })))),",
    ],
  ),
];
