import { showBytes } from "@quorate/base";
import type { MemoryUse } from "../memory-meter.ts";
import type { NodeEvent } from "./node-event.ts";

/** Levels of log lines, from the least to the most important one. */
export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The level and the text of the log line for one kind of event. */
interface EventLine<E> {
  readonly level: LogLevel;
  readonly text: (event: E) => string;
}

const WARNING: EventLine<{ readonly what: string }> = { level: "warn", text: ({ what }) => what };

function joinIds(nodes: readonly number[]): string {
  return nodes.length === 0 ? "none" : nodes.join(", ");
}

const MORE_MEMORY: Readonly<Record<MemoryUse["limit"], string>> = {
  heap: "a larger heap (NODE_OPTIONS=--max-old-space-size=MIB)",
  memoryBytesMax: "a higher --limit memoryBytesMax",
  machine: "more memory in its machine or container",
};

function describeMemory({ usedBytes, limitBytes }: MemoryUse): string {
  return `uses ${showBytes(usedBytes)} of ${showBytes(limitBytes)} of memory`;
}

/** The log line of each kind of event. */
export const EVENT_LINES: { readonly [K in NodeEvent["kind"]]: EventLine<Extract<NodeEvent, { kind: K }>> } = {
  started: {
    level: "info",
    text: ({ endpoint, data, startMs }) => `serves at ${endpoint}, data in ${data}, started in ${startMs} ms`,
  },
  "damage-found": {
    level: "warn",
    text: ({ places, first }) =>
      `found ${places} damaged places in the data folder, the first: ${first}. The node repairs them if it or another node still has the data. Check the disk`,
  },
  "vote-lost": {
    level: "error",
    text: () =>
      "may have forgotten a promise to the other nodes, so it does not vote until it has heard from a leader and all other voters. Start those that are down, and check the disk of this node",
  },
  "not-a-member": {
    level: "warn",
    text: ({ endpoint }) =>
      `is not a member, so it has no vote. If it was removed, stop it. Otherwise add it with: quorate member add ID --endpoints ${endpoint}`,
  },
  waiting: { level: "info", text: ({ what }) => what },
  "leader-changed": { level: "info", text: ({ leader, why }) => `node ${leader} leads: ${why}` },
  "leader-missing": { level: "warn", text: ({ why }) => `no leader is known, so writes wait: ${why}` },
  "leader-returned": { level: "info", text: ({ leader }) => `node ${leader} leads again` },
  "peer-connected": { level: "info", text: ({ peer, endpoint }) => `connected to node ${peer} at ${endpoint}` },
  "peer-lost": { level: "warn", text: ({ peer, endpoint, why }) => `lost node ${peer} at ${endpoint}: ${why}` },
  "peer-unreachable": { level: "warn", text: ({ what }) => what },
  "peer-unresolved": {
    level: "warn",
    text: ({ peer, why }) => `cannot connect to node ${peer}: ${why}. Check --peers and the DNS records`,
  },
  "disk-slow": { level: "warn", text: ({ ms }) => `the disk took ${ms} ms for one write to the log` },
  "disk-full": { level: "error", text: () => 'the disk is full: "quorate status" says how much space is missing' },
  "disk-has-space": { level: "info", text: () => "the disk has space again" },
  "memory-low": {
    level: "warn",
    text: (use) =>
      `${describeMemory(use)}. At 75 %, writes that need more are refused unless the other nodes are a quorum: delete data that stays in memory, add nodes, or restart it with ${MORE_MEMORY[use.limit]}`,
  },
  "memory-full": {
    level: "error",
    text: (use) =>
      `${describeMemory(use)}, so writes that need more are refused unless the other nodes are a quorum: delete data that stays in memory, or restart it with ${MORE_MEMORY[use.limit]}`,
  },
  "memory-ok": { level: "info", text: describeMemory },
  "keys-need-attention": { level: "warn", text: ({ machine, what }) => `state machine ${machine}: ${what}` },
  checkpoint: { level: "debug", text: ({ slot, ms }) => `wrote a checkpoint up to slot ${slot} in ${ms} ms` },
  "snapshot-sent": {
    level: "info",
    text: ({ peer, slot, bytes }) => `sent a snapshot of ${bytes} bytes up to slot ${slot} to node ${peer}`,
  },
  "snapshot-received": { level: "info", text: ({ slot }) => `installed a snapshot up to slot ${slot}` },
  "members-changed": {
    level: "info",
    text: ({ voters, nonVoters }) =>
      `the voters are now ${joinIds(voters)}; members without a vote: ${joinIds(nonVoters)}`,
  },
  refused: { level: "warn", text: ({ reason, count }) => `refused ${count} requests or connections: ${reason}` },
  "certificate-expires": {
    level: "warn",
    text: ({ at }) =>
      `the certificate of this node expires at ${at}, or its authority does: run quorate certs --renew, which says if you need a new authority`,
  },
  "certificate-refused": WARNING,
  "nodes-differ": WARNING,
  "few-resources": WARNING,
  "effect-failed": WARNING,
  "room-log": { level: "info", text: ({ what }) => what },
  "room-warning": WARNING,
  "method-slow": WARNING,
  "machine-slow": WARNING,
  "runner-busy": WARNING,
  "avoids-leading": WARNING,
  "runner-lost": WARNING,
  "sessions-evicted": WARNING,
  "history-shortened": WARNING,
  "history-not-shortened": WARNING,
  "replay-unchecked": WARNING,
  "clock-wrong": WARNING,
  "date-stopped": WARNING,
  "marks-not-stored": WARNING,
  "failover-impossible": WARNING,
  "failover-begun": WARNING,
  rejoin: WARNING,
  "version-activated": {
    level: "info",
    text: ({ machine, version }) => `version ${version} of state machine ${machine} is in force`,
  },
  error: { level: "error", text: ({ error }) => `${error.message} (${error.code})` },
  failed: { level: "error", text: ({ error }) => `stopped serving: ${error.message} (${error.code})` },
  stopping: { level: "info", text: () => "stops" },
  stopped: { level: "info", text: () => "stopped" },
};

/** Returns the level and the sentence that describe an event in a log. */
export function describeEvent(event: NodeEvent): { readonly level: LogLevel; readonly text: string } {
  const { level, text } = EVENT_LINES[event.kind] as EventLine<NodeEvent>;
  return { level, text: text(event) };
}
