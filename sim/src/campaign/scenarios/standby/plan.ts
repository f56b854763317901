import { STANDBY_MODES } from "@quorate/paxos";
import type { Random } from "../../../world/facts/random.ts";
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
  readonly prelude:
    | "none"
    | "faults"
    | "switchover"
    | "gap"
    | "stale votes"
    | "straggler"
    | "uneven"
    | "late mark"
    | "new replica";
  /** Whether the climax comes in the middle of a switchover. */
  readonly isSwitching: boolean;
  /** Whether that is just when the first group has moved, so that both sites have voters. */
  readonly isHalfway: boolean;
  /** With `rivals`, the sites are cut apart, and operators try a failover in both. */
  readonly climax: "one link" | "death" | "cut-off" | "rivals";
  /** Whether the site that dies or is cut off is the target of the switchover, and not the primary. */
  readonly losesTarget: boolean;
  readonly crashStep: Step | null;
  /** Whether that crash is of one node, which stays down. */
  readonly isFatal: boolean;
  /** Whether random faults strike during the failover, in place of the crash at a step. */
  readonly isDisturbed: boolean;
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
const STEADY = { isAutomatic: false, isSwitching: false } as const;
const HALFWAY = { isSwitching: true, isHalfway: true } as const;
const UNEVEN = { ...STEADY, mode: "performance", sizes: [1, 3], prelude: "uneven" } as const;

const DISTURBED = { ...STEADY, climax: "death", crashStep: null, isDisturbed: true } as const;

const fatal: Story = (random) => ({
  sizes: random.pick([
    [1, 3],
    [3, 3],
    [1, 4],
  ] as const),
  isSwitching: false,
  crashStep: random.pick(STEPS),
  isFatal: true,
});

/** The only node with the last entries dies once the failover has opened with them. */
const secondLoss: Story = (random) => ({ prelude: "uneven", crashStep: random.pick(["open", "all open"] as const) });

const automatic: Story = (random) => ({ mode: random.pick(SYNCHRONOUS), hasArbiter: true, isAutomatic: true });

/** Each story fixes what a rare order of events needs. The rest of the plan is random. */
const STORIES: readonly Story[] = [
  // The old primary still serves its clients when the standby takes over.
  () => ({ ...GUARDED, ...STEADY, sizes: [1, 3], prelude: "straggler", climax: "cut-off", crashStep: null }),
  (random) => ({ ...automatic(random), climax: "one link" }),
  () => ({ ...UNEVEN, crashStep: "all open" }),
  () => ({ ...HALFWAY, mode: "protection", hasArbiter: false, climax: "rivals" }),
  () => ({ ...GUARDED, prelude: "gap", isSwitching: false }),
  (random) => ({ ...automatic(random), ...HALFWAY, losesTarget: true }),
  () => ({ mode: "performance", sizes: [3, 1], prelude: "stale votes", isSwitching: false }),
  () => ({ ...UNEVEN, crashStep: "detached" }),
  () => ({ ...GUARDED, sizes: [3, 1], rttMs: 2, prelude: "late mark" }),
  () => ({ ...GUARDED, sizes: [1, 2], repairAfterMs: 3_000, prelude: "new replica", isSwitching: false }),
  (random) => ({ ...automatic(random), isSwitching: true, climax: random.pick(["death", "one link", "rivals"]) }),
  () => ({ prelude: "faults" }),
  () => ({ prelude: "switchover" }),
  () => ({ prelude: "faults", hasArbiter: true }),
  (random) => ({ ...DISTURBED, mode: random.pick(SYNCHRONOUS) }),
  () => ({ ...DISTURBED, mode: "protection", prelude: "faults" }),
  (random) => ({ ...fatal(random), ...automatic(random), prelude: random.pick(["none", "straggler"] as const) }),
  (random) => ({ ...fatal(random), mode: "protection", isAutomatic: false }),
  (random) => ({
    ...fatal(random),
    ...UNEVEN,
    prelude: random.pick(["none", "uneven"] as const),
    ...random.pick([{}, secondLoss(random)]),
  }),
];

/** Consecutive runs take the stories and the crash steps in turn, so that a short campaign has all of them. */
export function drawPlan(turn: number, random: Random): Plan {
  const drawn = {
    mode: random.pick(STANDBY_MODES),
    hasArbiter: random.fraction() < 0.7,
    sizes: random.pick(SIZES),
    rttMs: random.pick([2, 40, 150]),
    repairAfterMs: 30_000,
    isAutomatic: random.fraction() < 0.5,
    prelude: "none",
    isSwitching: random.fraction() < 0.3,
    isHalfway: random.fraction() < 0.3,
    climax: random.pick(["death", "cut-off"] as const),
    losesTarget: random.fraction() < 0.4,
    crashStep: random.fraction() < 0.7 ? STEPS[turn % STEPS.length]! : null,
    isFatal: false,
    isDisturbed: false,
  } as const;
  const story = STORIES[(turn + STORIES.length - 1) % STORIES.length]!(random);
  const { mode, hasArbiter, sizes, rttMs, repairAfterMs, ...plan } = { ...drawn, ...story };
  return {
    ...plan,
    layout: { mode, hasArbiter, sizes, rttMs, repairAfterMs },
    isAutomatic: plan.isAutomatic && hasArbiter && mode !== "performance",
    losesTarget: plan.losesTarget && plan.isSwitching,
  };
}
