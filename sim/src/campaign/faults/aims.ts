import { CLIENT_LIMITS } from "@quorate/client";
import { LOG_LIMITS } from "@quorate/log";
import { NET_LIMITS } from "@quorate/net";
import type { RunConfig } from "../facts/config.ts";
import type { FaultKind } from "../../world/facts/fault.ts";
import { evenDraws } from "./draws.ts";
import { MEDIUM_EVERY } from "./scale.ts";

/** What makes a rare moment likely. A run that aims at it replaces these parts of its configuration. */
export interface Aim extends Partial<RunConfig> {
  /** A kind that is listed twice strikes twice as often. */
  readonly kinds: readonly FaultKind[];
  /** How often runs have this aim, relative to the others. The default is 1. With 0, only steered runs do. */
  readonly weight?: number;
}

const BUSY = { thinkMs: 20, valueBytes: 0 } as const;
/** So little load that a run with several groups stays cheap. */
const QUIET = {
  thinkMs: 400,
  valueBytes: 0,
  kvClients: 1,
  readClients: 0,
  storeClients: 0,
  lockClients: 0,
  watchClients: 0,
  backupClients: 0,
  wire: false,
} as const;
/** The controllers have a free node for each group. */
const PLACED = {
  ...QUIET,
  groups: 3,
  nodes: 4,
  spares: 1,
  hasControllers: true,
  quorum: "majority",
  electionTimeoutMs: 300,
  faultsFromMs: 1000,
  gapMs: 800,
  seconds: 3,
} as const;
const LAGGING = {
  ...BUSY,
  checkpointEntries: 10,
  segmentBytes: 16_384,
  physicalSectorBytes: 512,
  groups: 1,
  valueBytes: 1500,
  historyRevisionsMax: 20,
  snapshotBytesPerSecond: 1024 * 1024,
  chunkBytes: 4096,
  lowLimits: { "log.heldForMs": 200, "log.heldEntriesMax": 1, "log.heldLogBytesMax": 0 },
  kinds: ["isolate", "kill"],
} as const;
const WRITING = {
  thinkMs: 50,
  valueBytes: 3000,
  historyRevisionsMax: 20,
  segmentBytes: 16_384,
  physicalSectorBytes: 512,
  checkpointEntries: 1000,
  snapshotBytesPerSecond: 1024 * 1024,
  chunkBytes: 4096,
  electionTimeoutMs: 90,
  groups: 1,
  spares: 0,
} as const;
const RELAYING = { oneNodeClients: true, kvClients: 3 } as const;
const KEYED = { groups: 2, keyedClients: 3, nodes: 3 } as const;
/** Nothing else keeps the cluster from serving when the faults begin. */
const SERVING = { electionTimeoutMs: 90, faultsFromMs: 400 } as const;
const THREE_VOTERS = { ...SERVING, nodes: 3, spares: 0, groups: 1, quorum: "majority" } as const;
const BURSTING = { ...QUIET, ...THREE_VOTERS, burstClients: 1, gapMs: 150, seconds: 2 } as const;
/** The defaults of the limits that would keep a burst from reaching a leader as one run. */
const WIDE_WINDOWS = {
  "client.windowMax": CLIENT_LIMITS.windowMax,
  "client.queuedBytesMax": CLIENT_LIMITS.queuedBytesMax,
  "port.inFlightMax": NET_LIMITS.inFlightMax,
} as const;

/**
 * The moments that runs aim at. Production code names a moment by `clock.reached`, or by a counter. The fault
 * `at-moment` strikes there.
 */
