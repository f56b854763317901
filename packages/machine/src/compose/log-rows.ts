import { encodeTuple } from "@quorate/base";
import { decodeBatch } from "../contract/batch.ts";
import { nextLogTimeMs } from "../contract/log-time.ts";
import type { CallTracer, MachineCalls } from "../contract/machine-calls.ts";
import { corruptImage } from "../contract/record-image.ts";
import { unencodableState } from "../contract/refusals.ts";
import { traceItems } from "../contract/traced-work.ts";
import { countRow, encodeRowKey } from "../rows/row-bytes.ts";
import type { LogRows, RowCapture, RowSums } from "../rows/row-machine.ts";
import type { RowTable } from "../rows/row-table.ts";
import type { FrozenTable, RowFiles } from "../rows/stored-rows.ts";
import type { Image } from "../contract/state-machine.ts";
import type { ActiveMachine, ActiveMachines } from "../step/active-machines.ts";
import { prefetchBatch, weighCommand } from "../step/prefetch.ts";

/** An audit counts each row as this many bytes more, because a small row takes time too. */
const AUDITED_ROW_BYTES = 256;

/** With so many changes for each row, the next checkpoint would be full anyway. */
const REWRITTEN_SHARE = 1 / 3;

/** Reports that a machine cannot encode its state. */
type OnFault = (machine: string, error: unknown) => void;

/** The rows of the machines of one log. */
export class ComposedRows implements LogRows {
  readonly #machines: ActiveMachines;
  readonly #calls: MachineCalls;
  readonly #imageWithoutRows: () => Image;
  readonly #onFault: OnFault;
  #files: RowFiles | null = null;
  #detachments = 0;
  /** `#changeCount` at the last capture. */
  #capturedChanges = 0;

  constructor(machines: ActiveMachines, calls: MachineCalls, imageWithoutRows: () => Image, onFault: OnFault) {
    this.#machines = machines;
    this.#calls = calls;
    this.#imageWithoutRows = imageWithoutRows;
    this.#onFault = onFault;
  }

  get tables(): readonly RowTable[] {
    return this.#machines.rowTables;
  }

  get isWhole(): boolean {
    if (this.#files === null) return true;
    for (const table of this.tables) if (!table.isWhole) return false;
    return true;
  }

  /** Completes a restore. Without `files`, the image must have had all rows. */
  endRestore(files: RowFiles | null, tablesInImage: number): void {
    if (tablesInImage !== (files === null ? this.tables.length : 0)) throw corruptImage("its rows are incomplete");
    if (files !== null) for (const table of this.tables) table.attach(files);
    this.#useFiles(files);
    for (const { shardable } of this.#machines.all) shardable?.rows?.onRestored?.();
  }

  prefetch(batch: Uint8Array | null): void {
    const { logTimeMs } = this.#machines.position;
    if (batch === null) return prefetchBatch(this.#machines, -Infinity, []);
    const { logTimeMs: stampMs, commands } = decodeBatch(batch);
    prefetchBatch(this.#machines, nextLogTimeMs(logTimeMs, stampMs), commands);
  }

  weigh(machine: string, command: Uint8Array): number {
    try {
      return weighCommand(this.#machines, machine, command);
    } catch {
      // The step refuses a malformed command, and tells its caller why.
      return 0;
    }
  }

  capture(mayDetach: boolean): RowCapture {
    const changeCount = this.#changeCount;
    const rowCount = this.tables.reduce((sum, { memory }) => sum + memory.keys().size, 0);
    const hasManyChanges = changeCount - this.#capturedChanges >= REWRITTEN_SHARE * rowCount;
    // Imported rows replace none, so the files stay useful.
    const hasImported = this.tables.some((table) => table.hasImported);
    const isDetached = mayDetach && this.isWhole && hasManyChanges && !hasImported;
    this.#capturedChanges = changeCount;
    if (isDetached) this.detach();
    const image = this.#imageWithoutRows();
    const captured = this.tables.map((table) =>
      isDetached ? { ...table.freeze(), onSaved: (files: RowFiles) => table.attach(files, true) } : table.capture(),
    );
    const detachments = this.#detachments;
    return {
      image: {
        next: (bytesMax) => image.next(bytesMax),
        release() {
          image.release();
          for (const table of captured) table.release();
        },
      },
      tables: captured.map((table) => reportingFaults(table, this.#onFault, this.#machines.tracer)),
      isComplete: this.#files === null,
      isCurrent: () => detachments === this.#detachments,
      onSaved: (files) => {
        // Nobody knows which rows have changed since the capture.
        if (isDetached && this.#changeCount > changeCount) return false;
        for (const table of captured) table.onSaved(files);
        this.#useFiles(files);
        return true;
      },
    };
  }

  detach(): void {
    for (const table of this.tables) table.detach();
    this.#detachments++;
    this.#useFiles(null);
  }

  sweep(): void {
    for (const { shardable } of this.#machines.all) shardable?.rows?.sweep?.();
  }

  /** Freezes the rows of a machine for an audit; undefined if its image has them. */
  freezeSums({ shardable }: ActiveMachine): RowSums | undefined {
    const tables = Object.values(shardable?.rows?.tables ?? {}).filter(({ isApart }) => isApart);
    if (tables.length === 0) return undefined;
    return new FrozenSums(tables.map((table) => reportingFaults(table.freeze(), this.#onFault, this.#machines.tracer)));
  }

  get #changeCount(): number {
    return this.tables.reduce((sum, { changeCount }) => sum + changeCount, 0);
  }

  #useFiles(files: RowFiles | null): void {
    this.#files = files;
    this.#calls.rowFiles = files;
  }
}

/** Rule 56. */
class FrozenSums implements RowSums {
  totals: Uint8Array | null = null;
  readonly #tables: readonly FrozenTable[];
  readonly #steps: Iterator<number, Uint8Array>;

  constructor(tables: readonly FrozenTable[]) {
    this.#tables = tables;
    this.#steps = sumUp(tables);
  }

  read(bytesMax: number): number {
    let bytes = 0;
    while (this.totals === null && bytes < bytesMax) {
      const step = this.#steps.next();
      if (step.done === true) this.totals = step.value;
      else bytes += step.value;
    }
    return bytes;
  }

  release(): void {
    for (const table of this.#tables) table.release();
  }
}

/** Yields the work for each row, and returns the encoded totals. */
function* sumUp(tables: readonly FrozenTable[]): Generator<number, Uint8Array> {
  const all: number[] = [];
  for (const table of tables) {
    const totals = { ...table.unchanged };
    for (const [key, value] of table.changes()) {
      if (value !== null) countRow(totals, encodeRowKey(key), value);
      yield AUDITED_ROW_BYTES + (value?.length ?? 0);
    }
    all.push(totals.count, totals.bytes, totals.sum);
  }
  return encodeTuple(all);
}

function reportingFaults(table: FrozenTable, onFault: OnFault, tracer: CallTracer | null): FrozenTable {
  const machine = table.name.slice(0, table.name.indexOf("@"));
  return {
    ...table,
    *changes() {
      try {
        yield* traceItems(tracer, machine, table.changes());
      } catch (error) {
        onFault(machine, error);
        throw unencodableState(machine, error);
      }
    },
  };
}
