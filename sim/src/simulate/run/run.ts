/** Simulates one run of an application, and gathers what reports, shrinking and replays need of it. */
import type { Draw } from "../story/draws.ts";
import type { WorldConfig } from "../../world/facts/config.ts";
import type { Fault } from "../../world/facts/fault.ts";
import { keepFaults, scheduleOf } from "../../faults/schedule.ts";
import { FaultedRun } from "../../faults/faulted-run.ts";
import type { RunResult } from "../../world/run-result.ts";
import { NAMES } from "../faults/names.ts";
import { hasSchedule, planRun } from "../faults/plan.ts";
import type { Mix } from "../faults/mix.ts";
import { Application } from "./application.ts";
import type { AimedFault, AnyOptions, ApplicationFault, ApplicationRun } from "../options.ts";
import { withVirtualPlatform } from "../platform/platform.ts";
import { SHORT_HISTORY_LIMITS } from "../faults/short-history.ts";
import type { StoryRecorder } from "./story-recorder.ts";
import { COUNTED_IF_USED, type Story } from "../story/story.ts";

export interface RunOutcome extends Omit<RunResult, "calls"> {
  /** Repeats this run, and lists exactly the faults that have struck. */
  readonly replay: ApplicationRun & {
    readonly faults: readonly number[];
    readonly aimed: readonly AimedFault[];
    readonly loadMs: number;
  };
  readonly story: Pick<Story, "events" | "counts" | "sentCalls" | "sentRequests" | "exchanges" | "tally" | "output">;
  /** When each aimed fault has struck, from the start of the load. */
  readonly aimedAtMs: readonly number[];
  /** The entries of the option `faults` under which a fault has struck. */
  readonly struckNames: ReadonlySet<ApplicationFault>;
  readonly draws: readonly Draw[];
  readonly warnings: readonly string[];
  /** The calls whose TTLs a skip of time has ended. */
  readonly skippedTtls: readonly string[];
  readonly config: WorldConfig;
  readonly schedule: readonly Fault[];
  /** The index of the application's invariant that ran last; −1 if the run ended before them. */
  readonly lastInvariant: number;
  /** Whether the calm time has begun before the top level of an entry had ended. */
  readonly hasUnfinishedEntry: boolean;
  /** Whether `fc.pre` has ended the run, which then has no violation. */
  readonly isSkipped: boolean;
}

export interface RunExtras {
  /** Replaces the mix that the seed would give the processes. */
  readonly mix?: Mix;
  readonly recorder?: StoryRecorder;
  /** The run ends without a verdict at this virtual time. */
  readonly limitMs?: number;
}

export async function runApplication(
  options: AnyOptions,
  replay: ApplicationRun,
  extras: RunExtras = {},
): Promise<RunOutcome> {
  const plan = planRun(replay, options);
  const { seed, nodes, scheduledKinds: kinds } = plan;
  const { faults } = replay;
  const drawn = hasSchedule(plan.mode) ? scheduleOf(seed, kinds, plan.seconds, plan.gapMs) : [];
  const numbers = drawn.map((_, index) => index + 1).filter((number) => faults?.includes(number) ?? true);
  const schedule = keepFaults(drawn, numbers);
  const config: WorldConfig = {
    nodes,
    kinds,
    wire: true,
    ...(plan.hasShortHistory && { lowLimits: SHORT_HISTORY_LIMITS }),
  };
  let application!: Application;
  const simulateRun = (): Promise<RunResult> => {
    const run = new FaultedRun(config, seed, schedule, extras.recorder === undefined ? [] : [extras.recorder]);
    return run.complete(() => {
      application = new Application(run, options, replay, plan, extras.mix);
      extras.recorder?.follow(application.story, application.lives.all);
      return Promise.race([
        application.run(),
        ...(extras.limitMs === undefined ? [] : [run.world.sleep(extras.limitMs)]),
      ]);
    });
  };
  const warnings = new Set<string>();
  const result = await withVirtualPlatform(simulateRun, extras.recorder !== undefined, warnings);
  if (application.lives.databaseError !== null) throw application.lives.databaseError;
  const { story, draws, lastInvariant, load, hits } = application;
  const { events, counts, sentCalls, sentRequests, exchanges, tally, output } = story;
  const struckKinds = [...result.faultLines!.keys()].map((index) => schedule[index]!.kind);
  const scheduledNames = plan.names.filter((name) => struckKinds.some((kind) => kind === NAMES[name].scheduledAs));
  const isSkipped = counts.has(COUNTED_IF_USED.skippedRuns);
  return {
    ...result,
    violation: isSkipped ? null : result.violation,
    isSkipped,
    replay: {
      ...replay,
      faults: [...result.faultLines!.keys()].map((index) => numbers[index]!),
      aimed: hits.all.map(({ fault }) => fault),
      loadMs: load.lengthMs,
    },
    story: { events, counts, sentCalls, sentRequests, exchanges, tally, output },
    aimedAtMs: hits.all.map(({ atMs }) => atMs),
    struckNames: new Set([...scheduledNames, ...hits.all.flatMap(({ names }) => names)]),
    draws: draws.all,
    warnings: [...application.leaks.warnings, ...warnings],
    skippedTtls: application.ttls.listEndedBySkips(),
    config,
    schedule,
    lastInvariant,
    hasUnfinishedEntry: application.hasUnfinishedEntry,
  };
}