export const MOMENTS: Readonly<Record<string, Aim>> = {
  "hand-over-offered": { kinds: ["kill", "upgrade"] },
  opened: { kinds: ["step-down", "transfer"] },
  resigned: { kinds: ["transfer", "one-way", "isolate"] },
  "members-changed": { kinds: ["members-add", "members-remove", "members-replace"], spares: 2 },
  removed: { kinds: ["members-return", "leader-removed"] },
  suspended: { kinds: ["sleep"], leaseMs: 300 },
  checkpoints: { ...BUSY, kinds: ["delay"], checkpointEntries: 10 },
  "checkpoint-failed-DISK_FULL": { ...BUSY, kinds: ["disk-full"], checkpointEntries: 10 },
  "snapshots-installed": LAGGING,
  "submit-again": {
    ...BUSY,
    ...SERVING,
    // One stalled disk then keeps all requests open, and a reset hits a client that writes.
    nodes: 1,
    spares: 0,
    groups: 1,
    readClients: 0,
    lockClients: 0,
    watchClients: 0,
    kinds: ["client-reset", "disk-stall"],
    gapMs: 150,
    lowLimits: { "client.retryMsMax": 20 },
  },
  "submit-refused-OVERLOADED": { kinds: ["client-burst", "disk-stall"], lowLimits: { "log.waitingCommandsMax": 2 } },
  "inbox-full": { ...BUSY, kinds: ["pause", "starve"], lowLimits: { "log.inboxMessagesMax": 8 } },
  "steps-failed": { ...KEYED, kinds: ["short-stack"] },
  "steps-skipped": { ...KEYED, ...SERVING, thinkMs: 50, batchCommandsMax: 1, kinds: ["short-stack"] },
  "requests-passed-on": { ...RELAYING, kinds: ["leader-crash", "isolate", "relay-deaf"] },
  "delayed-reads": {
    kinds: ["client-large", "client-slow", "client-denied"],
    lowLimits: { "port.readHighWaterBytes": 256 },
  },
  "refused-in-flight": {
    ...SERVING,
    kinds: ["client-burst"],
    lowLimits: { "port.inFlightMax": 2, "client.windowMax": 8 },
  },
  "lease-adjusted": { ...SERVING, kinds: ["reconfigure"], gapMs: 800, seconds: 5 },
  "links-opened": { kinds: ["kill"], wire: true },
  // Faults alone do not fill the queue of a link.
  "frames-shed-by-slow-peer": {
    ...WRITING,
    ...THREE_VOTERS,
    kinds: ["pause", "one-way"],
    kvClients: 6,
    thinkMs: 20,
    gapMs: 100,
    tightLimits: true,
    wire: true,
    weight: 0,
  },
};

