import { standbyReplicasOf } from "@quorate/paxos";
import {
  describeHindrances,
  forDeparture,
  forecastWithout,
  type GroupState,
  showNote,
  type Situation,
} from "@quorate/placement";

/** Whether a node may be restarted. `never` means that waiting does not help. */
interface RestartVerdict {
  readonly when: "now" | "later" | "never";
  /** The obstacle, or what the restart will cost. */
  readonly text: string;
}

export function judgeRestart(now: Situation, states: readonly GroupState[], node: number): RestartVerdict {
  const situation = forDeparture(now, node);
  const counting = states.filter((group) => countsOn(group, node));
  const groups = situation.groups
    .filter(({ group }) => counting.some((each) => each.group === group))
    // Leaders move during a drain, and a fall-back ends with its leader.
    .map((group) => ({ ...group, leader: 0 }));
  const { stopped, delayed, waitingForStandby } = forecastWithout({ ...situation, groups }, [node]);
  const paused = counting.filter(({ group }) => stopped.includes(group) || delayed.includes(group));
  const waiting = paused.filter(({ group }) => waitingForStandby.includes(group));
  const refuse = (when: "later" | "never", some: readonly GroupState[], text: string): RestartVerdict => ({
    when,
    text: showNote({ groups: some.map(({ group }) => group), text }),
  });

  const alone = waiting.filter((group) => isOnlyStandby(group, node));
  if (alone.length > 0 && situation.standby?.mode === "protection") {
    const advice = "Restart it without a drain if writes may wait, or first run: quorate site set --mode availability";
    return refuse("never", alone, `node ${node} has the only standby replica, so writes would stop. ${advice}`);
  }
  const hindered = paused.filter((group) => describeHindrances(situation, othersIn([group], node)).length > 0);
  if (hindered.length > 0) {
    const because = describeHindrances(situation, othersIn(hindered, node)).join(", and ");
    return refuse(
      "later",
      hindered,
      `without node ${node}, writes would stop, because ${because}. Mend that first. See: quorate status`,
    );
  }
  const { risks, failover } = forecastWithout(situation, [node]);
  if (waiting.length > 0) {
    const missing = risks.includes("no-arbiter") ? "the arbiter and any nodes" : "the nodes";
    const text = `without node ${node}, writes would wait for the standby. Start ${missing} that are down, and wait`;
    return refuse("later", waiting, text);
  }
  // A group of two voters always pauses, so it delays the restart only until the other voter has all data.
  const avoidable = paused.filter(({ voters }) =>
    voters.some((each) => each.member.node !== node && !each.hasCaughtUp),
  );
  if (avoidable.length > 0) {
    const text = `without node ${node}, no majority of the voters has all data. Start the nodes that are down, and wait`;
    return refuse("later", avoidable, text);
  }
  if (paused.length > 0) {
    const takeover = failover === "automatic" ? ", and the standby may take over" : "";
    return { when: "now", text: `but too few other voters remain: writes will stop while you restart it${takeover}` };
  }
  if (forecastWithout({ ...now, groups }, [node]).stopped.length > 0) {
    const because = describeHindrances(now, othersIn(counting, node)).join(", and ");
    return { when: "now", text: `but writes that add data fail until it is back with free space, because ${because}` };
  }
  const warning = risks.includes("standby-down") ? ". While it is down, the standby site cannot take over safely" : "";
  return { when: "now", text: `and no group needs its vote: restart it now${warning}` };
}

/** A group that has lost most of its voters for good needs an operator, and a restart does it no harm. */
function countsOn({ voters, membership: { members } }: GroupState, node: number): boolean {
  if (2 * voters.filter(({ health }) => health === "lost").length > voters.length) return false;
  return [...members.voters, ...standbyReplicasOf(members)].some((member) => member.node === node);
}

/** Returns the other voters and standby replicas of these groups. */
function othersIn(groups: readonly GroupState[], node: number): readonly number[] {
  const all = groups.flatMap(({ membership: { members } }) => [...members.voters, ...standbyReplicasOf(members)]);
  return all.map((member) => member.node).filter((other) => other !== node);
}

function isOnlyStandby({ membership }: GroupState, node: number): boolean {
  return standbyReplicasOf(membership.members).every((member) => member.node === node);
}
