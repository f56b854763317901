import type { RequestId } from "@quorate/base";
import type { Composite, Settlement } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import type { CreateSystemUnderTest } from "../clients/program.ts";
import { showCommand, showOutcome } from "../facts/show-message.ts";
import { commandsOf } from "../ghost/value.ts";
import type { FailingCase } from "../shrink/attempts.ts";
import { runOnce, type RunResult } from "../run/run.ts";
import { reproOf } from "./repro.ts";
import { TraceRecorder } from "./trace-recorder.ts";
import { EVENTS_MAX, type Trace, violationEvent } from "./trace/trace.ts";
import type { Failure } from "./write-failure.ts";

/** The comparison of two runs with the same configuration, seed and faults. */
export interface Divergence {
  /** Whether the two runs differed. */
  readonly differs: boolean;
  /**
   * The difference, as a violation of L1: repeated runs must be the same. The trace ends with the
   * first event that differs.
   */
  readonly failure: Failure;
}

/** One run with its full trace. */
export interface RecordedRun {
  readonly result: RunResult;
  readonly faultOutcomes: TraceRecorder["faultOutcomes"];
  readonly trace: Trace;
}

/**
 * Repeats a run to check that it is deterministic (L1). Returns null if both runs were the same, or
 * else a failure that shows the first difference.
 *
 * If the runs differ, the function compares two new runs, if possible without faults, to get a
 * simpler failure. But the new runs may be equal, for example if only the first run of the process
 * sets a certain variable. In this case, the failure shows the difference between `first` and its
 * repetition.
 */
export async function checkDeterminism(
  failing: FailingCase,
  first: RecordedRun,
  systemUnderTestFor: CreateSystemUnderTest,
): Promise<Failure | null> {
  const second = await recordRun(failing, systemUnderTestFor);
  if (second.result.hash === first.result.hash) return null;
  const { differs, failure } = await divergenceOf(failing, systemUnderTestFor);
  return differs ? failure : failureOf(failing, first.trace, second, systemUnderTestFor);
}

/**
 * Runs a case twice with full traces, to find the first event that differs. The first attempt
 * leaves out the faults of the case. Only if its two runs are equal, a second attempt includes the
 * faults.
 */
export async function divergenceOf(
  failing: FailingCase,
  systemUnderTestFor: CreateSystemUnderTest,
): Promise<Divergence> {
  const withoutFaults = await runTwice({ ...failing, schedule: [] }, systemUnderTestFor);
  return withoutFaults.differs || failing.schedule.length === 0 ? withoutFaults : runTwice(failing, systemUnderTestFor);
}

async function runTwice(failing: FailingCase, systemUnderTestFor: CreateSystemUnderTest): Promise<Divergence> {
  const first = await recordRun(failing, systemUnderTestFor);
  const second = await recordRun(failing, systemUnderTestFor);
  return {
    differs: first.result.hash !== second.result.hash,
    failure: failureOf(failing, first.trace, second, systemUnderTestFor),
  };
}

/**
 * A trace recorder that also records the results of the commands in each slot, and the revision and
 * digest after it. Without these, it could not show that two runs differ only in a state machine.
 */
class StateRecorder extends TraceRecorder {
  #results: Settlement[] = [];

  override settled(_node: number, _request: RequestId, settlement: Settlement): void {
    this.#results.push(settlement);
  }

  override applied(
    node: number,
    { slot, kind, bytes }: Entry,
    tookEffect: boolean,
    composite: Composite,
    group: number,
  ): void {
    const machines = this.machinesOf(group);
    const results = this.#results;
    this.#results = [];
    const commands = tookEffect && kind === "batch" ? commandsOf(bytes) : [];
    const shownCommands = commands.map(
      (command, index) =>
        `${showCommand(machines, command)} ${showOutcome(machines, command.machine, results[index]!)}, `,
    );
    const { revision, digest } = composite;
    this.add("role", node, {
      group,
      slot,
      text: `${shownCommands.join("")}revision ${revision}, digest ${digest} after slot ${slot}`,
    });
  }
}

/** Runs a case and records its full trace. */
export async function recordRun(
  { config, seed, schedule }: FailingCase,
  systemUnderTestFor: CreateSystemUnderTest,
): Promise<RecordedRun> {
  const recorder = new StateRecorder(Infinity);
  const result = await runOnce(config, seed, schedule, systemUnderTestFor(config), [recorder]);
  return { result, faultOutcomes: recorder.faultOutcomes, trace: recorder.trace(null) };
}

function failureOf(
  { seed, config, schedule }: FailingCase,
  firstTrace: Trace,
  { trace, result, faultOutcomes }: RecordedRun,
  systemUnderTestFor: CreateSystemUnderTest,
): Failure {
  const length = Math.max(firstTrace.events.length, trace.events.length);
  let firstDifference = 0;
  while (
    firstDifference < length &&
    JSON.stringify(firstTrace.events[firstDifference]) === JSON.stringify(trace.events[firstDifference])
  )
    firstDifference++;
  const difference =
    firstDifference === length
      ? "only their hashes differ, and no event of their traces"
      : `the first has ${describeEvent(firstTrace, firstDifference)}; the second has ${describeEvent(trace, firstDifference)}`;
  const violation = {
    invariant: "L1",
    witness: `two runs of seed ${seed} differ: ${difference}`,
    atMs: trace.events[Math.min(firstDifference, trace.events.length - 1)]!.atMs,
  } as const;
  const shrinkLog = [
    "not shrunk, because the difference depends on something outside the run, such as a variable that an earlier run changed",
  ];
  const repro = reproOf(
    { seed, config, schedule, shrinkLog, whyNecessary: [] },
    violation,
    result.hash,
    systemUnderTestFor(config),
    faultOutcomes,
  );
  const from = Math.max(0, firstDifference + 1 - EVENTS_MAX);
  const events = [...trace.events.slice(from, firstDifference + 1), violationEvent(violation)];
  return { ...repro, trace: { ...trace, events, droppedEvents: from } };
}

function describeEvent({ events, lanes }: Trace, at: number): string {
  const event = events[at];
  if (event === undefined) return "nothing more happened";
  const where = lanes.find(({ id }) => id === event.lane)?.name ?? "the run";
  return `${where} at ${(event.atMs / 1000).toFixed(4)} s: ${event.text}`;
}
