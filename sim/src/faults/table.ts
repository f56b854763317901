import { nameNodes } from "@quorate/base";
import * as ballots from "./ballots.ts";
import * as client from "./client.ts";
import * as clock from "./clock.ts";
import * as crash from "./crash.ts";
import * as disk from "./disk.ts";
import * as greedy from "../campaign/faults/greedy.ts";
import * as leader from "./leader.ts";
import * as link from "./link.ts";
import * as machine from "../campaign/faults/machine.ts";
import * as members from "../campaign/faults/members.ts";
import * as moment from "../campaign/faults/moment.ts";
import { newcomerRemoved } from "./newcomer.ts";
import * as partition from "./partition.ts";
import * as restart from "./rolling-restart.ts";
import * as rows from "./rows.ts";
import * as sessions from "./sessions.ts";
import * as steps from "./steps.ts";
import { type Fault, type FaultKind, hitsLeader } from "../world/facts/fault.ts";
import { type InvolvedNodes, MISSED, type ModelFault, type TargetNames } from "./strike.ts";

/** The definition of each kind of fault. Those of `FAULT_FAMILIES` need only `FaultTargets`. */
export const FAULTS: Readonly<Record<FaultKind, ModelFault>> = {
  delay: link.delay,
  "slow-link": link.slowLink,
  duplicate: link.duplicate,
  reorder: link.reorder,
  loss: link.loss,
  flap: link.flap,
  "corrupt-frames": link.corruptFrames,
  "disk-stall": disk.diskStall,
  "disk-full": disk.diskFull,
  shortage: disk.descriptorShortage,
  "disk-error": disk.diskError,
  "wall-jump": clock.wallJump,
  "clock-drift": clock.clockDrift,
  starve: crash.starve,
  pause: crash.pause,
  sleep: crash.sleep,
  "client-clock-steps": client.clientClockSteps,
  "client-slow": client.clientSlow,
  "client-starved": client.clientStarved,
  "client-deaf": client.clientDeaf,
  "client-mute": client.clientMute,
  "client-reset": client.clientReset,
  "client-denied": client.clientDenied,
  "client-burst": greedy.clientBurst,
  "client-watches": greedy.clientWatches,
  "client-large": greedy.requestLargeReplies,
  strangers: greedy.strangerConnections,
  "client-stop": client.clientStop,
  "client-death": client.clientDeath,
  "client-cut": client.clientCut,
  "relay-deaf": client.relayDeaf,
  transfer: members.transfer,
  "step-down": members.stepDown,
  "one-way": partition.oneWay,
  partial: partition.partialPartition,
  isolate: partition.isolate,
  split: partition.split,
  kill: crash.kill,
  upgrade: restart.upgrade,
  "power-loss": crash.powerLoss,
  "file-crash": crash.fileCrash,
  "leader-cut-off": leader.leaderCutOff,
  "leader-crash": leader.leaderCrash,
  "leader-storm": leader.leaderStorm,
  "leader-outrun": leader.leaderOutrun,
  blackout: crash.blackout,
  "members-add": members.addMember,
  "members-remove": members.membersRemove,
  "members-replace": members.membersReplace,
  "members-many": members.changeManyRoles,
  "leader-removed": members.leaderRemoved,
  "members-crash": members.disturbedMemberChange,
  "members-mistake": members.removeVotersByMistake,
  "read-error": disk.readError,
  "bit-rot": disk.bitRot,
  "misdirected-write": disk.misdirectedWrite,
  "lost-write": disk.lostWrite,
  "old-copy": disk.oldCopy,
  wipe: disk.wipe,
  "members-return": members.membersReturn,
  "candidate-removed": members.candidateRemoved,
  "newcomer-removed": newcomerRemoved,
  "short-stack": machine.shortStack,
  "impure-machine": machine.impureMachine,
  "at-moment": moment.atMoment,
  reconfigure: restart.reconfigure,
  "leader-duel": ballots.leaderDuel,
  "leader-overtaken": ballots.leaderOvertaken,
  "leader-reelected": ballots.leaderReelected,
  "old-frames": link.oldFrames,
  "late-step": steps.lateStep,
  "late-reply": steps.lateReply,
  "repeated-step": steps.repeatedStep,
  "unknown-step": steps.unknownStep,
  "final-error": sessions.finalError,
  "session-end": sessions.sessionEnd,
  workload: { strike: () => MISSED, describe: () => "a fault of a workload strikes" },
  site: { strike: () => MISSED, describe: () => "a fault of a site strikes" },
  "time-jump": clock.timeJump,
  "row-read-stall": rows.rowReadStall,
  "row-read-error": rows.rowReadError,
  "row-rot": rows.rowRot,
};

/** Returns the duration of a fault in milliseconds of true time. */
export function durationMs(fault: Fault): number {
  return FAULTS[fault.kind].durationMs?.(fault) ?? fault.forMs;
}

/** Returns the names of the targets for the description of a fault. */
function namesOf(fault: Fault, machines: number, clients: number, involvedNodes: InvolvedNodes | null): TargetNames {
  const ofGroup = involvedNodes === null || involvedNodes.group === 1 ? "" : ` of group ${involvedNodes.group}`;
  const leader =
    involvedNodes === null
      ? "the leader"
      : involvedNodes.leaderAtStart > 0
        ? `node ${involvedNodes.leaderAtStart} (the leader${ofGroup})`
        : `the leader${ofGroup} (there was none)`;
  const nodeName = `node ${(fault.node % machines) + 1}`;
  return {
    ofGroup,
    leader,
    node: hitsLeader(fault) && involvedNodes?.leaderAtStart !== 0 ? leader : nodeName,
    peer: `node ${(fault.peer % machines) + 1}`,
    client: `client ${(fault.node % clients) + 1}`,
  };
}

/**
 * Describes a fault in one line of plain language: when it strikes, what it does, and to which
 * nodes or clients.
 *
 * @param machines - the number of machines in the run.
 * @param clients - the number of clients that run at a time.
 * @param involvedNodes - the nodes that the fault involved in a run; null before a run.
 */
export function showFault(
  fault: Fault,
  atMs: number,
  machines: number,
  clients: number,
  involvedNodes: InvolvedNodes | null = null,
): string {
  const words = FAULTS[fault.kind].describe(namesOf(fault, machines, clients, involvedNodes), fault);
  const unmentionedNodes =
    involvedNodes?.hitLater.filter((id) => !new RegExp(`\\bnode ${id}\\b`, "u").test(words)) ?? [];
  const who = unmentionedNodes.length === 0 ? "" : ` (${nameNodes(unmentionedNodes)})`;
  return `${(atMs / 1000).toFixed(3)} s: ${words}${who}`;
}
