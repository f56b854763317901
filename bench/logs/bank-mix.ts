/** A mix like pgbench's through each ORM: twelve callers in three processes, on three nodes. Two checkouts take turns. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type * as quorate from "quorate";
import { roundToHundredths } from "../idle-cost.ts";
import { median } from "../median.ts";

export interface MixPlan {
  readonly folder: string;
  readonly rounds: number;
  readonly seconds: number;
  /** Another built checkout. */
  readonly against: string | undefined;
}

interface Counts {
  readonly calls: number;
  readonly failed: number;
  readonly commits: number;
  readonly runs: number;
}

interface Figures extends Counts {
  readonly perSecond: number;
}

const ORMS = ["kysely", "drizzle"];

export async function measureBankMix({ folder, rounds, seconds, against }: MixPlan): Promise<object> {
  const own: Figures[][] = [];
  const other: Figures[][] = [];
  for (let round = 0; round < rounds; round++) {
    own.push(await measureRound(fileURLToPath(new URL("../..", import.meta.url)), folder, seconds));
    if (against !== undefined) other.push(await measureRound(resolve(against), folder, seconds));
  }
  return ORMS.map((orm, index) => {
    const ours = summarize(own.map((round) => round[index]!));
    if (against === undefined) return { orm, ...ours };
    const theirs = summarize(other.map((round) => round[index]!));
    return { orm, ...ours, other: theirs, ratio: roundToHundredths(median(ours.perSecond) / median(theirs.perSecond)) };
  });
}

async function measureRound(checkout: string, folder: string, seconds: number): Promise<Figures[]> {
  const { startTestCluster } = createRequire(join(checkout, "package.json"))("quorate") as typeof quorate;
  await using cluster = await startTestCluster({ folder, groups: 1 });
  const tellers = [1, 2, 3].map((number) => {
    const setup = { checkout, endpoints: cluster.endpoints, file: join(cluster.folder, `bank-${number}.db`) };
    return fork(new URL("bank-teller.mjs", import.meta.url), [JSON.stringify(setup)], { execArgv: [] });
  });
  const exits = tellers.map((teller) => once(teller, "exit"));
  const askAll = <Answer>(order: object): Promise<Answer[]> =>
    Promise.all(tellers.map((teller) => ask<Answer>(teller, order)));
  try {
    const warmUps: Counts[] = [];
    for (const orm of ORMS) warmUps.push(...(await askAll<Counts>({ task: "work", orm, seconds: seconds / 2 })));
    const figures: Figures[] = [];
    for (const orm of ORMS) {
      const beganMs = performance.now();
      const counts = add(await askAll<Counts>({ task: "work", orm, seconds }));
      figures.push({ ...counts, perSecond: Math.round((1000 * counts.calls) / (performance.now() - beganMs)) });
    }
    const { commits } = add([...warmUps, ...figures]);
    const sums = (await askAll<number[]>({ task: "audit" })).flat();
    if (sums.some((sum) => sum !== commits)) throw new Error(`${commits} commits have left the sums ${sums.join()}`);
    return figures;
  } finally {
    for (const teller of tellers) teller.kill("SIGKILL");
    await Promise.all(exits);
  }
}

function ask<Answer>(teller: ChildProcess, order: object): Promise<Answer> {
  return new Promise((answer, reject) => {
    teller.once("message", (message) => answer(message as Answer));
    teller.once("exit", () => reject(new Error("a process of the mix has ended")));
    teller.send(order);
  });
}

function summarize(rounds: readonly Figures[]): Counts & { perSecond: number[] } {
  return { perSecond: rounds.map(({ perSecond }) => perSecond), ...add(rounds) };
}

function add(parts: readonly Counts[]): Counts {
  const sum = (name: keyof Counts): number => parts.reduce((total, part) => total + part[name], 0);
  return { calls: sum("calls"), failed: sum("failed"), commits: sum("commits"), runs: sum("runs") };
}
