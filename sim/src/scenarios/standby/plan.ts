import { STANDBY_MODES } from "@quorate/paxos";
import type { Random } from "../random.ts";
import type { TwoSitesOptions } from "./two-sites.ts";

/** The moments of a failover at which participants may crash, in their order. */
export const STEPS = [
  "deciding",
  "detached",
  "reported",
  "open",
  "all open",
  "elected",
  "first batch",
  "recorded",
] as const;
export type Step = (typeof STEPS)[number];

/** What happens in one run. */
export interface Plan {
  readonly layout: Required<Pick<TwoSitesOptions, "mode" | "hasArbiter" | "sizes" | "rttMs" | "repairAfterMs">>;
  readonly isAutomatic: boolean;
  /** What comes first. See `preludes.ts`. */
  readonly prelude: "none" | "faults" | "switchover" | "gap" | "stale votes" | "uneven" | "late mark" | "new replica";
  /** Whether the climax comes in the middle of a switchover. */
  readonly isSwitching: boolean;
  /** With `rivals`, the sites are cut apart, and operators try a failover in both. */
  readonly climax: "one link" | "death" | "cut-off" | "rivals";
  /** Whether the site that dies or is cut off is the target of the switchover, and not the primary. */
  readonly losesTarget: boolean;
  readonly crashStep: Step | null;
}

type Story = (random: Random) => Partial<Omit<Plan, "layout"> & Plan["layout"]>;

const SIZES = [
  [1, 1],
  [1, 3],
  [1, 3],
  [3, 1],
  [3, 3],
  [1, 4],
] as const;
const SYNCHRONOUS = ["protection", "availability"] as const;
const GUARDED = { mode: "availability", hasArbiter: true } as const;

/** Each story fixes what a rare order of events needs. The rest of the plan is random. */
const STORIES: readonly Story[] = [
  // The old primary still serves its clients when the standby takes over.
  () => ({ ...GUARDED, isAutomatic: false, isSwitching: false, climax: "cut-off", crashStep: null }),
  (random) => ({ mode: random.pick(SYNCHRONOUS), hasArbiter: true, isAutomatic: true, climax: "one link" }),
  () => ({ mode: "performance", sizes: [1, 3], prelude: "uneven", isSwitching: false, crashStep: "all open" }),
  (random) => ({ mode: "protection", hasArbiter: random.fraction() < 0.4, isSwitching: true, climax: "rivals" }),
  () => ({ ...GUARDED, prelude: "gap", isSwitching: false }),
  (random) => ({
    mode: random.pick(SYNCHRONOUS),
    hasArbiter: true,
    isAutomatic: true,
    isSwitching: true,
    losesTarget: random.fraction() < 0.6,
  }),
  () => ({ mode: "performance", sizes: [3, 1], prelude: "stale votes", isSwitching: false }),
  () => ({ mode: "performance", sizes: [1, 3], prelude: "uneven", isSwitching: false, crashStep: "detached" }),
  () => ({ ...GUARDED, sizes: [3, 1], rttMs: 2, prelude: "late mark" }),
  () => ({ ...GUARDED, sizes: [1, 2], repairAfterMs: 3_000, prelude: "new replica", isSwitching: false }),
  () => ({ prelude: "faults" }),
  () => ({ prelude: "switchover" }),
  () => ({ prelude: "faults", hasArbiter: true }),
];

/** Consecutive seeds take the stories in turn, so that a short campaign has all of them. */
export function drawPlan(seed: number, random: Random): Plan {
  const drawn = {
    mode: random.pick(STANDBY_MODES),
    hasArbiter: random.fraction() < 0.7,
    sizes: random.pick(SIZES),
    rttMs: random.pick([2, 40, 150]),
    repairAfterMs: 30_000,
    isAutomatic: random.fraction() < 0.5,
    prelude: "none",
    isSwitching: random.fraction() < 0.3,
    climax: random.pick(["death", "cut-off"] as const),
    losesTarget: random.fraction() < 0.4,
    crashStep: random.fraction() < 0.7 ? random.pick(STEPS) : null,
  } as const;
  const story = STORIES[(seed + STORIES.length - 1) % STORIES.length]!(random);
  const { mode, hasArbiter, sizes, rttMs, repairAfterMs, ...plan } = { ...drawn, ...story };
  return {
    ...plan,
    layout: { mode, hasArbiter, sizes, rttMs, repairAfterMs },
    isAutomatic: plan.isAutomatic && hasArbiter && mode !== "performance",
    losesTarget: plan.losesTarget && plan.isSwitching,
  };
}
