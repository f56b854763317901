/** Decides what sort of run a seed is. A replay stores no plan, because its fields give the same one again. */
import type { Mode, RunPlan } from "./run-plan.ts";
import { isAllowed } from "./permission.ts";
import { Random } from "../../world/facts/random.ts";
import { type AnyOptions, APPLICATION_FAULTS, type ApplicationFault, type ApplicationRun } from "../options.ts";
import type { Kind } from "./kinds/kind.ts";
import { KINDS } from "./kinds/table.ts";
import { NAMES } from "./names.ts";

const LOAD_SECONDS = 4;

interface Theme {
  readonly kinds: readonly Kind[];
  /** Whether the run also has faults of the cluster at random times. */
  readonly hasSchedule?: true;
}

const THEMES: readonly Theme[] = [
  { kinds: ["lost-reply", "refusal", "crash", "short-pause", "overload", "short-disconnect"], hasSchedule: true },
  { kinds: ["long-pause", "wrong-clock", "compaction", "slow-read"] },
  { kinds: ["lost-reply", "late-request", "restart", "conflict", "lag", "clock-offset"] },
  { kinds: ["crash", "short-pause", "late-effects", "pause-for-steps", "compaction", "clock-offset"] },
  { kinds: ["lost-request", "refusal", "cut-off", "time-jump", "overload", "slow-read", "clock-offset"] },
  { kinds: ["pause-for-rival", "long-pause", "short-pause", "conflict"] },
  { kinds: ["disconnect", "crash", "compaction", "clock-offset"], hasSchedule: true },
  { kinds: ["pause-for-rival", "pause-for-steps", "lost-reply", "crash", "lag", "slow-read", "short-disconnect"] },
];

export function planRun(run: ApplicationRun, options: Pick<AnyOptions, "faults" | "nodes" | "seconds">): RunPlan {
  const { faults: names = APPLICATION_FAULTS, seconds = LOAD_SECONDS } = options;
  const { seed, aimed = [], nodes = options.nodes ?? 3, loadMs = 1000 * seconds } = run;
  const ofClients = nodes > 0 ? names : names.filter((name) => NAMES[name].needs === "nothing");
  const theme = chooseTheme(seed, ofClients);
  const mode = chooseMode(run, theme, names, nodes);
  const kinds = theme.kinds.filter((kind) => run.keepsHistory !== true || kind !== "compaction");
  const ofSchedule = new Random(seed, "faults");
  const ofLifetimes = new Random(seed, "lifetimes");
  const limits = { sessionTtlMs: ofLifetimes.pick([600, 800, 1_000]), timeoutMs: ofLifetimes.pick([500, 800, 1_500]) };
  const themeNames = kinds.flatMap((kind) => KINDS[kind].atClients!.allowedBy);
  return {
    seed,
    mode,
    nodes,
    names,
    kinds,
    replayed: aimed,
    scheduledKinds: ofSchedule.some(names.flatMap((name) => NAMES[name].scheduledAs ?? [])),
    gapMs: ofSchedule.pick([250, 500, 1000]),
    seconds,
    loadMs,
    limits: themeNames.some((name) => NAMES[name].shortensLimits) ? limits : {},
    lifetimeMs: limits.sessionTtlMs,
    latencyMs: ofClients.includes("client-slow") ? ofLifetimes.pick([3, 8, 15]) : 0,
    hasFrequentSnapshots: hasSchedule(mode) || !hasClusterFault(names, nodes) || kinds.includes("restart"),
    hasShortHistory: kinds.includes("compaction"),
  };
}

export function hasSchedule(mode: Mode): boolean {
  return mode === "mixed" || mode === "scheduled";
}

export function hasClusterFault(names: readonly ApplicationFault[], nodes: number): boolean {
  return nodes > 0 && names.some((name) => NAMES[name].scheduledAs !== null);
}

/** The themes that have an allowed kind take turns. */
function chooseTheme(seed: number, names: readonly ApplicationFault[]): Theme {
  const themes = THEMES.map((theme) => ({
    ...theme,
    kinds: theme.kinds.filter((kind) => isAllowed(KINDS[kind].atClients, names)),
  })).filter(({ kinds }) => kinds.length > 0);
  return themes[seed % themes.length] ?? { kinds: [], hasSchedule: true };
}

function chooseMode(run: ApplicationRun, theme: Theme, names: readonly ApplicationFault[], nodes: number): Mode {
  const { aimed, faults } = run;
  if (names.length === 0) return "scripted";
  // This serves old saved runs: their seed may have had a schedule, and it always had one if they lack `aimed`.
  const replaysSchedule = faults === null ? aimed === undefined : faults.length > 0;
  if (hasClusterFault(names, nodes) && (replaysSchedule || (run.hasSchedule ?? theme.hasSchedule))) {
    const isAimed = aimed === null ? theme.kinds.length > 0 : aimed !== undefined && aimed.length > 0;
    return isAimed ? "mixed" : "scheduled";
  }
  return theme.kinds.includes("lag") ? "at-followers" : "aimed";
}
