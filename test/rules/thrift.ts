import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const THRIFTY = "test/paxos/thrifty-accepts.test.ts";
const LARGE = "test/log/replica/large-batches.test.ts";

/** Removals of the rules that save work for followers, and of their limits. */
export const THRIFT: readonly Removal[] = [
  removal(67, "withheld entries wait for the next heartbeat", THRIFTY, [
    "paxos/src/leader/thrifty-accepts.ts",
    "this.withheldCount === 0 ? Infinity : this.endMs",
    "Infinity",
  ]),
  removal(67, "a call waits for the whole time of sparing", THRIFTY, [
    "paxos/src/leader/thrifty-accepts.ts",
    "this.sentMs + PAUSE_MS",
    "Infinity",
  ]),
  removal(67, "a steady caller keeps members spared", THRIFTY, [
    "paxos/src/leader/thrifty-accepts.ts",
    "this.broadcastMs + SPARING_MS",
    "Infinity",
  ]),
  removal(67, "a leader forgets the entries that it has withheld", THRIFTY, [
    "paxos/src/leader/accept-phase.ts",
    "withheldCount === 0 ? Infinity :",
    "withheldCount >= 0 ? Infinity :",
  ]),
  removal(67, "a follower on which callers wait is spared", THRIFTY, [
    "paxos/src/leader/thrifty-accepts.ts",
    "const DEMAND_MS = 1_000;",
    "const DEMAND_MS = 0;",
  ]),
  removal(67, "the last vote waits for other input if it is the leader's", "test/log/host/short-turns.test.ts", [
    "paxos/src/leader/leadership.ts",
    "!quorum.isAcceptQuorum(withOwnVote)",
    "withOwnVote > 0",
  ]),
  removal(67, "the wait for votes counts as the time of the leader's write", "test/log/host/short-turns.test.ts", [
    "log/src/replica/group-replica.ts",
    "putOffAtMs === null ? null :",
    "putOffAtMs !== 0 ? null :",
  ]),
  removal(68, "a follower applies a large batch before it votes", LARGE, [
    "log/src/replica/engine-rounds.ts",
    "const POSTPONED_ENTRIES_MAX = 2;",
    "const POSTPONED_ENTRIES_MAX = 0;",
  ]),
  removal(68, "a postponed entry waits for a stalled disk", LARGE, [
    "log/src/replica/engine-rounds.ts",
    "this.#mustRunAgain || this.hasPostponed",
    "this.#mustRunAgain",
  ]),
];
