/** The faults that stop the user's code for a while. */
import type { AimedFault } from "../../options.ts";
import { placeWithKey } from "../client-step.ts";
import type { CallFault, ClientHit, Kinds } from "./kind.ts";
import { between, drawBriefMs, drawLongMs, drawOutageMs } from "./lengths.ts";

/** The steps that a rival takes beyond the line of the paused client. */
const RIVAL_STEPS = [0, 0, 0, 0, 0, 0, 2];
const OTHER_STEPS_MAX = 15;
/** A rival needs this much longer to come across the same key. */
const SAME_KEY_MS = 2_000;

export const PAUSES: Kinds<"long-pause" | "short-pause" | "pause-for-rival" | "pause-for-steps" | "pause-for-key"> = {
  "long-pause": {
    lasts: "beyond-the-session",
    atClients: {
      allowedBy: ["client-stop"],
      chance: 0.04,
      // A write of a stale holder is the classic bug, and a holder takes far more steps at timers than at writes.
      holderWriteChance: 0.35,
      most: 5,
      leavesStaleHolder: true,
      drawMs: drawLongMs,
      strike(hit, { ms }) {
        hit.faults.pause(ms);
        return deferWrite(hit);
      },
    },
  },
  "short-pause": {
    lasts: "briefly",
    atClients: {
      allowedBy: ["client-stop"],
      chance: 0.1,
      most: 12,
      drawMs: between(40, 1_400),
      strike: ({ faults }, { ms }) => faults.pause(ms),
    },
    atProcesses: {
      allowedBy: ["pause", "client-stop"],
      family: "stall",
      drawMs: drawOutageMs,
      strike: ({ faults }, { ms }) => faults.pause(ms),
    },
  },
  "pause-for-rival": {
    lasts: "beyond-the-session",
    atClients: {
      allowedBy: ["client-stop"],
      chance: 0.12,
      most: 10,
      applies({ habits, step, earlier, endedEarly }) {
        // A wait for a rival that does not come is expensive.
        const misses = earlier.filter((fault) => !endedEarly.has(fault)).length;
        return habits.rivals.has(step.client) && misses < 2;
      },
      drawMs: drawLongMs,
      strike(hit, fault) {
        const rivalSteps = RIVAL_STEPS[fault.choice % RIVAL_STEPS.length]!;
        pauseForOthers(hit, fault, rivalSteps, hit.step.place);
        return deferWrite(hit);
      },
    },
  },
  "pause-for-steps": {
    lasts: "briefly",
    atClients: {
      allowedBy: ["client-stop"],
      chance: 0.08,
      most: 10,
      drawMs: drawBriefMs,
      strike(hit, fault) {
        const otherSteps = fault.choice % OTHER_STEPS_MAX;
        pauseForOthers(hit, fault, otherSteps, null);
      },
    },
  },
  "pause-for-key": {
    lasts: "beyond-the-session",
    atClients: {
      allowedBy: ["client-stop"],
      chance: 0.6,
      most: 2,
      drawMs: (_random, { habits }) => habits.takeoverMs + SAME_KEY_MS,
      strike(hit, fault) {
        pauseForOthers(hit, fault, 0, placeWithKey(hit.step));
        return deferWrite(hit);
      },
    },
  },
};

function pauseForOthers({ faults, stage }: ClientHit, fault: AimedFault, steps: number, place: string | null): void {
  faults.pauseForOthers(fault.ms, steps, place, (savedMs) => stage.source.noteEarlyEnd(fault, savedMs));
}

function deferWrite({ step }: ClientHit): CallFault {
  return { isDeferred: step.begins === "write" };
}
