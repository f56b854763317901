import { createHash } from "node:crypto";
import type { Figures, Sighting } from "@quorate/sim/job-protocol";

/** A check that words its values as names would give a new failure in each run. */
const KINDS_PER_CHECK_MAX = 10;
/** So many seeds show whether a simulation tests anything. */
const SEEDS_FOR_VERDICT = 20;
/** A simulation has tested nothing if its turns that have tested nothing had this share of its seeds. */
const MISSED_SHARE = 0.9;

/** One distinct failure. */
export interface Failure {
  readonly check: string;
  /** The report. Until the failure is saved, only its first line. */
  text: string;
  /** The saved run. */
  file: string | null;
  runs: number;
}

/** The time that one job spends in one call of `simulate`. */
export interface Turn {
  figures: Figures;
  seeds: number;
  /** Set at its end. `miss` is the report of a U13. */
  verdict: { readonly miss: string | null } | null;
}

/** What all jobs have done with one call of `simulate` in the file. */
export class Simulation {
  readonly name: string;
  readonly firstSeed: number;
  /** By kind, in the order of their discovery. */
  readonly failures: Map<string, Failure> = new Map();
  /** The failed runs that `KINDS_PER_CHECK_MAX` keeps out of `failures`. */
  unlistedRuns = 0;
  seeds = 0;
  /** What a job has made of the latest totals. */
  summary = { text: "", runs: 0 };
  readonly #turns: Turn[] = [];

  constructor(name: string, firstSeed: number) {
    this.name = name;
    this.firstSeed = firstSeed;
  }

  get totals(): Figures {
    const totals = { runs: 0, simulatedSeconds: 0, counts: {} as Record<string, number> };
    for (const { figures } of this.#turns) {
      totals.runs += figures.runs;
      totals.simulatedSeconds += figures.simulatedSeconds;
      for (const [name, count] of Object.entries(figures.counts))
        totals.counts[name] = (totals.counts[name] ?? 0) + count;
    }
    return totals;
  }

  /** The report of a U13, if the finished turns have tested nothing, and have found nothing either. */
  get miss(): string | null {
    const ended = this.#turns.filter(({ verdict }) => verdict !== null);
    const missed = ended.filter(({ verdict }) => verdict!.miss !== null).sort((one, other) => other.seeds - one.seeds);
    const isMiss = this.failures.size === 0 && missed.length > 0 && sumSeeds(missed) >= MISSED_SHARE * sumSeeds(ended);
    return isMiss ? missed[0]!.verdict!.miss : null;
  }

  /** Whether further seeds would test nothing either. */
  get isFutile(): boolean {
    return sumSeeds(this.#turns.filter(({ verdict }) => verdict !== null)) >= SEEDS_FOR_VERDICT && this.miss !== null;
  }

  beginTurn(): Turn {
    const turn = { figures: { runs: 0, simulatedSeconds: 0, counts: {} }, seeds: 0, verdict: null };
    this.#turns.push(turn);
    return turn;
  }

  takeSeed(turn: Turn): number {
    turn.seeds += 1;
    return this.firstSeed + this.seeds++;
  }

  /** Counts a failed run. Returns its failure if that is new, with the name of its folder. */
  note({ check, kind, title }: Sighting): { readonly failure: Failure; readonly folderName: string } | null {
    const known = this.failures.get(kind);
    if (known !== undefined) {
      known.runs += 1;
      return null;
    }
    if ([...this.failures.values()].filter((other) => other.check === check).length >= KINDS_PER_CHECK_MAX) {
      this.unlistedRuns += 1;
      return null;
    }
    const failure = { check, text: title, file: null, runs: 1 };
    this.failures.set(kind, failure);
    return { failure, folderName: createHash("sha256").update(`${this.name}\n${kind}`).digest("hex").slice(0, 8) };
  }
}

function sumSeeds(turns: readonly Turn[]): number {
  return turns.reduce((sum, { seeds }) => sum + seeds, 0);
}
