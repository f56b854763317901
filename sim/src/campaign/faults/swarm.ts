import type { ConfigOptions, RunConfig } from "../facts/config.ts";
import { hashText, keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import {
  DEADLINE_OPERATIONS,
  type LockOperation,
  SESSION_LOCK_OPERATIONS,
  STORE_OPERATIONS,
} from "../facts/operations.ts";
import { FAULT_KINDS, type FaultKind, SCENARIO_KINDS } from "../../world/facts/fault.ts";
import { LOW_VALUES, type LowLimits } from "../../world/facts/low-limits.ts";
import { dataLimitsOf } from "../../world/facts/data-limits.ts";
import { aimOf, withAim } from "./aims.ts";
import { slowDisksOf } from "../../faults/disk.ts";
import { type Draws, evenDraws, independentDraws } from "./draws.ts";
import { type Scale, scaleOf } from "./scale.ts";

/**
 * For each setting, the values from which a run picks one. Some themes have their own values, see
 * {@link Theme}.
 */
interface Sizes {
  /** Entries between two checkpoints. */
  readonly checkpointEntries: readonly number[];
  /**
   * Bandwidth for snapshots if the state is small. Runs with a large state use a multiple of it.
   */
  readonly snapshotKibPerSecond: readonly number[];
  readonly valueBytes: readonly number[];
  readonly segmentKib: readonly number[];
  readonly leaseMs: readonly number[];
  readonly readClients: readonly number[];
  readonly keyedClients: readonly number[];
  readonly thinkMs: readonly number[];
  readonly quorum: readonly RunConfig["quorum"][];
  readonly hasControllers: readonly boolean[];
}

const SIZES: Sizes = {
  checkpointEntries: [20, 100, 1000, 100_000],
  snapshotKibPerSecond: [8, 64, 512],
  valueBytes: [0, 0, 1500, 3000],
  segmentKib: [16, 64, 256],
  leaseMs: [0, 100, 300, 1000],
  readClients: [0, 1, 1],
  keyedClients: [1, 2],
  thinkMs: [20, 150, 150, 400],
  quorum: ["majority", "majority", "majority", "flexible", "zones"],
  hasControllers: [false, true, true],
};

/** Faults of the keyed machine act only on its commands, so their themes need many. */
const BUSY_KEYS: Partial<Sizes> = { keyedClients: [3, 4] };

/** Faults of disks act only on writes, so their themes need many. */
const BUSY_DISKS: Partial<Sizes> = { thinkMs: [20, 50, 150] };

/**
 * The focus of a run: kinds of fault that are most effective together, and how often they strike.
 */
interface Theme {
  /** Probability of this theme. The probabilities of all themes add up to one. */
  readonly probability: number;
  /** A run with this theme uses all of these kinds. */
  readonly kinds: readonly FaultKind[];
  /** Probability with which each other kind is used too. */
  readonly otherKindsProbability: number;
  readonly gapsMs: readonly number[];
  /**
   * Values that replace those of {@link SIZES}, because the faults of this theme need different
   * values.
   */
  readonly sizes?: Partial<Sizes>;
  /** Values that replace those of the run's scale, for the same reason. */
  readonly scale?: Partial<Scale>;
}

/**
 * The themes of runs. A bug often needs several related faults in quick succession. Such a
 * combination hardly ever occurs in a run that draws from all kinds. So most runs focus on related
 * kinds, with a few others in between.
 */
const THEMES: readonly Theme[] = [
  // Leaders change while their accept messages have reached only a minority. The rarest bugs need
  // three leaders that propose in the same slot.
  {
    probability: 0.08,
    kinds: [
      "leader-storm",
      "leader-duel",
      "leader-overtaken",
      "leader-cut-off",
      "leader-crash",
      "partial",
      "isolate",
      "flap",
    ],
    otherKindsProbability: 0.1,
    gapsMs: [150, 250, 400],
  },
  // Like the theme above, but messages of one ballot arrive during a later ballot of the same
  // leader.
  {
    probability: 0.07,
    kinds: [
      "leader-storm",
      "leader-reelected",
      "old-frames",
      "leader-cut-off",
      "step-down",
      "slow-link",
      "one-way",
      "disk-stall",
    ],
    otherKindsProbability: 0.05,
    gapsMs: [150, 250, 400],
    sizes: { readClients: [1, 2] },
  },
  // Processes end repeatedly and restart from their disks.
  {
    probability: 0.09,
    kinds: ["kill", "power-loss", "blackout", "leader-crash", "file-crash", "disk-error"],
    otherKindsProbability: 0.1,
    gapsMs: [250, 500, 1000],
    sizes: {
      ...BUSY_DISKS,
      checkpointEntries: [10, 20, 40, 1000],
      valueBytes: [0, 1500, 3000],
      segmentKib: [16, 16, 64],
    },
  },
  // Nodes get new releases and settings.
  { probability: 0.02, kinds: ["upgrade", "reconfigure"], otherKindsProbability: 0.03, gapsMs: [500, 1000] },
  // One replica computes a wrong state or result, while nodes restart or are cut off.
  {
    probability: 0.03,
    kinds: ["impure-machine", "power-loss", "isolate"],
    otherKindsProbability: 0,
    gapsMs: [400, 800],
    sizes: { checkpointEntries: [10, 40, 1000], ...BUSY_KEYS },
    scale: { groups: [2], nodes: [3, 3, 3, 5] },
  },
  // Nodes miss entries that the others have already trimmed from their logs, so they need a
  // snapshot. Leaders change while a snapshot is in transit.
  {
    probability: 0.1,
    kinds: [
      "isolate",
      "kill",
      "pause",
      "duplicate",
      "old-frames",
      "reorder",
      "transfer",
      "leader-crash",
      "leader-cut-off",
      "leader-outrun",
      "partial",
      "disk-full",
    ],
    otherKindsProbability: 0.1,
    gapsMs: [150, 300, 600],
    sizes: { checkpointEntries: [10, 20, 40, 80], snapshotKibPerSecond: [2, 8, 64] },
  },
  // The membership changes while the network is unreliable.
  {
    probability: 0.1,
    kinds: [
      "members-add",
      "members-remove",
      "members-replace",
      "members-many",
      "members-crash",
      "members-mistake",
      "members-return",
      "leader-removed",
      "candidate-removed",
      "isolate",
      "leader-crash",
      "leader-storm",
    ],
    otherKindsProbability: 0.1,
    gapsMs: [250, 500, 1000],
    scale: { spares: [0, 1, 1, 2, 2] },
  },
  // Data on disks is damaged or missing.
  {
    probability: 0.06,
    kinds: ["read-error", "bit-rot", "misdirected-write", "lost-write", "power-loss", "kill"],
    otherKindsProbability: 0.05,
    gapsMs: [300, 600, 1200],
    sizes: { ...BUSY_DISKS, checkpointEntries: [40, 100, 1000] },
  },
  // Disks fail or are lost.
  {
    probability: 0.07,
    kinds: ["disk-error", "wipe", "old-copy", "power-loss", "kill"],
    otherKindsProbability: 0.05,
    gapsMs: [400, 800, 1500],
    sizes: { ...BUSY_DISKS, checkpointEntries: [20, 100, 1000] },
  },
  // Nodes leave or are lost, and the placement controllers move their replicas.
  {
    probability: 0.04,
    kinds: ["members-remove", "members-replace", "members-return", "wipe", "kill"],
    otherKindsProbability: 0.02,
    gapsMs: [400, 800],
    sizes: { quorum: ["majority"], hasControllers: [true], thinkMs: [150, 400] },
    scale: { groups: [3], nodes: [3, 4, 5], spares: [1, 2] },
  },
  // Clocks are wrong, which affects everything that relies on them.
  {
    probability: 0.06,
    kinds: ["wall-jump", "pause", "sleep", "isolate", "one-way", "slow-link", "transfer", "client-stop"],
    otherKindsProbability: 0.1,
    gapsMs: [250, 500, 1000],
  },
  // Leaders with a lease transfer leadership, pause or fall behind.
  {
    probability: 0.06,
    kinds: ["transfer", "step-down", "pause", "isolate", "slow-link", "leader-cut-off", "candidate-removed"],
    otherKindsProbability: 0.05,
    gapsMs: [150, 300, 600],
    sizes: { leaseMs: [300, 1000], readClients: [2, 3] },
  },
  // Clients are slow, send too many requests, or lose their connections. This can disturb the
  // nodes.
  {
    probability: 0.1,
    kinds: [
      "client-clock-steps",
      "client-slow",
      "client-starved",
      "client-stop",
      "client-deaf",
      "client-mute",
      "client-reset",
      "client-denied",
      "client-burst",
      "client-watches",
      "client-large",
      "strangers",
      "client-death",
      "relay-deaf",
    ],
    otherKindsProbability: 0.08,
    gapsMs: [300, 600, 1200],
  },
  // Machines are overloaded and run out of resources.
  {
    probability: 0.04,
    kinds: ["starve", "shortage", "disk-full", "disk-stall", "pause", "client-starved", "client-burst"],
    otherKindsProbability: 0.05,
    gapsMs: [400, 800, 1500],
  },
  // Commands fail on all or some replicas, while these restart.
  {
    probability: 0.04,
    kinds: ["short-stack", "power-loss", "disk-stall"],
    otherKindsProbability: 0.03,
    gapsMs: [400, 800],
    sizes: BUSY_KEYS,
    scale: { groups: [2, 2, 3], nodes: [1, 3, 3, 3, 3, 4, 5] },
  },
  // All kinds.
  { probability: 0.04, kinds: [], otherKindsProbability: 0.5, gapsMs: [250, 600, 1500, 4000] },
];

function themeOf(draws: Draws): Theme {
  let remaining = draws.theme;
  for (const theme of THEMES) {
    remaining -= theme.probability;
    if (remaining < 0) return theme;
  }
  return THEMES.at(-1)!;
}

/** Picks about half of the elements, but at least one. */
function someOf<T>(seed: number, what: number, all: readonly T[]): readonly T[] {
  const first = keyedBits(seed, Purpose.swarm, what) % all.length;
  return all.filter((_, index) => index === first || keyedBits(seed, Purpose.swarm, what, index + 1) % 2 === 0);
}

/** One run of three has locks with deadlines. */
function lockOperationsOf(seed: number): readonly LockOperation[] {
  const ofSessions = someOf(seed, 201, SESSION_LOCK_OPERATIONS);
  if (keyedBits(seed, Purpose.swarm, 202) % 3 > 0) return ofSessions;
  return [...ofSessions, ...DEADLINE_OPERATIONS];
}

/**
 * If the options allow only this many kinds of fault or fewer, a run ignores its theme, because
 * most themes use none of the allowed kinds.
 */
const FEW_KINDS = 8;

/**
 * Returns the kinds of fault that a run draws from: those of its theme and a few others. Returns
 * about half of the allowed kinds instead, if only a few are allowed or the theme uses none of
 * them.
 */
function kindsOf(seed: number, theme: Theme, without: readonly FaultKind[]): readonly FaultKind[] {
  const allowed = FAULT_KINDS.filter((kind) => !without.includes(kind) && !SCENARIO_KINDS.includes(kind));
  const kinds = FAULT_KINDS.filter((kind, index) => {
    if (!allowed.includes(kind)) return false;
    // The first turns off some checks of a group, and the second needs an aim.
    if (kind === "impure-machine" || kind === "at-moment") return theme.kinds.includes(kind);
    return theme.kinds.includes(kind) || keyedFraction(seed, Purpose.swarm, 100 + index) < theme.otherKindsProbability;
  });
  const ignoresTheme = allowed.length <= FEW_KINDS || kinds.length === 0;
  return ignoresTheme && allowed.length > 0 ? someOf(seed, 202, allowed) : kinds;
}

/** A new cluster usually serves after this many election timeouts. */
const FORMING_TIMEOUTS = 3;

/**
 * Returns the configuration of a seed, with random sizes, rates, limits and kinds of fault.
 *
 * Each run leaves out some features, because a feature that is always on can hide bugs (A. Groce
 * and others, "Swarm testing", 2012).
 */
export function configOf(seed: number, options: ConfigOptions): RunConfig {
  const config = aimedConfigOf(seed, options);
  if (config.groups === 1 || config.lowLimits === undefined) return config;
  return { ...config, lowLimits: { ...config.lowLimits, ...dataLimitsOf(seed) } };
}

function aimedConfigOf(seed: number, options: ConfigOptions): RunConfig {
  const draws = options.seconds === 0 ? evenDraws(seed) : independentDraws(seed);
  let config = plainConfigOf(seed, draws, options);
  let { aim } = options;
  if (scaleOf(seed, options).seeksRareCases === true && config.calmSeconds === 0 && options.isPlain !== true) {
    config = { ...config, lowLimits: lowLimitsOf(seed, draws, config) };
    aim ??= aimOf(seed);
    if (aim === undefined) config = { ...config, burstClients: draws.pick(44, [0, 1]) };
    // Slow disks are a fault, and would blur a run that aims at something else or must do without some faults.
    if (aim === undefined && options.without.length === 0) config = { ...config, ...slowDisksOf(seed) };
  }
  if (aim === undefined) return config;
  const aimed = withAim(config, aim);
  const kinds = aimed.kinds.filter((kind) => !options.without.includes(kind));
  if (options.aim === undefined && kinds.length < aimed.kinds.length) return config;
  return { ...aimed, kinds, nodes: options.nodes === 0 ? aimed.nodes : options.nodes };
}

/** A slower snapshot would be outdated on each arrival, unless its sender holds the log meanwhile. */
const FAST_SNAPSHOT_BYTES_PER_SECOND = 256 * 1024;

/** Lowers none, a quarter or most of the limits. */
function lowLimitsOf(seed: number, { pick }: Draws, { snapshotBytesPerSecond }: RunConfig): LowLimits {
  const share = pick(97, [0, 0.25, 0.25, 0.75]);
  const lowered = [...LOW_VALUES]
    .filter(([name]) => keyedFraction(seed, Purpose.swarm, hashText(name), 1) < share)
    .filter(([name]) => !name.startsWith("log.held") || snapshotBytesPerSecond >= FAST_SNAPSHOT_BYTES_PER_SECOND);
  return Object.fromEntries(lowered.map(([name, values]) => [name, pick(hashText(name), values)]));
}

function logLayoutOf(
  { pick }: Draws,
  segmentKib: readonly number[],
): Pick<RunConfig, "segmentBytes" | "physicalSectorBytes"> {
  const physicalSectorBytes = pick(43, [512, 4096]);
  // A node would raise smaller segments, without the checks knowing it.
  return { segmentBytes: Math.max(pick(14, segmentKib) * 1024, 16 * physicalSectorBytes), physicalSectorBytes };
}

function plainConfigOf(seed: number, draws: Draws, options: ConfigOptions): RunConfig {
  const { pick } = draws;
  const theme = themeOf(draws);
  const scale = { ...scaleOf(seed, options), ...theme.scale };
  const kinds = kindsOf(seed, theme, options.without);
  const sizes = { ...SIZES, ...theme.sizes };
  const valueBytes = pick(15, sizes.valueBytes);
  const checkpointEntries = pick(5, sizes.checkpointEntries);
  const thinkMs = pick(7, sizes.thinkMs);
  // Each checkpoint copies the store's history. With large values and frequent checkpoints, a long
  // history would make one run as costly as dozens of others.
  const isHistoryCostly = valueBytes > 0 && checkpointEntries * thinkMs < 6000;
  const historyRevisionsMax = isHistoryCostly ? 20 : pick(29, [20, 500]);
  // The bandwidth grows with the maximum size of the state. Otherwise a healed cluster would wait
  // too long for snapshots.
  const quorum = pick(9, sizes.quorum);
  const kib = pick(30, sizes.snapshotKibPerSecond);
  const groups = pick(37, scale.groups);
  // The final checks of several groups take many seconds, in which a short timeout only adds heartbeats.
  const electionTimeoutMs = pick(11, groups === 1 || options.seconds > 0 ? [90, 150, 300] : [150, 300, 300]);
  const formingMs = pick(94, scale.formsFirst) ? FORMING_TIMEOUTS * electionTimeoutMs : 0;
  return {
    nodes: options.nodes === 0 ? pick(1, scale.nodes) : options.nodes,
    spares: pick(8, scale.spares),
    groups,
    // The controllers change only groups whose quorum is a majority.
    hasControllers: quorum === "majority" && pick(40, sizes.hasControllers),
    placementZones: pick(41, [0, 2, 3, 3]),
    quorum,
    leaseMs: pick(10, sizes.leaseMs),
    kvClients: pick(2, [2, 3, 4]),
    readClients: pick(32, sizes.readClients),
    storeClients: pick(31, [0, 1, 1, 2]),
    storeOperations: someOf(seed, 200, STORE_OPERATIONS),
    lockClients: pick(3, [2, 2, 3]),
    lockOperations: lockOperationsOf(seed),
    watchClients: pick(16, [1, 1, 2]),
    keyedClients: pick(38, sizes.keyedClients),
    keyedSessionTtlMs: pick(39, [1000, 3000, 300_000]),
    backupClients: pick(42, [0, 0, 0, 1]),
    oneNodeClients: pick(36, [false, true]),
    seconds: pick(92, scale.seconds) + Math.round(formingMs / 1000),
    calmSeconds: options.calmSeconds ?? pick(93, scale.calmSeconds),
    kinds,
    gapMs: Math.min(pick(4, theme.gapsMs), scale.gapMsMax),
    ...(formingMs > 0 ? { faultsFromMs: formingMs } : {}),
    checkpointEntries,
    ...logLayoutOf(draws, sizes.segmentKib),
    keys: pick(6, [1, 3, 8]),
    valueBytes,
    thinkMs,
    electionTimeoutMs,
    windowSlots: pick(12, [4, 16, 256]),
    messageEntriesMax: pick(13, [1, 4, 64]),
    chunkBytes: pick(22, [256, 1024, 4096]) * (valueBytes > 0 && historyRevisionsMax > 100 ? 4 : 1),
    snapshotBytesPerSecond: kib * 1024 * (valueBytes === 0 ? 1 : 16) * (historyRevisionsMax > 100 ? 4 : 1),
    batchCommandsMax: pick(25, [1, 4, 256]),
    turnRoundsMax: pick(26, [1, 8]),
    ...(scale.ticksPerTimeout === undefined ? {} : { ticksPerTimeout: scale.ticksPerTimeout }),
    sealMs: pick(27, [20, 200]),
    sessionTtlMs: pick(28, [1000, 3000]),
    historyRevisionsMax,
    tightLimits: pick(34, [false, false, true]),
    limitsDiffer: pick(35, [false, false, false, true]),
    // The fault `leader-outrun` needs messages that no socket would deliver.
    wire: !theme.kinds.includes("leader-outrun") && pick(33, [false, false, true]),
    omittedCalls: [],
    plant: options.plant,
  };
}
