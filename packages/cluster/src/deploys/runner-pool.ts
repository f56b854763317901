import { type Deploy, Runner, type StartRunner } from "@quorate/app";
import { defaultLimits } from "@quorate/base";
import { random48Bits } from "@quorate/log";
import { type Duty, IDLE } from "../runtime/duty.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import { RunnerStalls, STALL_CHECK_MS } from "./runner-stalls.ts";

/** Limits of the processes that run deployed code. */
export interface RunnerLimits {
  /** A method, query or timer is stopped after this much CPU time. The default is 5,000. */
  readonly methodMsMax: number;
  /** It is also stopped if its process needs more memory than this. The default is 512 MiB. */
  readonly runnerBytesMax: number;
  /** A call is refused if the state of its room would grow beyond this estimated size. The default is 32 MiB. */
  readonly roomBytesMax?: number;
}

export const RUNNER_LIMITS: Required<RunnerLimits> = defaultLimits("runners");

/** A call that needs more CPU time runs again in the slow runner (deploy rule 21). */
export const FAST_MS_MAX = 250;
const LOAD_MS_MIN = 5_000;
/** A bundle that has not loaded is tried again after this time. */
const RETRY_MS = 2_000;
/** An idle runner ends after the first time if it has the code that was used last, and otherwise after the second. */
const IDLE_MS = { latest: 600_000, other: 20_000 };
/** A new bundle ends the idle runners of all others but these, so that a burst of deploys cannot fill the memory. */
const EARLIER_BUNDLES_MAX = 2;

export interface RunnerPoolContext extends NodeContext {
  readonly limits: RunnerLimits;
  readonly start: StartRunner;
  readonly onLog: (key: string, text: string, kind: "log" | "warning") => void;
  readonly onLost: (why: string) => void;
  /** Called if the replacement of a stalled runner has stalled too. */
  readonly onStallsRecur: () => void;
}

/**
 * Which runner of a bundle takes a call (deploy rule 21). `trial` has the limit of `fast`, and takes the calls of a
 * function that was slow in other rooms.
 */
export type Lane = "fast" | "trial" | "slow";

export const LANES: readonly Lane[] = ["fast", "trial", "slow"];

interface Bundle extends Record<Lane, Runner | null> {
  readonly code: string;
}

/** Starts and ends the runners of a node. Each bundle gets its own, so that no two share their globals. */
export class RunnerPool {
  readonly #context: RunnerPoolContext;
  readonly #duty: Duty;
  readonly #stalls: RunnerStalls;
  readonly #stallDuty: Duty;
  #bundles: Bundle[] = [];
  /** Comparing two long texts for each call would be slow. */
  #byDeploy = new WeakMap<Deploy, Bundle>();
  #started = 0;

  constructor(context: RunnerPoolContext) {
    this.#context = context;
    this.#duty = context.duty("runners", { round: () => this.#closeIdle(), wakeMs: IDLE_MS.other });
    this.#stalls = new RunnerStalls(context.clock, context.onStallsRecur);
    this.#stallDuty = context.duty("stalled runners", { round: () => this.#replaceStalled(), wakeMs: STALL_CHECK_MS });
  }

  /** Returns a runner that has ended only if its bundle does not load, or the node stops. */
  get(deploy: Deploy, lane: Lane): Runner {
    let bundle = this.#byDeploy.get(deploy);
    if (bundle === undefined) this.#byDeploy.set(deploy, (bundle = this.#find(deploy.code)));
    return this.#runnerOf(bundle, lane);
  }

  /** See `AppNode.tryToLoad`. */
  async tryToLoad(code: string): Promise<string> {
    const loaded = await this.#runnerOf(this.#find(code), "fast").loaded;
    return typeof loaded === "string" ? loaded : "";
  }

  flush(): void {
    for (const { fast, trial, slow } of this.#bundles) {
      fast?.flush();
      trial?.flush();
      slow?.flush();
    }
  }

  close(): void {
    for (const bundle of this.#bundles) for (const lane of LANES) bundle[lane]?.close();
  }

  #find(code: string): Bundle {
    const known = this.#bundles.find((bundle) => bundle.code === code);
    if (known !== undefined) return known;
    const usedMs = ({ fast }: Bundle): number => fast?.usedMs ?? -1;
    const earlier = this.#bundles.toSorted((one, other) => usedMs(other) - usedMs(one)).slice(EARLIER_BUNDLES_MAX);
    for (const bundle of earlier) for (const lane of LANES) if (bundle[lane]?.isIdle) bundle[lane].close();
    this.#bundles.push({ code, fast: null, trial: null, slow: null });
    return this.#bundles.at(-1)!;
  }

  #runnerOf(bundle: Bundle, lane: Lane): Runner {
    const { clock, seed, signal, limits, start, onLog, onLost } = this.#context;
    const last = bundle[lane];
    if (last !== null && !last.isEnded) return last;
    if (last !== null && (signal.aborted || (last.failure !== "" && clock.nowMs() < last.usedMs + RETRY_MS)))
      return last;
    const { methodMsMax, runnerBytesMax: bytesMax } = limits;
    const runner = (bundle[lane] = new Runner({
      code: bundle.code,
      start,
      clock,
      limits: {
        callMs: lane === "slow" ? methodMsMax : Math.min(FAST_MS_MAX, methodMsMax),
        loadMs: Math.max(LOAD_MS_MIN, methodMsMax),
        bytesMax,
        findsLine: lane === "slow",
      },
      firstStamp: random48Bits(seed, `stamps ${++this.#started}`),
      runsAlone: lane === "slow",
      onLog,
      onLost,
    }));
    if (signal.aborted) runner.close();
    this.#duty.start();
    this.#stalls.watch(runner);
    this.#stallDuty.start();
    return runner;
  }

  #replaceStalled(): number {
    this.#stalls.check();
    return this.#stalls.hasRunners ? STALL_CHECK_MS : IDLE;
  }

  #closeIdle(): number {
    const nowMs = this.#context.clock.nowMs();
    const latestMs = Math.max(...this.#bundles.map(({ fast }) => fast?.usedMs ?? -Infinity));
    for (const bundle of this.#bundles) {
      for (const lane of LANES) {
        const runner = bundle[lane];
        const idleMsMax = lane === "fast" && runner?.usedMs === latestMs ? IDLE_MS.latest : IDLE_MS.other;
        if (runner === null || !runner.isIdle || nowMs - runner.usedMs < idleMsMax) continue;
        runner.close();
        bundle[lane] = null;
      }
    }
    this.#bundles = this.#bundles.filter((bundle) => LANES.some((lane) => bundle[lane] !== null));
    this.#byDeploy = new WeakMap();
    return this.#bundles.length === 0 ? IDLE : IDLE_MS.other;
  }
}
