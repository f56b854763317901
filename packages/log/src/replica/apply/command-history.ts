/**
 * Remembers what became of the commands in the entries that this process has applied, for `quorate machine log`.
 *
 * An entry alone cannot say that: it has no revisions, its batch may be void, and a request may be in several entries.
 * So the history notes each command that a machine of the application has run. Consecutive commands with one outcome share a run.
 *
 * Invariants:
 * - Runs ascend by slot and by revision.
 * - Each such command above `beginsAfter` is in a run.
 * - No step reads the history, and it is not stored. A replay after a restart builds it again.
 */
import { type BatchCommand, type Composite, decodeBatch, type Settlement } from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import type { GroupLog } from "../../wal/group-log.ts";

const OUTCOMES = ["applied", "refused", "failed"] as const;
type Outcome = (typeof OUTCOMES)[number];

export interface PastCommand extends Pick<BatchCommand, "machine" | "command"> {
  readonly revision: number;
  readonly session: number;
  readonly logTimeMs: number;
  readonly outcome: Outcome;
}

export interface HistoryPage {
  /** The commands of all machines of the application, in order. Empty at the end. */
  readonly commands: readonly PastCommand[];
  /** Commands up to this revision are no longer known. */
  readonly beginsAfter: number;
}

/** The fields of a run. `INDEX` and `REVISION` are those of its first command. */
const [SLOT, INDEX, COUNT, REVISION, LOG_TIME, OUTCOME] = [0, 1, 2, 3, 4, 5];
const RUN_LENGTH = 6;
const RUNS_MIN = 64;
/** 12 MiB. That is enough for the entries between two checkpoints, unless their outcomes alternate. */
const RUNS_MAX = 1 << 18;
/** A page is decoded in one turn. */
const PAGE_BYTES = 256 << 10;

export class CommandHistory {
  readonly #log: Pick<GroupLog, "entries" | "slotFirst">;
  #runs = new Float64Array(0);
  /** The runs of whole entries. Those of the entry that is being applied follow, up to `#end`. */
  #count = 0;
  #end = 0;
  #beginsAfter = 0;
  #slot = 0;
  #index = 0;
  #revision = 0;

  constructor(log: Pick<GroupLog, "entries" | "slotFirst">) {
    this.#log = log;
  }

  /** Forgets everything, because a snapshot with this revision has replaced the state. */
  restart(revision: number): void {
    this.#count = this.#end = 0;
    this.#beginsAfter = revision;
  }

  /** Also drops what a failed attempt at the same entry has added. */
  beginEntry(slot: number, revision: number): void {
    this.#end = this.#count;
    this.#slot = slot;
    this.#index = 0;
    this.#revision = revision;
  }

