import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const HEALTH = "cluster/src/health/node-health.ts";
const METER = "cluster/src/health/progress-meter.ts";
const STALLS = "cluster/src/deploys/runner-stalls.ts";

export const healthBugs: readonly Mutant[] = [
  bug("320", "health", ["K21"], "A runner that stands still is not replaced.", [
    STALLS,
    "watched.silentChecks + 1",
    "1",
  ]),
  bug("321", "health", ["K21"], "A node keeps its groups although its runners stall again.", [
    STALLS,
    "this.#stallsInRow++;",
    "this.#stallsInRow = 1;",
  ]),
  bug("322", "health", ["K20"], "A voter counts as long as it answers heartbeats.", [
    "paxos/src/leader/heartbeat-rounds.ts",
    "noteVotersBehind(core);",
    "",
  ]),
  bug("323", "health", ["K20"], "A node does not notice that its disk hangs.", [
    METER,
    "this.#intervalsWithoutWrite + 1",
    "1",
  ]),
  bug("324", "health", ["K21"], "A starved leader keeps its groups.", [
    "log/src/host/alarm.ts",
    "this.pausedMs += lateMs;",
    "this.pausedMs = lateMs;",
  ]),
  bug("325", "health", ["K22"], "The placement gives groups back to a node on probation.", [
    "placement/src/rules/leaders.ts",
    "if (draft.nodes.avoidsLeading(to)) return false;",
    "",
  ]),
  bug("326", "health", ["K22"], "A slow leader hands over to a node on probation.", [
    HEALTH,
    "fastVoters.filter((voter) => !unwilling.includes(voter))",
    "fastVoters",
  ]),
  bug("327", "health", ["K22"], "An overloaded leader counts as starved.", [
    METER,
    "pausedShare >= STARVED.pausedShare && !isBusy",
    "pausedShare >= STARVED.pausedShare",
  ]),
  bug("328", "health", ["K22"], "A leader hands over to followers that are as slow.", [
    HEALTH,
    "if (SLOWER_FACTOR * peer.pausedShare > own.pausedShare) return false;",
    "",
  ]),
  bug("329", "health", ["K22"], "The followers on a busy machine count as fast, because they have little work.", [
    HEALTH,
    "return SLOWER_FACTOR * pausePerCpu(peer) <= pausePerCpu(own);",
    "return true;",
  ]),
];
