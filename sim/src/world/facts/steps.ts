/** The steps of the protocols, at which faults aim, and their rare branches. A long campaign must reach each. */
import { CODE_MACHINE, codeCodecs } from "@quorate/app";
import { LOCK_MACHINE } from "@quorate/lock";
import { EFFECTS_MACHINE, effectsCommands, RANGES_MACHINE, rangesCommands } from "@quorate/keyed";
import { machineNameOf, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { ACTORS_MACHINE } from "@quorate/sdk";

/** By protocol. A step is a command that reaches the leader of its group, or a moment that production code names. */
export const STEPS_BY_PROTOCOL = {
  log: ["opened", "resigned", "members-changed", "checkpoints", "snapshots-installed"],
  sessions: ["session open", "session renew", "session settle", "session close"],
  calls: ["call", "kv call", "lock call", "actor call"],
  transactions: ["reserve", "decide", "resolve", "inquire", "forget", "claim"],
  moves: ["reserve-slice", "upload", "import"],
  backups: ["pause", "resume"],
  effects: ["effects deliver", "effects settle", "effects forget"],
  deploys: ["deploy", "install"],
  maps: ["writing a map", "sending a map", "loading a map"],
  standby: ["marks-stored", "release", "timeline-entered", "timeline-opened", "close", "repair"],
} as const;

export type Step = (typeof STEPS_BY_PROTOCOL)[keyof typeof STEPS_BY_PROTOCOL][number];

export const STEPS: readonly Step[] = Object.values(STEPS_BY_PROTOCOL).flat();

/** The further rare branches that production code names, and that the scenarios must reach. */
export const RARE_MOMENTS: readonly string[] = [
  ...["attempt-blocked", "attempt-moved", "attempt-silent", "attempt-late", "attempt-recovered"],
  ...["move-pieces-shrunk", "move-outcome-unknown", "run-record-outdated", "apply-postponed"],
  ...["lock-request-deferred", "grant-in-reply"],
  ...["rows-lost", "states-rebuilt", "snapshot-unreadable", "diverged", "fell-back", "watches-ended-without-leader"],
];

const NAMES: ReadonlySet<string> = new Set(STEPS);

export function isStep(name: string): name is Step {
  return NAMES.has(name);
}

const CALLS: ReadonlyMap<string, Step> = new Map([
  ["kv", "kv call"],
  [LOCK_MACHINE, "lock call"],
  [ACTORS_MACHINE, "actor call"],
]);

/** Names a command as `STEPS` does, which lists only some of those of Quorate's own protocols. */
export function nameCommand(address: string, command: Uint8Array): string {
  const machine = machineNameOf(address);
  if (machine === SESSION_MACHINE) return `session ${sessionCommands.decode(command).kind}`;
  if (machine === EFFECTS_MACHINE) return `effects ${effectsCommands.decode(command).kind}`;
  if (machine === CODE_MACHINE) return codeCodecs.command.decode(command).kind;
  if (machine !== RANGES_MACHINE) return CALLS.get(machine) ?? "call";
  const decoded = rangesCommands.decode(command);
  // A transaction within one group has no other steps.
  return decoded.kind === "apply" || (decoded.kind === "decide" && decoded.votes.length === 0) ? "call" : decoded.kind;
}
