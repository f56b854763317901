/** The random programs of a model test: its commands, faults between them, and the limits of the cluster. */
import * as fc from "fast-check";
import { DATA_LIMITS } from "../../../sim/src/world/facts/data-limits.ts";
import { ALL_LOW_VALUES } from "../../../sim/src/world/facts/low-limits.ts";

/** By name: how often it is drawn, and its arguments. */
export type Commands = Readonly<Record<string, readonly [weight: number, ...parameters: fc.Arbitrary<unknown>[]]>>;

export interface Step {
  /** A command of the model, or a fault. */
  readonly name: string;
  readonly parameters: readonly unknown[];
  /** The caller that runs the command, or that the fault hits. */
  readonly lane: number;
  /** The next step begins this much later. */
  readonly pauseMs: number;
}

/** `cluster` has whole nodes. `small` has the same nodes over logs in memory: see `SmallWorld`. */
export type WorldName = "small" | "cluster";

/**
 * How a caller reaches the leaders: by itself, through the node to which it has connected first, or through the only
 * node that it can reach, whose index the number is.
 */
export type Route = "direct" | "relayed" | number;

export interface Program {
  readonly world: WorldName;
  /** Determines the delays of the network and the disks. */
  readonly seed: number;
  readonly nodes: number;
  /** With one caller, the faults wait for its commands, so the answers do not depend on chance. */
  readonly callers: number;
  /** By lane. Callers without one are direct. */
  readonly routes: readonly Route[];
  readonly limits: Readonly<Record<string, number>>;
  readonly steps: readonly Step[];
}

export interface ProgramShape {
  readonly commands: Commands;
  /** The default is 160, and 40 in the small world. */
  readonly stepsMax?: number;
  /** The default is 0. No failure shrinks below it. */
  readonly stepsMin?: number;
  /** The sizes of the cluster. By default, one run of four has three nodes, and one of three in the small world. */
  readonly nodes?: readonly number[];
  /** The routes of the callers in the small world. By default, a third is direct. */
  readonly routes?: readonly Route[];
  /** Whether the programs have no faults. */
  readonly isCalm?: boolean;
  /** Further low limits, or other values than the simulator's, by their full names. */
  readonly limits?: Readonly<Record<string, readonly number[]>>;
}

const CALLERS_MAX = 4;
/** Of 100 steps. */
const FAULT_SHARE = 10;

/** A session must outlast the longest stall. */
const SESSION_LIMITS = { "sessions.callTtlMs": [4_000, 4_000] };

/** No model has a `PersistentMap`. */
const LOW_VALUES = [...ALL_LOW_VALUES].filter(([name]) => !name.startsWith("maps."));
/** The limits of the parts that the small world lacks. */
const CLUSTER_LIMITS =
  /^(?:wal|snapshot|engine|heartbeats)\.|^log\.(?:inbox|supply|checkpoint|replay|close|held|digest|turnRounds)/u;
/** Of the limits of data on disk, it has only these. */
const SMALL_DATA_LIMITS = /^rows\.(?:dataBytes|checkpointEntries|windowKeys|sliceBytes|deadSpans|headRows)/u;

/** `Run` has a method for each. A model may list one among its commands, to have more of it. */
export const FAULTS: Commands = {
  restart: [2, fc.nat(2), fc.constantFrom("kill", "stop", "power"), fc.constantFrom(0, 50, 700)],
  move: [4, fc.nat(), fc.nat(), fc.boolean()],
  stall: [2, fc.constantFrom(20, 300, 1_500)],
  disconnect: [1],
  vanish: [1],
  trap: [
    0,
    fc.constantFrom("delay", "delay", "delayReply", "repeat", "hideOutcome"),
    fc.constantFrom("reserve", "decide", "resolve", "resolve", "forget", "reserve-slice", "import"),
    fc.constantFrom(20, 150),
  ],
};

const briefMs = fc.constantFrom(5, 30, 150);

/** Only the small world has these. `SmallWorld` has a method for each. */
export const LOG_FAULTS: Commands = {
  slowLog: [2, fc.nat(11), briefMs],
  refuse: [2, fc.constantFrom(0.3, 0.6, 1), briefMs],
  changeLeader: [
    5,
    fc.nat(11),
    fc.nat(2),
    fc.constantFrom(0, 2, 10, 40),
    fc.constantFrom(0, 0.5, 1, 1),
    fc.constantFrom(0, 0, 20, 250),
    fc.constantFrom(1, 1, 30),
  ],
  lag: [2, fc.nat(2), briefMs, fc.boolean()],
  loseRelays: [1, fc.nat(2), fc.boolean(), briefMs],
  garbleRelays: [1, fc.constantFrom("duplication", "duplication", "reordering", "loss"), briefMs],
};

export function isFault({ name }: Step): boolean {
  return name in FAULTS || name in LOG_FAULTS;
}

