/** What `simulate` does in a job of `quorate simulate`: it searches on after a failure, and resolves when the command says so. */
import { QuorateError, RELEASE } from "@quorate/base";
import { readRepro, ReproError } from "../../search/read-repro.ts";
import { writeFailure } from "../../search/write-failure.ts";
import type { AnyOptions, ApplicationResult } from "../options.ts";
import { realProcess } from "../platform/real-process.ts";
import { checkOf, kindOf, passOver } from "../search/failure-kinds.ts";
import { summarize, withStatesAsD5 } from "../search/report.ts";
import { explain, type Finding, Search } from "../search/search.ts";
import { simulateApplication } from "../search/simulate-application.ts";
import { CallTally } from "../story/call-tally.ts";
import { ask } from "./channel.ts";
import { JOB_VARIABLE, type JobVariable } from "./protocol.ts";

const NO_RUNS: ApplicationResult = { runs: 0, simulatedSeconds: 0, counts: {}, failure: null };

/** Compiles the options of a call, with another `print`. */
type Compile = (print: (text: string) => void) => AnyOptions;

/** One call of `simulate`. */
interface Call {
  readonly options: AnyOptions;
  /** Its place among the calls of the file, from 1. A saved run names it, because a fix may move its line. */
  readonly number: number;
}

export class Job {
  readonly #settings: JobVariable;
  /** The line of each call so far. */
  readonly #lines: string[] = [];
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(settings: JobVariable) {
    this.#settings = settings;
  }

  /** Returns null unless this process is a job. Neither simulated processes nor real children inherit the variable. */
  static takeFromEnvironment(): Job | null {
    const text = realProcess.env[JOB_VARIABLE];
    Reflect.deleteProperty(realProcess.env, JOB_VARIABLE);
    return text === undefined ? null : new Job(JSON.parse(text) as JobVariable);
  }

  /** Concurrent calls take turns. */
  simulate(line: string, compile: Compile): Promise<ApplicationResult> {
    if (realProcess.ppid !== this.#settings.commandPid) {
      const message =
        "simulate: the file of quorate simulate has started this process, which cannot take part in the search. " +
        "Pass the file that calls simulate() itself, or let the test runner start no worker process";
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
    const number = this.#lines.push(line);
    const count = this.#lines.filter((other) => other === line).length;
    const turn = this.#lastTurn.then(() => this.#perform(count === 1 ? line : `${line} #${count}`, number, compile));
    // A test runner would catch the error, and go on.
    this.#lastTurn = turn.catch(abort);
    return turn;
  }

  async #perform(name: string, number: number, compile: Compile): Promise<ApplicationResult> {
    const { release, replayFile } = this.#settings;
    if (release !== RELEASE) {
      const message = `the file imports Quorate ${RELEASE}, but this command is of ${release}. Run "npx quorate" in the file's project`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
    const call = { options: compile((text) => void ask("print", text)), number };
    if (replayFile !== undefined) return replay(call, replayFile);
    ask("begin", { name, seed: call.options.seed ?? 1 });
    return searchUntilStopped(call);
  }
}

function abort(error: unknown): void {
  const isOfInput = error instanceof ReproError || (error as { readonly code?: unknown }).code === "BAD_OPTION";
  ask("abort", { message: error instanceof Error ? error.message : String(error), isOfInput });
}

async function replay({ options, number }: Call, file: string): Promise<ApplicationResult> {
  const saved = readRepro(file);
  if (((saved as { readonly simulation?: number }).simulation ?? 1) !== number) return NO_RUNS;
  const result = await simulateApplication({ ...options, replay: saved });
  ask("replayed", result.failure?.text ?? null);
  return { ...result, failure: null };
}

async function searchUntilStopped(call: Call): Promise<ApplicationResult> {
  const { options } = call;
  const search = new Search(options);
  for (;;) {
    const next = ask("next", { runs: search.runs, simulatedSeconds: search.simulatedSeconds, counts: search.counts });
    if (next.seed === null) {
      const { runs, counts } = next.totals;
      const missed = search.judgeAllRuns();
      const summary = summarize(runs, counts, new CallTally(), options.clients !== undefined);
      ask("end", { summary, totalRuns: runs, miss: missed && `U13: ${missed.outcome.violation!.witness}` });
      return { ...next.totals, failure: null };
    }
    await reportAll(call, search, await search.trySeed(next.seed));
    await reportAll(call, search, await search.tryUnderClusterFaults(next.seed));
  }
}

/** Reports a failure, and those that it hides later in the same run. */
async function reportAll(call: Call, search: Search, first: Finding | null): Promise<void> {
  const kinds = new Set<string>();
  for (let finding = first; finding !== null;) {
    const kind = kindOf(finding.outcome, call.options);
    if (kinds.has(kind)) return;
    kinds.add(kind);
    await report(call, finding, kind);
    const further = finding.run && passOver(finding.run, finding.outcome, call.options);
    finding = further && (await search.tryAgain(further));
  }
}

async function report({ options, number }: Call, finding: Finding, kind: string): Promise<void> {
  const { violation, replay: run } = finding.outcome;
  const title = `${violation!.invariant} in seed ${run.seed}: ${violation!.witness.split("\n")[0]}`;
  const folder = ask("claim", { check: checkOf(finding.outcome), kind, title });
  if (folder === null) return;
  // The command shows the progress.
  const failure = await explain({ ...options, print: () => undefined }, finding, {
    isAlike: (outcome) => kindOf(outcome, options) === kind,
    mayGoOn: () => ask("mayShrink"),
  });
  const saved = { ...withStatesAsD5(failure), simulation: number };
  ask("saved", { text: saved.text, file: writeFailure(folder, saved)[0]! });
}
