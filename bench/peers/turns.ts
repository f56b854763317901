/**
 * Compares systems that all keep running, and get the load one at a time. So a drift of the machine hits all of them alike.
 *
 * 1. Each side starts its servers, and fills them.
 * 2. In each phase, the sides take turns of half a second until each has had the seconds of the phase. Every other pass is in reverse order.
 * 3. After a turn, the next side waits until this one is quiet. The CPU time of that wait counts for this side.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { threadsCpuMicros } from "../cpu-time.ts";
import { Probes } from "../probes.ts";
import { sum } from "../sum.ts";
import type { Step } from "./systems.ts";
import { type Figures, type Report, reportOf, type Tally, type Turn } from "./turn-report.ts";

const TURN_SECONDS = 0.5;
/** A side is quiet once it has used less than a third of a core for this long. */
const QUIET_MS = 20;
const QUIET_CORES = 1 / 3;
const QUIET_WAIT_MS_MAX = 2_000;

/** A phase without a name is a warm-up, which is not reported. */
export interface Phase extends Step {
  readonly name?: string;
}

export interface Meter {
  readonly pid: number;
  cpuMicros(): number;
  peakMiB(): number;
}

export interface RunningSide extends AsyncDisposable {
  /** Null if the callers run in a server's process. */
  readonly client: Meter | null;
  readonly servers: readonly Meter[];
  /** @param progress - the share of a reported phase that this side will have had after the turn; null in a warm-up. */
  takeTurn(step: Step, progress: number | null): Promise<Pick<Turn, "calls" | "seconds">>;
  /** Returns the latencies since the last call, and any further figures. */
  takeFigures(): Promise<Figures>;
}

export interface Side {
  /** A system that is compiled ahead of time needs no longer warm-up than this. */
  readonly warmUpSecondsMax?: number | undefined;
  start(): Promise<RunningSide>;
}

export interface TurnOptions {
  /** Each round has new servers. */
  readonly rounds: number;
  /** These replace the values of each phase. */
  readonly seconds: number | undefined;
  readonly warmUpSeconds: number | undefined;
  readonly callers: number | undefined;
  /** The folder that gets a CPU profile of each Node process, for each reported phase. */
  readonly profile: string | undefined;
}

export interface Player {
  readonly name: string;
  readonly running: RunningSide;
  /** Its time in the phase. */
  readonly seconds: number;
}

/** The first side is the one that the others are compared with. */
export async function compareInTurns(
  load: string,
  sides: ReadonlyMap<string, Side>,
  phases: readonly Phase[],
  options: TurnOptions,
): Promise<Report> {
  using probes = new Probes(options.profile);
  const byPhase = new Map<string, Map<string, Tally>[]>();
  for (let round = 1; round <= options.rounds; round++) {
    await using stack = new AsyncDisposableStack();
    const started = new Map<string, RunningSide>();
    for (const [name, side] of sides) started.set(name, stack.use(await side.start()));
    for (const usual of phases) {
      const phase = { ...usual, callers: options.callers ?? usual.callers };
      const players = [...started].map(([name, running]) => {
        const warmUpSeconds = Math.min(
          options.warmUpSeconds ?? phase.seconds,
          sides.get(name)!.warmUpSecondsMax ?? Infinity,
        );
        return {
          name,
          running,
          seconds: phase.name === undefined ? warmUpSeconds : (options.seconds ?? phase.seconds),
        };
      });
      if (phase.name === undefined) {
        await takeTurns(players, phase);
        for (const { running } of players) await running.takeFigures();
        continue;
      }
      const tallies = await measurePhase(players, phase, probes, `${load} ${phase.name} round${round}`);
      byPhase.getOrInsert(phase.name, []).push(tallies);
      const rates = reportOf(load, phase.name, [tallies]).rows.map(
        ({ side, opsPerSecond }) => `${side} ${opsPerSecond}`,
      );
      process.stderr.write(`round ${round}, ${load}, ${phase.name}: ${rates.join(", ")}\n`);
    }
  }
  const reports = [...byPhase].map(([phase, rounds]) => reportOf(load, phase, rounds));
  return { rows: reports.flatMap(({ rows }) => rows), ratios: reports.flatMap(({ ratios }) => ratios) };
}

function metersOf({ client, servers }: RunningSide): readonly Meter[] {
  return client === null ? servers : [...servers, client];
}

async function measurePhase(
  players: readonly Player[],
  phase: Phase,
  probes: Probes,
  label: string,
): Promise<Map<string, Tally>> {
  for (const { running } of players) for (const { pid } of metersOf(running)) await probes.begin(pid);
  const turnsByName = await takeTurns(players, phase);
  const tallies = new Map<string, Tally>();
  for (const { name, running } of players) {
    const turns = turnsByName.get(name)!;
    const used = metersOf(running).map((meter, index) => ({
      meter,
      cpuMicros: sum(turns.map(({ cpuMicros }) => cpuMicros[index]!)),
      // Saving a profile takes memory.
      peakMiB: meter.peakMiB(),
    }));
    const servers = used.splice(0, running.servers.length).sort((one, other) => other.cpuMicros - one.cpuMicros);
    const processes = [];
    for (const [index, { meter, ...figures }] of [...servers, ...used].entries()) {
      const role = meter === running.client ? "client" : `server${index + 1}`;
      processes.push({ ...figures, fullCollections: await probes.end(meter.pid, `${label} ${name} ${role}`) });
    }
    tallies.set(name, { turns, processes, figures: await running.takeFigures() });
  }
  return tallies;
}

/** Returns the turns of each player. Those with the same index are from the same pass. */
export async function takeTurns(players: readonly Player[], phase: Phase): Promise<Map<string, Turn[]>> {
  const turnsByName = new Map(players.map(({ name }) => [name, [] as Turn[]]));
  const secondsOf = ({ name }: Player): number => sum(turnsByName.get(name)!.map(({ seconds }) => seconds));
  const isDue = (player: Player): boolean => secondsOf(player) < player.seconds;
  for (let order = players; players.some(isDue); order = order.toReversed()) {
    for (const player of order.filter(isDue)) {
      const step = { ...phase, seconds: Math.min(TURN_SECONDS, player.seconds) };
      const progress = phase.name === undefined ? null : (secondsOf(player) + step.seconds) / player.seconds;
      turnsByName.get(player.name)!.push(await takeTurn(player.running, step, progress));
    }
  }
  return turnsByName;
}

async function takeTurn(running: RunningSide, step: Step, progress: number | null): Promise<Turn> {
  const meters = metersOf(running);
  const readCpu = (): number[] => meters.map((meter) => meter.cpuMicros());
  const before = readCpu();
  const { calls, seconds } = await running.takeTurn(step, progress);
  const atEnd = readCpu();
  await untilQuiet(meters);
  const after = readCpu();
  const cpuMicros = after.map((micros, index) => micros - before[index]!);
  return { calls, seconds, cpuMicros, lateCpuMicros: sum(after) - sum(atEnd) };
}

async function untilQuiet(meters: readonly Meter[]): Promise<void> {
  const readCpuMs = (): number => sum(meters.map(({ pid }) => threadsCpuMicros(pid))) / 1_000;
  for (let waitedMs = 0; waitedMs < QUIET_WAIT_MS_MAX; waitedMs += QUIET_MS) {
    const beforeMs = readCpuMs();
    await sleep(QUIET_MS);
    if (readCpuMs() - beforeMs < QUIET_CORES * QUIET_MS) return;
  }
}
