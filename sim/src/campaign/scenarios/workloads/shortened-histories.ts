import { keyspaceCodecs } from "@quorate/kv";
import { type Composite, machineNameOf } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { KEYSPACE_MACHINE, MAIN_GROUP } from "@quorate/ranges";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { commandsOf } from "../../../world/state/value.ts";
import type { ScenarioRun } from "../scenario.ts";

/** The history of a keyspace keeps a change for ten minutes of log time, which a fast clock may halve. */
const RETAINED_MS = 300_000;

/** Knows from the logs how far the keyspace history of each group was shortened, and so which watch may end (R4). */
export class ShortenedHistories extends IgnoringObserver {
  readonly #run: ScenarioRun;
  /** By group. */
  readonly #compactedTo = new Map<number, number>();

  constructor(run: ScenarioRun) {
    super();
    this.#run = run;
  }

  override applied(_node: number, entry: Entry, tookEffect: boolean, _state: Composite, group: number): void {
    if (group === MAIN_GROUP || !tookEffect || entry.kind !== "batch") return;
    for (const { machine, command } of commandsOf(entry.bytes)) {
      if (machineNameOf(machine) !== KEYSPACE_MACHINE) continue;
      const decoded = keyspaceCodecs.command.decode(command);
      if (decoded.kind === "compact")
        this.#compactedTo.set(group, Math.max(decoded.revision, this.#compactedTo.get(group) ?? 0));
    }
  }

  /** Whether a watch at `cursor` may need a revision that is gone. */
  mayHavePassed(cursor: string): boolean {
    const run = this.#run;
    // Age and low limits shorten every history, without a command.
    if (run.world.time.trueMs >= RETAINED_MS || run.hasLow("keyspace.history", "keyspace.retention", "keyspace.heavy"))
      return true;
    const marks = [...cursor.matchAll(/:(\d+):(\d+),/gu)];
    return marks.some(([, group, revision]) => Number(revision) < (this.#compactedTo.get(Number(group)) ?? 0));
  }
}
