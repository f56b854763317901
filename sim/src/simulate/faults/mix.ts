/**
 * The mix of faults that one seed gives the processes (swarm testing). All kinds at once would only stall a protocol. So the
 * seeds take turns among themes, and each draws a few kinds and its own rates from its theme.
 */
import { isAllowed } from "./permission.ts";
import { Random } from "../../world/facts/random.ts";
import type { ApplicationFault } from "../options.ts";
import type { Kind } from "./kinds/kind.ts";
import { KINDS, listFamily } from "./kinds/table.ts";
import { NAMES } from "./names.ts";

/** The entries of the option `faults` that hit processes. */
export const HOST_FAULTS: readonly ApplicationFault[] = (Object.keys(NAMES) as ApplicationFault[]).filter((name) =>
  Object.values(KINDS).some(({ atProcesses }) => isAllowed(atProcesses, [name])),
);

interface Settings {
  /** The chance that a step is hit by a fault of its process, if it is new work and its topic is in focus. */
  readonly processRate: number;
  /** The share of the topics that are in focus, and the same for those with a list or a flag. */
  readonly focus: number;
  readonly payloadFocus: number;
  /** Whether only leaders are hit, or only replicas that have just sent a message. */
  readonly huntsLeaders: boolean;
  readonly huntsReplies: boolean;
  /** The number of faults of processes that may strike in quick succession, and that may last at the same time. */
  readonly volley: number;
  readonly overlapMax: number;
  /** Whether a partition heals the earlier ones, so that an old leader returns just as the new one is cut off. */
  readonly movesPartition: boolean;
  /** The share of the crashes after which the process is back at once. */
  readonly quickShare: number;
  /** The chance that a fault at a message soon hits the other end too. */
  readonly sequelRate: number;
  readonly messageRate: number;
  /** The chance that a broadcast misses some of its receivers. */
  readonly thinRate: number;
  readonly stallRate: number;
  /** The usual length of a fault. */
  readonly scaleMs: number;
  /** The longest ordinary times of a message and of a sync. */
  readonly linkMs: number;
  readonly diskMs: number;
  /** Whether any message may overtake another, and not only a late one. */
  readonly reorders: boolean;
  /** The processes start within this many times `linkMs`. */
  readonly stagger: number;
}

export interface Mix extends Settings {
  readonly processKinds: readonly Kind[];
  readonly sequelKinds: readonly Kind[];
  readonly messageKinds: readonly Kind[];
  readonly thinKinds: readonly Kind[];
  readonly connectionKinds: readonly Kind[];
  readonly connectionRate: number;
  /** The chance that an entry gets SIGTERM at a read, in any theme. */
  readonly signalRate: number;
  readonly databaseKinds: readonly Kind[];
  /** The chance that a database is hit at a step that it takes for the first time, in any theme. */
  readonly databaseRate: number;
  /** The chance that a session of a database stalls before its commit. */
  readonly slowCommitRate: number;
}

/** The faults that may hit a database, by their names. A database is a server, so the names for clients leave it alone. */
const AT_DATABASES: readonly { readonly kind: Kind; readonly names: readonly ApplicationFault[] }[] = [
  { kind: "crash", names: ["kill"] },
  { kind: "sigterm", names: ["kill", "sigterm"] },
  { kind: "power-cut", names: ["power-loss"] },
  { kind: "short-pause", names: ["pause"] },
  { kind: "isolation", names: ["isolate"] },
];
/** A restart is expensive, and an outage hides the races of a run. So half of the runs leave the database up. */
const DATABASE_RATES = [0, 0, 0, 0.01, 0.03, 0.08];

type Choices = { readonly [Name in keyof Settings]: readonly Settings[Name][] };
/** A run has about half of `kinds`. */
type Theme = Partial<Choices> & { readonly kinds: readonly Kind[] };

const USUAL: Choices = {
  processRate: [0.1, 0.3],
  focus: [0.2, 0.4, 0.8],
  payloadFocus: [0.4, 0.8],
  huntsLeaders: [false, false, true],
  huntsReplies: [false],
  volley: [2, 4, 8],
  overlapMax: [1, 1, 2],
  movesPartition: [false, true, true],
  quickShare: [0.3],
  sequelRate: [0, 0.3, 0.7],
  messageRate: [0, 0.1, 0.3],
  thinRate: [0, 0.5, 0.9, 0.9],
  stallRate: [0, 0, 0.1, 0.3],
  scaleMs: [100, 400, 400, 1_000, 2_500],
  linkMs: [1, 5, 25],
  diskMs: [1, 1, 5, 30],
  reorders: [false, true, true, true],
  stagger: [0, 2, 4, 8],
};