/** Coverage events that runs aim at. They need no further fault. */
const EVENTS: Readonly<Record<string, Aim>> = {
  "promises of two values for one slot": {
    ...BUSY,
    ...THREE_VOTERS,
    kinds: ["leader-duel", "leader-duel", "leader-overtaken", "leader-reelected", "old-frames", "old-frames"],
    // Only a trimmed log answers an old request for entries with a snapshot.
    checkpointEntries: 15,
    lowLimits: LAGGING.lowLimits,
    snapshotBytesPerSecond: 1024 * 1024,
    chunkBytes: 4096,
    historyRevisionsMax: 20,
    wire: false,
    gapMs: 50,
    seconds: 2,
    weight: 3,
  },
  // Only a lone caller without pauses makes a leader thrifty.
  "entry withheld from a member": {
    ...QUIET,
    ...THREE_VOTERS,
    kinds: ["leader-crash", "leader-crash", "isolate", "disk-stall"],
    thinkMs: 2,
    keyedClients: 0,
    gapMs: 400,
    seconds: 2,
  },
  "members changed": {
    ...BUSY,
    ...THREE_VOTERS,
    kinds: ["members-mistake", "members-many", "members-many"],
    spares: 2,
    gapMs: 150,
    seconds: 2,
  },
  "removed replica returned": {
    ...THREE_VOTERS,
    kinds: ["candidate-removed", "members-return"],
    groups: 2,
    leaseMs: 0,
    thinkMs: 150,
    valueBytes: 0,
    gapMs: 200,
    seconds: 3,
  },
  "removed replica deleted its data": {
    ...QUIET,
    ...THREE_VOTERS,
    // Only a keyed group deletes a replica. Each fault needs all three voters back.
    kinds: ["candidate-removed"],
    groups: 3,
    hasControllers: false,
    leaseMs: 0,
    snapshotBytesPerSecond: 1024 * 1024,
    faultsFromMs: 800,
    gapMs: 400,
    seconds: 5,
  },
  "torn end of a log discarded": { ...WRITING, ...SERVING, kinds: ["power-loss"], gapMs: 300, seconds: 4 },
  "power lost while a file was created": {
    ...WRITING,
    ...SERVING,
    kinds: ["file-crash"],
    gapMs: 150,
    checkpointEntries: 10,
    // A segment that is used again is not created.
    lowLimits: { "wal.recycledMax": 0 },
    seconds: 3,
    weight: 0,
  },
  "sync of a snapshot failed": { ...WRITING, kinds: ["disk-error"], valueBytes: 0, checkpointEntries: 10, weight: 0 },
  "corruption in the middle of a log repaired": {
    ...WRITING,
    kinds: ["bit-rot", "misdirected-write", "misdirected-write", "misdirected-write"],
    nodes: 3,
    quorum: "majority",
    valueBytes: 1500,
    // The log must have entries to damage, and no checkpoint above them.
    faultsFromMs: 800,
    lowLimits: { "log.checkpointBytes": 2 ** 26, "log.replayBytesMax": 2 ** 27, "log.closeMsMax": 0 },
    gapMs: 200,
    seconds: 3,
  },
  "old copy of a disk put back": { ...WRITING, ...SERVING, kinds: ["old-copy"], valueBytes: 0, gapMs: 600, seconds: 4 },
  "snapshot installed into an open leader": {
    ...WRITING,
    ...SERVING,
    kinds: ["leader-outrun"],
    nodes: 3,
    quorum: "majority",
    gapMs: 100,
    seconds: 2,
    valueBytes: 0,
    leaseMs: 0,
    wire: false,
  },
  "call passed on to the leader": {
    ...SERVING,
    ...RELAYING,
    kinds: ["relay-deaf", "relay-deaf", "duplicate"],
    nodes: 3,
    spares: 0,
    quorum: "majority",
    kvClients: 6,
    thinkMs: 100,
    valueBytes: 0,
    groups: 1,
    wire: false,
    gapMs: 150,
    seconds: 2,
  },
  "step failed on some replicas only": {
    ...QUIET,
    ...KEYED,
    ...SERVING,
    kinds: ["short-stack"],
    spares: 0,
    thinkMs: 150,
    batchCommandsMax: 1,
    snapshotBytesPerSecond: 1024 * 1024,
    gapMs: 150,
    seconds: 2,
  },
  "impure replica took a snapshot": {
    ...QUIET,
    ...KEYED,
    ...SERVING,
    kinds: ["impure-machine"],
    groups: 3,
    hasControllers: false,
    spares: 0,
    thinkMs: 150,
    snapshotBytesPerSecond: 1024 * 1024,
    seconds: 2,
  },
  "client with too many watches refused": { ...SERVING, kinds: ["client-watches"], tightLimits: true, weight: 0 },
  "call refused because of a wrong tokens file": {
    ...SERVING,
    ...WRITING,
    // With `disk-full`, the healed leader must also hand over.
    kinds: ["client-denied", "client-denied", "disk-full"],
    nodes: 3,
    quorum: "majority",
    valueBytes: 0,
    gapMs: 100,
    seconds: 1,
  },
  "backup saved during faults": { ...SERVING, ...KEYED, kinds: ["delay"], backupClients: 1, seconds: 5, weight: 0 },
  "group spread over more zones": { ...PLACED, kinds: ["pause"], placementZones: 3, seconds: 2 },
  "replica replaced by the controller": { ...PLACED, kinds: ["members-remove"], placementZones: 0 },
  "node with a wiped disk serves again": { ...PLACED, kinds: ["wipe"], placementZones: 0, spares: 0 },
  "log time continued by another leader": {
    ...BUSY,
    ...THREE_VOTERS,
    kinds: ["wall-jump", "wall-jump", "wall-jump", "wall-jump", "transfer"],
    gapMs: 50,
    seconds: 2,
  },
  "group served while group 1 had no quorum": {
    ...QUIET,
    kinds: ["newcomer-removed", "members-return", "power-loss"],
    groups: 2,
    nodes: 5,
    spares: 0,
    quorum: "majority",
    electionTimeoutMs: 150,
    faultsFromMs: 600,
    gapMs: 400,
    seconds: 3,
  },
  "call denied amid a burst": { ...BURSTING, kinds: ["client-denied"], gapMs: 800, weight: 0 },
  "run split over batches": {
    ...BURSTING,
    ...WRITING,
    kinds: ["client-reset", "transfer"],
    // Three such values exceed a batch, but the gate counts only those before the last.
    valueBytes: 1500,
    batchCommandsMax: 256,
    lowLimits: WIDE_WINDOWS,
  },
  "call of a run got NO_LEADER": {
    ...BURSTING,
    kinds: ["disk-stall", "delay", "step-down", "step-down", "leader-cut-off", "client-reset", "client-reset"],
    burstClients: 2,
    batchCommandsMax: 256,
    lowLimits: { ...WIDE_WINDOWS, "log.waitingCommandsMax": LOG_LIMITS.waitingCommandsMax },
    weight: 2,
  },
  "call of a declined run got OVERLOADED": {
    ...BURSTING,
    kinds: ["disk-stall"],
    lowLimits: { ...WIDE_WINDOWS, "log.waitingCommandsMax": 2 },
    weight: 0,
  },
  "call of a declined run got DISK_FULL": {
    ...BURSTING,
    ...WRITING,
    // One full disk then stops all writes.
    nodes: 1,
    kinds: ["disk-full"],
    gapMs: 400,
    seconds: 3,
    lowLimits: WIDE_WINDOWS,
  },
  "machines upgraded again": { ...SERVING, kinds: ["upgrade"], gapMs: 400, seconds: 5, spares: 0 },

  "read lease expired while reading": {
    ...BUSY,
    ...THREE_VOTERS,
    kinds: ["pause", "pause", "pause", "transfer"],
    leaseMs: 100,
    readClients: 3,
    gapMs: 150,
    seconds: 3,
    weight: 2,
  },
  "restart within a granted lease": {
    ...BUSY,
    ...THREE_VOTERS,
    kinds: ["blackout", "transfer", "transfer", "transfer"],
    leaseMs: 400,
    readClients: 3,
    gapMs: 150,
    seconds: 3,
    weight: 2,
  },
};