  /** Must get the settlement of each command in order, with the state after it. */
  add(settlement: Settlement, { commandRevision: revision = 0, logTimeMs }: Composite): void {
    const index = this.#index++;
    if (revision <= this.#revision) return;
    this.#revision = revision;
    const outcome = OUTCOMES.indexOf(outcomeOf(settlement));
    if (this.#extendsLastRun(index, revision, outcome)) {
      this.#runs[(this.#end - 1) * RUN_LENGTH + COUNT]! += 1;
      return;
    }
    if (this.#end * RUN_LENGTH === this.#runs.length) this.#makeSpace();
    const at = this.#end++ * RUN_LENGTH;
    this.#runs[at + SLOT] = this.#slot;
    this.#runs[at + INDEX] = index;
    this.#runs[at + COUNT] = 1;
    this.#runs[at + REVISION] = revision;
    this.#runs[at + LOG_TIME] = logTimeMs;
    this.#runs[at + OUTCOME] = outcome;
  }

  endEntry(): void {
    this.#count = this.#end;
  }

  /** Reads the first commands above revision `after`. */
  read(after: number, done: Done<HistoryPage>): void {
    this.#drop(this.#countTrimmed());
    const first = this.#findRun((run) => this.#lastRevisionOf(run) > after);
    if (first === this.#count) return done(null, { commands: [], beginsAfter: this.#beginsAfter });
    const slotFrom = this.#field(first, SLOT);
    this.#log.entries(slotFrom, this.#field(this.#count - 1, SLOT), PAGE_BYTES, (error, entries) => {
      if (error !== null) return done(error, undefined as never);
      // Runs may have been dropped during the read.
      const commands: PastCommand[] = [];
      let batch = { slot: 0, commands: [] as readonly BatchCommand[] };
      for (let run = this.#findRun((each) => this.#lastRevisionOf(each) > after); run < this.#count; run++) {
        const slot = this.#field(run, SLOT);
        const entry = entries[slot - slotFrom];
        if (entry === undefined) break;
        if (batch.slot !== slot) batch = { slot, commands: decodeBatch(entry.bytes).commands };
        for (const command of this.#expand(run, batch.commands)) if (command.revision > after) commands.push(command);
      }
      if (commands.length > 0) return done(null, { commands, beginsAfter: this.#beginsAfter });
      // The log has lost this slot meanwhile.
      this.#drop(this.#findRun((run) => this.#field(run, SLOT) > slotFrom));
      this.read(after, done);
    });
  }

  #expand(run: number, batch: readonly BatchCommand[]): readonly PastCommand[] {
    const index = this.#field(run, INDEX);
    return batch.slice(index, index + this.#field(run, COUNT)).map(({ request, machine, command }, offset) => ({
      revision: this.#field(run, REVISION) + offset,
      session: request.session,
      logTimeMs: this.#field(run, LOG_TIME),
      outcome: OUTCOMES[this.#field(run, OUTCOME)]!,
      machine,
      command,
    }));
  }

  #extendsLastRun(index: number, revision: number, outcome: number): boolean {
    const last = this.#end - 1;
    return (
      last >= this.#count &&
      index === this.#field(last, INDEX) + this.#field(last, COUNT) &&
      revision === this.#lastRevisionOf(last) + 1 &&
      outcome === this.#field(last, OUTCOME)
    );
  }

  /** Frees at least a quarter of the runs, or doubles their number. So a run costs constant time on average. */
  #makeSpace(): void {
    const capacity = this.#end;
    this.#drop(Math.max(this.#countTrimmed(), capacity < RUNS_MAX ? 0 : Math.min(this.#count, capacity / 4)));
    if (this.#end <= 0.75 * capacity && capacity > 0) return;
    const runs = new Float64Array(Math.max(RUNS_MIN, 2 * capacity) * RUN_LENGTH);
    runs.set(this.#runs);
    this.#runs = runs;
  }

  #countTrimmed(): number {
    const { slotFirst } = this.#log;
    return this.#findRun((run) => this.#field(run, SLOT) >= slotFirst);
  }

  #drop(count: number): void {
    if (count === 0) return;
    must(count <= this.#count, "only the runs of whole entries are dropped");
    this.#beginsAfter = this.#lastRevisionOf(count - 1);
    this.#runs.copyWithin(0, count * RUN_LENGTH, this.#end * RUN_LENGTH);
    this.#count -= count;
    this.#end -= count;
  }

  /** Returns the first run that passes, or their number. All later runs must pass too. */
  #findRun(passes: (run: number) => boolean): number {
    let [low, high] = [0, this.#count];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (passes(middle)) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #lastRevisionOf(run: number): number {
    return this.#field(run, REVISION) + this.#field(run, COUNT) - 1;
  }

  #field(run: number, field: number): number {
    return this.#runs[run * RUN_LENGTH + field]!;
  }
}

function outcomeOf({ error, revision }: Settlement): Outcome {
  if (error === "MACHINE_FAULT") return "failed";
  // A command whose result was dropped has an error too.
  return revision > 0 ? "applied" : "refused";
}
