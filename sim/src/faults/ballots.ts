/**
 * Faults that bring several ballots into one slot. They delay single messages and order leaders to step down. Cut links
 * would do the same only once in a short run, because each silence makes the election timeouts grow.
 */
import type { Accept } from "@quorate/paxos";
import type { VirtualNode } from "../world/virtual-node.ts";
import { type Script, scripted } from "./script.ts";
import type { FaultDefinition, FaultTargets, Undo } from "./strike.ts";

/** A script ends after this time if its elections fail. */
const SCRIPT_MS_MAX = 1000;
/** In this time, the followers store an entry and answer. */
const VOTING_MS = 10;

/**
 * Two leaders in a row keep their own value in a slot to themselves. Then one of them is elected again, and needs the
 * promises of both.
 */
export const leaderDuel: FaultDefinition = {
  strike: scripted((script, hit) =>
    whenOpenLeaderProposes(script, hit, (first, older) => {
      const hearOlder = deposeUnheard(script, first, older);
      const isRival = ({ ballot, entries }: Accept): boolean =>
        ballot > first.ballot && entries.at(-1)!.slot >= first.entries[0]!.slot;
      script.whenSent("accept", isRival, (second, newer) => {
        const voters = hit.group.operator.targetVoterIds();
        const bystanders = voters.filter((id) => id !== older.id && id !== newer.id);
        const spared = bystanders.slice(0, Math.floor((voters.length - 1) / 2));
        withholdAccepts(script, second);
        script.withhold(({ kind }, from) => kind === "promise" && spared.includes(from));
        script.stepDown(newer, 1);
        favour(script, hit.fault.randomBits % 2 === 0 ? older : newer);
        // The first leader's promise of the second ballot must come too late.
        script.after(VOTING_MS, hearOlder);
        whenSuccessorProposes(script, second, () => script.after(VOTING_MS, script.end));
      });
    }),
  ),
  durationMs: () => SCRIPT_MS_MAX,
  describe: ({ ofGroup }) =>
    `two leaders${ofGroup} in a row step down before their accepts arrive, and then both must promise`,
};

/** A former leader hears that a slot is chosen, while it still has its own value there. */
export const leaderOvertaken: FaultDefinition = {
  strike: scripted((script, hit) =>
    whenOpenLeaderProposes(script, hit, (accept, leader) => {
      deposeUnheard(script, accept, leader);
      script.withhold(({ kind }, _from, to) => to === leader.id && (kind === "accept" || kind === "learn"));
      script.whenSent(
        "heartbeat",
        ({ ballot, ackTo }) => ballot > accept.ballot && ackTo >= accept.entries[0]!.slot,
        () => script.after(fewHeartbeatsMs(hit), script.end),
      );
    }),
  ),
  durationMs: () => SCRIPT_MS_MAX,
  describe: ({ ofGroup }) =>
    `the leader${ofGroup} steps down before its accepts arrive, and gets its successor's heartbeats before the entries`,
};

/** A leader gets the answers of one ballot during its next one, ahead of the answers that it waits for. */
export const leaderReelected: FaultDefinition = {
  strike: scripted((script, hit) =>
    whenOpenLeaderProposes(script, hit, (first, leader) => {
      const deliverAnswers = script.withhold(
        (message) =>
          (message.kind === "accepted" || message.kind === "heartbeat-answer") && message.ballot === first.ballot,
      );
      favour(script, leader);
      script.stepDown(leader, VOTING_MS);
      whenSuccessorProposes(script, first, (second) => {
        withholdAccepts(script, second);
        deliverAnswers();
        script.after(fewHeartbeatsMs(hit), script.end);
      });
    }),
  ),
  durationMs: () => SCRIPT_MS_MAX,
  describe: ({ ofGroup }) => `the leader${ofGroup} steps down, is elected again, and only then gets its old answers`,
};

/** Waits for an entry that is not chosen yet. Until a leader is open, it may propose the same no-op as its successor. */
function whenOpenLeaderProposes(
  script: Script,
  { group }: FaultTargets,
  step: (accept: Accept, leader: VirtualNode) => void,
): void {
  const isNew = ({ ballot, entries, ackTo }: Accept, sender: VirtualNode): boolean =>
    sender.openBallotIn(group.id) === ballot && entries[0]!.slot > ackTo;
  script.whenSent("accept", isNew, step);
}

function whenSuccessorProposes(script: Script, earlier: Accept, step: (accept: Accept) => void): void {
  script.whenSent("accept", ({ ballot }) => ballot > earlier.ballot, step);
}

function withholdAccepts(script: Script, { ballot }: Accept): void {
  script.withhold((message) => message.kind === "accept" && message.ballot === ballot);
}

/** Ends a ballot before its accepts arrive. Its leader is left out of elections until the returned function is called. */
function deposeUnheard(script: Script, accept: Accept, leader: VirtualNode): Undo {
  withholdAccepts(script, accept);
  script.stepDown(leader, 1);
  return script.withhold(({ kind }, from) => from === leader.id && (kind === "pre-vote" || kind === "promise"));
}

/** Lets only this node win an election. */
function favour(script: Script, { id }: VirtualNode): void {
  script.withhold(({ kind }, from) => kind === "pre-vote" && from !== id);
}

function fewHeartbeatsMs({ cluster }: FaultTargets): number {
  return cluster.electionTimeoutMs / 2;
}