export const AIMS: Readonly<Record<string, Aim>> = { ...MOMENTS, ...EVENTS };

/** Returns the name of each aim, as often as its weight says. */
function deckOf(aims: Readonly<Record<string, Aim>>): readonly string[] {
  return Object.entries(aims).flatMap(([name, { weight = 1 }]) => Array.from({ length: weight }, () => name));
}

/** Returns the aim that a short run is dealt: an event for every third seed, and a moment for every sixth. */
export function aimOf(seed: number): string | undefined {
  // Longer runs have no aim, and must not use up a card.
  if (seed % 3 === 0) return evenDraws(seed / 3 - Math.floor(seed / 3 / MEDIUM_EVERY)).pick(96, deckOf(EVENTS));
  return seed % 6 === 1 ? evenDraws((seed - 1) / 6).pick(95, deckOf(MOMENTS)) : undefined;
}

/** Changes a configuration so that its run is likely to reach an aim. */
export function withAim(config: RunConfig, name: string): RunConfig {
  const { weight: _weight, ...aim } = AIMS[name]!;
  const aimed = {
    ...config,
    nodes: Math.max(3, config.nodes),
    ...aim,
    lowLimits: { ...config.lowLimits, ...aim.lowLimits },
  };
  return name in MOMENTS ? { ...aimed, moment: name, kinds: [...aim.kinds, "at-moment"] } : aimed;
}