const MESSAGES: Theme = {
  kinds: ["time-jump"],
  processRate: [0, 0.05],
  messageRate: [0.05, 0.15, 0.35],
  thinRate: [0, 0.6, 0.9, 0.9],
  sequelRate: [0],
  stagger: [0, 0.3, 1, 3],
  linkMs: [5, 15, 40],
};
/** A process that is back at once meets the messages that were meant for its last life. */
const AMNESIA: Theme = {
  kinds: ["power-cut", "power-cut", "crash"],
  processRate: [0.3, 0.6],
  focus: [0.6, 0.9],
  huntsLeaders: [false],
  huntsReplies: [false, true, true],
  volley: [4, 8, 16],
  sequelRate: [0, 0, 0, 0.5],
  stallRate: [0, 0, 0, 0.2],
  stagger: [0, 0.3, 1, 3],
  reorders: [true],
  overlapMax: [Infinity],
  quickShare: [1],
  messageRate: [0, 0, 0.15],
  linkMs: [15, 30, 60, 100],
};
/** One leader after the other is cut off as it sends its entries, so that each keeps a log of its own. */
const SUCCESSION: Theme = {
  kinds: ["isolation"],
  processRate: [0.25, 0.4, 0.6],
  focus: [0.1, 0.3],
  payloadFocus: [1],
  huntsLeaders: [true],
  movesPartition: [true],
  sequelRate: [0],
  messageRate: [0, 0, 0, 0.05],
  thinRate: [0],
  stallRate: [0],
  scaleMs: [1_000, 2_500],
  linkMs: [1, 1, 5, 15],
  diskMs: [1, 1, 5],
};
const PARTED: Theme = {
  kinds: [...listFamily("partition"), "short-pause"],
  processRate: [0.15, 0.4, 0.8],
  huntsLeaders: [false, true, true],
  thinRate: [0, 0, 0.3, 0.8],
};
const CRASHED: Theme = { kinds: [...listFamily("crash"), "power-cut", "isolation"], processRate: [0.1, 0.3, 0.6] };
const STALLED: Theme = {
  kinds: listFamily("stall"),
  focus: [0.4, 0.8],
  sequelRate: [0],
  messageRate: [0, 0.1],
  thinRate: [0, 0, 0.5],
  scaleMs: [400, 1_200, 2_500, 4_000],
};
const MIXED: Theme = {
  kinds: [...listFamily("partition"), ...listFamily("crash"), ...listFamily("stall")],
  processRate: [0.03, 0.1, 0.3],
  linkMs: [1, 5, 25, 60],
};
const THEMES = [SUCCESSION, AMNESIA, STALLED, MESSAGES, PARTED, CRASHED, SUCCESSION, AMNESIA, STALLED, MESSAGES, MIXED];

/** @param allowed - the option `faults`. */
export function drawMix(seed: number, allowed: readonly ApplicationFault[]): Mix {
  const random = new Random(seed, "mix of the processes");
  const allows = (kind: Kind): boolean => isAllowed(KINDS[kind].atProcesses, allowed);
  const orSignal = (kind: Kind): Kind => (kind === "crash" && !allows(kind) ? "sigterm" : kind);
  const themes = THEMES.filter((each) =>
    [...each.kinds.map(orSignal), ...(each === MESSAGES ? listFamily("message") : [])].some(allows),
  );
  const { kinds, ...choices } = themes[seed % themes.length] ?? MIXED;
  const drawn = Object.entries({ ...USUAL, ...choices }).map(([name, values]) => [name, random.pick<unknown>(values)]);
  return {
    ...(Object.fromEntries(drawn) as Settings),
    ...(!allows("late-message") && { linkMs: 1, reorders: false }),
    ...(!allows("slow-disk") && { diskMs: 1, stallRate: 0 }),
    ...(!allows("short-pause") && { stagger: 0 }),
    processKinds: random.some(kinds.map(orSignal).filter(allows)),
    sequelKinds: (["isolation", "power-cut", "crash"] as const).filter(allows),
    messageKinds: random.some(listFamily("message").filter(allows)),
    thinKinds: random.some((["lost-message", "late-message"] as const).filter(allows)),
    connectionKinds: random.some(listFamily("connection").filter(allows)),
    connectionRate: random.pick([0.01, 0.04, 0.1, 0.25]),
    signalRate: allows("sigterm") ? random.pick([0, 0, 0.03, 0.2]) : 0,
    databaseKinds: listDatabaseKinds(allowed),
    databaseRate: random.pick(DATABASE_RATES),
    slowCommitRate: allows("slow-commit") ? random.pick([0, 0.02, 0.05, 0.15]) : 0,
  };
}

function listDatabaseKinds(allowed: readonly ApplicationFault[]): Kind[] {
  return AT_DATABASES.filter(({ names }) => names.some((name) => allowed.includes(name))).map(({ kind }) => kind);
}

/** Keeps the rates and latencies of a mix, and only the allowed kinds. */
export function narrowMix(mix: Mix, allowed: readonly ApplicationFault[]): Mix {
  const allows = (kind: Kind): boolean => isAllowed(KINDS[kind].atProcesses, allowed);
  return {
    ...mix,
    signalRate: allows("sigterm") ? mix.signalRate : 0,
    stallRate: allows("slow-disk") ? mix.stallRate : 0,
    slowCommitRate: allows("slow-commit") ? mix.slowCommitRate : 0,
    processKinds: mix.processKinds.filter(allows),
    sequelKinds: mix.sequelKinds.filter(allows),
    messageKinds: mix.messageKinds.filter(allows),
    thinKinds: mix.thinKinds.filter(allows),
    databaseKinds: listDatabaseKinds(allowed),
  };
}
