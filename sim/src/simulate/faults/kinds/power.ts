/** The faults that end a life, or hit the disk of a process. */
import { showTimeSpan } from "../../../world/facts/show-time-span.ts";
import { TAKEOVER_MS } from "../habits.ts";
import type { Kinds, PowerLoss } from "./kind.ts";
import { between, drawDowntimeMs } from "./lengths.ts";

const SHOWN_FILES_MAX = 4;

export const POWER: Kinds<"crash" | "sigterm" | "power-cut" | "blackout" | "slow-disk" | "slow-commit"> = {
  crash: {
    lasts: "briefly",
    atClients: {
      allowedBy: ["client-kill"],
      chance: 0.12,
      most: 12,
      extendsLoad: true,
      drawMs(random, { habits, earlier }) {
        const hasStayedAway = earlier.some(({ ms }) => ms > TAKEOVER_MS);
        return random.below(8) === 0 && !hasStayedAway ? habits.takeoverMs : drawDowntimeMs(random);
      },
      strike: ({ faults }, { ms }) => faults.kill(ms),
    },
    atProcesses: {
      allowedBy: ["kill", "client-kill"],
      family: "crash",
      drawMs: (_random, usual) => usual.downtimeMs(),
      strike: ({ faults }, { ms }) => faults.kill(ms),
    },
  },
  sigterm: {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["sigterm", "kill", "client-kill"],
      family: "signal",
      drawMs: (_random, usual) => usual.downtimeMs(),
      strike({ host, tell }, { ms }) {
        tell("gets SIGTERM");
        host.machine.terminate!(ms);
      },
    },
  },
  "power-cut": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["power-loss"],
      family: "crash",
      drawMs: (_random, usual) => usual.downtimeMs(),
      strike({ hosts, host, random, tell }, { ms }) {
        const lost = hosts.cutPower([host], ms, random);
        const others = lost.neighbours.length === 0 ? "" : `(with ${lost.neighbours.join(", ")} on its host) `;
        tell(`${others}loses power${showLostWrites(lost)}`);
      },
    },
  },
  blackout: {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["blackout"],
      family: "crash",
      drawMs: (_random, usual) => usual.downtimeMs(),
      strike({ hosts, random, tell }, { ms }) {
        const lost = hosts.cutPower(hosts.targets, ms, random);
        tell(`and all other processes lose power${showLostWrites(lost)}`);
      },
    },
  },
  "slow-disk": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["disk-stall"],
      family: "write",
      drawMs: (_random, usual) => usual.delayMs(),
      strike({ text, tell, delay }, { ms }) {
        tell(`needs ${showTimeSpan(ms)} more to sync ${text}`);
        delay(ms);
      },
    },
  },
  // One session of a database stalls before its commit. Unlike a slow sync, this lets later transactions commit first.
  "slow-commit": {
    lasts: "briefly",
    atProcesses: {
      allowedBy: ["disk-stall"],
      family: "write",
      drawMs: between(20, 1_500),
      strike({ text, tell, delay }, { ms }) {
        tell(`stalls for ${showTimeSpan(ms)} before it completes ${text}`);
        delay(ms);
      },
    },
  },
};

function showLostWrites({ records, files }: PowerLoss): string {
  const losses = files.slice(0, SHOWN_FILES_MAX);
  if (records > 0) losses.unshift(`${records} unsynced ${records === 1 ? "write" : "writes"}`);
  if (files.length > SHOWN_FILES_MAX) losses.push(`${files.length - SHOWN_FILES_MAX} more`);
  return losses.map((loss, index) => `${index === losses.length - 1 ? " and" : ","} ${loss}`).join("");
}
