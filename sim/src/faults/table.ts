import * as ballots from "./ballots.ts";
import * as client from "./client.ts";
import * as clock from "./clock.ts";
import * as crash from "./crash.ts";
import * as disk from "./disk.ts";
import * as leader from "./leader.ts";
import * as link from "./link.ts";
import * as operator from "./operator.ts";
import * as partition from "./partition.ts";
import * as restart from "./rolling-restart.ts";
import * as rows from "./rows.ts";
import * as sessions from "./sessions.ts";
import * as steps from "./steps.ts";
import { type FaultTable, MISSED } from "./strike.ts";

/** The kinds of fault that can strike in any cluster. */
export const FAULTS: FaultTable = {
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
  "client-stop": client.clientStop,
  "client-death": client.clientDeath,
  "client-cut": client.clientCut,
  "relay-deaf": client.relayDeaf,
  transfer: operator.transfer,
  "step-down": operator.stepDown,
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
  "read-error": disk.readError,
  "bit-rot": disk.bitRot,
  "misdirected-write": disk.misdirectedWrite,
  "lost-write": disk.lostWrite,
  "old-copy": disk.oldCopy,
  wipe: disk.wipe,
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