/** The programs of the small world are short, and have more faults. */
export function smallProgramsOf(shape: ProgramShape): fc.Arbitrary<Program> {
  const { commands, stepsMax = 40, nodes = [1, 1, 3], limits = {}, isCalm = false } = shape;
  const step = fc.oneof(
    { weight: 100 - 2 * FAULT_SHARE, arbitrary: stepsOf(commands) },
    { weight: isCalm ? 0 : 2 * FAULT_SHARE, arbitrary: stepsOf({ ...FAULTS, ...LOG_FAULTS }) },
  );
  // The sum of two lengths is seldom near 0, but can still shrink to it.
  const half = fc.array(step, { maxLength: Math.ceil(stepsMax / 2), size: "max" });
  const route = fc.constantFrom<Route>(...(shape.routes ?? ["direct", "direct", "relayed", 0, 1, 2]));
  const low = LOW_VALUES.filter(([name]) => !CLUSTER_LIMITS.test(name));
  const onDisk = Object.entries(DATA_LIMITS).filter(([name]) => SMALL_DATA_LIMITS.test(name));
  return fc.record<Program>({
    world: fc.constant("small"),
    steps: fc.tuple(half, half).map((halves) => halves.flat()),
    limits: limitsOf({ ...Object.fromEntries(low), ...SESSION_LIMITS, ...limits }, Object.fromEntries(onDisk)),
    nodes: fc.constantFrom(...nodes),
    callers: fc.integer({ min: 1, max: CALLERS_MAX }),
    routes: fc.array(route, { minLength: CALLERS_MAX, maxLength: CALLERS_MAX }),
    seed: fc.noShrink(fc.nat()),
  });
}

export function programsOf(shape: ProgramShape): fc.Arbitrary<Program> {
  const { commands, stepsMin = 0, stepsMax = 160, nodes = [1, 1, 1, 3], limits = {}, isCalm = false } = shape;
  const step = fc.oneof(
    { weight: 100 - FAULT_SHARE, arbitrary: stepsOf(commands) },
    { weight: isCalm ? 0 : FAULT_SHARE, arbitrary: stepsOf(FAULTS) },
  );
  return fc.record<Program>({
    world: fc.constant("cluster"),
    routes: fc.constant([]),
    steps: fc.array(step, { minLength: stepsMin, maxLength: stepsMax, size: "max" }),
    limits: limitsOf({ ...Object.fromEntries(LOW_VALUES), ...SESSION_LIMITS, ...limits }, DATA_LIMITS),
    nodes: fc.constantFrom(...nodes),
    callers: fc.integer({ min: 1, max: CALLERS_MAX }),
    seed: fc.noShrink(fc.nat()),
  });
}

export function stepsOf(commands: Commands): fc.Arbitrary<Step> {
  const stepOf = (name: string, parameters: fc.Arbitrary<unknown>[]) =>
    fc.record({
      name: fc.constant(name),
      parameters: fc.tuple(...parameters),
      lane: fc.nat(CALLERS_MAX - 1),
      pauseMs: fc.constantFrom(0, 0, 0, 0, 0, 1, 3, 20),
    });
  return fc.oneof(
    ...Object.entries(commands).map(([name, [weight, ...parameters]]) => ({
      weight,
      arbitrary: stepOf(name, parameters),
    })),
  );
}

/** Lowers any number of the limits. Two programs of three also have their rows on disk. */
function limitsOf(low: Readonly<Record<string, readonly number[]>>, dataLimits: typeof DATA_LIMITS) {
  const pairs = Object.entries(low).flatMap(([name, values]) => values.map((value) => [name, value] as const));
  const lowered = fc.array(fc.constantFrom(...pairs), { maxLength: pairs.length, size: "max" });
  const onDisk = fc.tuple(
    ...Object.entries(dataLimits).map(([name, values]) => fc.tuple(fc.constant(name), fc.constantFrom(...values))),
  );
  return fc
    .tuple(lowered, fc.option(onDisk, { freq: 3 }))
    .map(([some, others]) => Object.fromEntries([...(others ?? []), ...some].filter(([, value]) => value !== null)));
}

export function showProgram({ seed, nodes, callers, routes, limits, steps }: Program): string {
  const lines = steps.map(({ name, parameters, lane, pauseMs }) => {
    const call = `${name}(${parameters.map((each) => fc.stringify(each).replaceAll("__proto__:null,", "")).join(", ")})`;
    return `  ${lane % callers}: ${call}${pauseMs === 0 ? "" : `, then ${pauseMs} ms`}`;
  });
  const ways = routes.length === 0 ? "" : ` (${routes.slice(0, callers).join(", ")})`;
  return [`${nodes} nodes, ${callers} callers${ways}, delays ${seed}, limits ${JSON.stringify(limits)}`, ...lines].join(
    "\n",
  );
}
