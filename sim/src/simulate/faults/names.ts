/** The definition of each name that the option `faults` may list. The kinds in `kinds/` say which names allow them. */
import type { FaultKind } from "../../world/facts/fault.ts";
import type { ApplicationFault } from "../options.ts";

interface FaultName {
  readonly meaning: string;
  /** The fault of the cluster that strikes at random times under this name; null if it is only ever aimed. */
  readonly scheduledAs: FaultKind | null;
  readonly needs: "nothing" | "nodes" | "processes" | "nodes or processes";
  readonly nodesMin?: number;
  /** What the program must do or have besides. */
  readonly occasion?: string;
  readonly occasionWithoutNodes?: string;
  /** Whether runs that aim it shorten sessions and deadlines, so that it can outlast them. */
  readonly shortensLimits?: true;
}

export const NAMES: Readonly<Record<ApplicationFault, FaultName>> = {
  kill: {
    meaning: "A node, process or database is killed, and starts again.",
    scheduledAs: "kill",
    needs: "nodes or processes",
  },
  sigterm: {
    meaning:
      "A process gets SIGTERM, is killed unless it ends within 30 s, and starts again. `kill` and `client-kill` include this for entries, and `kill` for databases.",
    scheduledAs: null,
    needs: "processes",
  },
  "power-loss": {
    meaning: "A node, process or database loses power, and may lose its unsynced writes.",
    scheduledAs: "power-loss",
    needs: "nodes or processes",
  },
  blackout: {
    meaning: "All nodes, or all processes, lose power at once.",
    scheduledAs: "blackout",
    needs: "nodes or processes",
  },
  pause: { meaning: "A node, process or database is paused.", scheduledAs: "pause", needs: "nodes or processes" },
  "disk-stall": {
    meaning: "A disk syncs slowly, or a session of a database stalls before its commit.",
    scheduledAs: "disk-stall",
    needs: "nodes or processes",
    occasionWithoutNodes: "a call of disk.append, an asynchronous sync of a file, or a commit in a database",
  },
  "wall-jump": {
    meaning: "A wall clock is wrong from the start, or jumps.",
    scheduledAs: "wall-jump",
    needs: "nothing",
  },
  isolate: {
    meaning: "A node or process is cut off from the others.",
    scheduledAs: "isolate",
    needs: "nodes or processes",
    occasionWithoutNodes: "a message to another process",
  },
  "one-way": {
    meaning: "Messages are lost in one direction.",
    scheduledAs: "one-way",
    needs: "nodes or processes",
    occasionWithoutNodes: "a message to another process",
  },
  "slow-link": {
    meaning:
      "Messages arrive late. Between processes, they also overtake each other. Over TCP, they arrive in other chunks.",
    scheduledAs: "slow-link",
    needs: "nodes or processes",
  },
  split: {
    meaning: "A partition divides the nodes or the processes.",
    scheduledAs: "split",
    needs: "nodes or processes",
    occasionWithoutNodes: "a message to another process",
  },
  "client-stop": {
    meaning: "A client or process is paused. That may outlast its session, its locks and its TTLs.",
    scheduledAs: "client-stop",
    needs: "nothing",
    shortensLimits: true,
  },
  "client-cut": {
    meaning: "A client is cut off from the nodes.",
    scheduledAs: "client-cut",
    needs: "nodes",
    shortensLimits: true,
  },
  "client-deaf": { meaning: "A client can send, but receives nothing.", scheduledAs: "client-deaf", needs: "nodes" },
  "client-slow": { meaning: "A client has a slow connection.", scheduledAs: "client-slow", needs: "nodes" },
  "client-kill": {
    meaning: "A client or process dies, and starts again.",
    scheduledAs: "client-death",
    needs: "nothing",
    shortensLimits: true,
  },
  move: {
    meaning: "The ranges of a keyed machine split or merge.",
    scheduledAs: "workload",
    needs: "nodes",
    occasion: "a keyed machine",
  },
  loss: {
    meaning: "Messages are lost. TCP connections are refused, reset or left half open.",
    scheduledAs: "loss",
    needs: "nodes or processes",
    occasionWithoutNodes: "a message to another process",
  },
  flap: { meaning: "The links between nodes go down and up repeatedly.", scheduledAs: "flap", needs: "nodes" },
  "leader-crash": { meaning: "The leader crashes.", scheduledAs: "leader-crash", needs: "nodes" },
  "leader-storm": { meaning: "One leader after the other is cut off.", scheduledAs: "leader-storm", needs: "nodes" },
  "step-down": { meaning: "The leader steps down.", scheduledAs: "step-down", needs: "nodes" },
  "disk-full": { meaning: "The disk of a node is full.", scheduledAs: "disk-full", needs: "nodes" },
  "disk-error": { meaning: "The disk of a node reports an I/O error.", scheduledAs: "disk-error", needs: "nodes" },
  "bit-rot": { meaning: "Stored data of a node is corrupted.", scheduledAs: "bit-rot", needs: "nodes", nodesMin: 3 },
  wipe: { meaning: "A node loses all its data.", scheduledAs: "wipe", needs: "nodes", nodesMin: 3 },
  "client-reset": { meaning: "The connections of a client are reset.", scheduledAs: "client-reset", needs: "nodes" },
  "late-step": {
    meaning: "A command reaches the log late, or effects and jobs are delivered late.",
    scheduledAs: "late-step",
    needs: "nodes",
  },
  "late-reply": { meaning: "The reply to a command is delayed.", scheduledAs: "late-reply", needs: "nodes" },
  "repeated-step": { meaning: "A command reaches the leader twice.", scheduledAs: "repeated-step", needs: "nodes" },
  "unknown-step": {
    meaning: "A command is applied, but its sender learns no outcome, as when a leader resigns.",
    scheduledAs: "unknown-step",
    needs: "nodes",
  },
  "lost-reply": {
    meaning: "A write is applied, but ends with the outcome `unknown`.",
    scheduledAs: null,
    needs: "nodes",
    occasion: "a write",
    shortensLimits: true,
  },
  "lost-request": {
    meaning: "A write is lost, arrives after its time limit, or fails with `OVERLOADED`.",
    scheduledAs: null,
    needs: "nodes",
    occasion: "a write",
    shortensLimits: true,
  },
  "time-jump": {
    meaning: "Time passes at once on all clocks, from a moment to many hours.",
    scheduledAs: null,
    needs: "nodes or processes",
  },
  duplicate: {
    meaning: "A message arrives twice.",
    scheduledAs: null,
    needs: "processes",
    occasion: "a message to another process",
  },
  overload: {
    meaning: "A read or a request for a lock fails with `OVERLOADED`.",
    scheduledAs: null,
    needs: "nodes",
    occasion: "a read or a request for a lock",
  },
  "slow-read": {
    meaning: "The result of a read arrives late, while the rest of the client goes on.",
    scheduledAs: null,
    needs: "nodes",
    occasion: "a read",
  },
  "lagging-node": {
    meaning: "A follower serves old data to `stale` reads and watches.",
    scheduledAs: null,
    needs: "nodes",
  },
  conflict: {
    meaning: "The function of `transact` runs a second time.",
    scheduledAs: null,
    needs: "nodes",
    occasion: "a call of transact",
  },
  compaction: {
    meaning: "History is dropped: a watch ends with `compacted`, `atRevision` fails, and stores load snapshots.",
    scheduledAs: null,
    needs: "nodes",
    occasion: "a watch, or a read of a past revision",
  },
};
