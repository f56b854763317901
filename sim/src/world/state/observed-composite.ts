import type { RequestId } from "@quorate/base";
import type { EffectsMachine, RangesState } from "@quorate/keyed";
import {
  type Activation,
  type ActiveMachines,
  type BatchPlace,
  CallFailure,
  type Composite,
  type FrozenMachine,
  type Image,
  type LogRows,
  type MachineHistory,
  machinesOf,
  type Restore,
  type Reviewer,
  type RowFiles,
  type Settlement,
  type SupportedMachine,
  type Watcher,
  type MachineStops,
} from "@quorate/machine";

/** Observes the steps of one replica. */
export interface StepObserver {
  /** Called before a batch is applied, and again before a failed step resumes. */
  began?(batch: Uint8Array, slot: number): void;
  /** Called with the outcome of each request of a step, before the client receives it. */
  settled?(request: RequestId, settlement: Settlement, revisionBefore: number): void;
  /** Called after a step that brought a new version of a machine into force. */
  upgraded?(): void;
  /** Called when a watch opens or closes. */
  watchChanged?(machine: string, watch: object, isOpen: boolean): void;
  /** Returns whether to leave out a prefetch, so that the step must read its rows itself. */
  readonly omitsPrefetch?: () => boolean;
}

/** The state machines of one replica, wrapped so that each step is reported. */
export class ObservedComposite implements Required<Composite> {
  readonly inner: Composite;
  readonly #observer: StepObserver;
  #versionsTotal: number;
  #rows: LogRows | null = null;

  constructor(inner: Composite, observer: StepObserver) {
    this.inner = inner;
    this.#observer = observer;
    this.#versionsTotal = sumOfVersions(inner);
  }

  /** See `machinesOf`. */
  get activeMachines(): ActiveMachines {
    return machinesOf(this.inner);
  }

  get machines(): readonly SupportedMachine[] {
    return this.inner.machines;
  }

  get onlyIfPresent(): readonly string[] {
    return this.inner.onlyIfPresent;
  }

  get revision(): number {
    return this.inner.revision;
  }

  get logTimeMs(): number {
    return this.inner.logTimeMs;
  }

  get digest(): number {
    return this.inner.digest;
  }

  get limits(): Readonly<Record<string, number>> {
    return this.inner.limits;
  }

  get versions(): ReadonlyMap<string, number> {
    return this.inner.versions;
  }

  activation(machine: string, version: number, logVersion?: number): Activation {
    return this.inner.activation(machine, version, logVersion);
  }

  tryUpgrade(activation: Activation): void {
    this.inner.tryUpgrade?.(activation);
  }

  step(batch: Uint8Array, reply: (request: RequestId, settlement: Settlement) => void, place?: BatchPlace): void {
    const began = (): void => this.#observer.began?.(batch, place?.slot ?? 0);
    began();
    const before = this.inner.revision;
    try {
      this.inner.step(
        batch,
        (request, settlement) => {
          this.#observer.settled?.(request, settlement, before);
          reply(request, settlement);
        },
        place,
      );
    } catch (thrown) {
      if (thrown instanceof CallFailure && thrown.resume !== null) {
        const { resume } = thrown;
        // Before the step resumes, the replica may replay earlier slots to rebuild its state.
        thrown.resume = (skipped) => {
          began();
          resume(skipped);
        };
      }
      throw thrown;
    }
    const totalBefore = this.#versionsTotal;
    this.#versionsTotal = sumOfVersions(this.inner);
    if (totalBefore > 0 && this.#versionsTotal > totalBefore) this.#observer.upgraded?.();
  }

  keepsNoViewOf(batch: Uint8Array): boolean {
    return this.inner.keepsNoViewOf?.(batch) ?? false;
  }

  query(machine: string, query: Uint8Array, waitsUpTo?: number): Uint8Array {
    return this.inner.query(machine, query, waitsUpTo);
  }

  watch(machine: string, request: Uint8Array, wake: () => void, waitsUpTo?: number): Watcher<Uint8Array> {
    const watcher = this.inner.watch(machine, request, wake, waitsUpTo);
    this.#observer.watchChanged?.(machine, watcher, true);
    return {
      pull: (bytesMax) => watcher.pull(bytesMax),
      close: () => {
        this.#observer.watchChanged?.(machine, watcher, false);
        watcher.close();
      },
    };
  }

  describeFormats(): string {
    return this.inner.describeFormats();
  }

  needsMemory(request: RequestId, machine: string, command: Uint8Array): boolean {
    return this.inner.needsMemory(request, machine, command);
  }

  freesSpace(request: RequestId, machine: string, command: Uint8Array): boolean {
    return this.inner.freesSpace?.(request, machine, command) ?? false;
  }

  countImportedValues(request: RequestId, machine: string, command: Uint8Array): number {
    return this.inner.countImportedValues?.(request, machine, command) ?? 0;
  }

  coordinates(request: RequestId, machine: string, command: Uint8Array): boolean {
    return this.inner.coordinates?.(request, machine, command) ?? false;
  }

  weighReducers(): number {
    return this.inner.weighReducers?.() ?? 0;
  }

  weighKeyPages(): number {
    return this.inner.weighKeyPages?.() ?? 0;
  }

  listHistories(): readonly MachineHistory[] {
    return this.inner.listHistories?.() ?? [];
  }

  findTargets(batch: Uint8Array): readonly { readonly machine: string; readonly key: string }[] {
    return this.inner.findTargets?.(batch) ?? [];
  }

  get stops(): MachineStops {
    return this.inner.stops!;
  }

  get reviewer(): Reviewer | null {
    return this.inner.reviewer ?? null;
  }

  get needsDates(): boolean {
    return this.inner.needsDates === true;
  }

  get timeline(): number {
    return this.inner.timeline ?? 0;
  }

  dueMs(): number {
    return this.inner.dueMs();
  }

  get commandRevision(): number {
    return this.inner.commandRevision ?? 0;
  }

  get auditedChanges(): number {
    return this.inner.auditedChanges ?? 0;
  }

  freezeMachines(all: boolean, only?: string): readonly FrozenMachine[] {
    return this.inner.freezeMachines?.(all, only) ?? [];
  }

  image(): Image {
    return this.inner.image();
  }

  get rows(): LogRows | null {
    const { rows = null } = this.inner;
    const { omitsPrefetch } = this.#observer;
    return rows === null || omitsPrefetch === undefined ? rows : (this.#rows ??= omitting(rows, omitsPrefetch));
  }

  restore(): Restore<Composite> {
    return this.#observe(this.inner.restore());
  }

  restoreOver(files: RowFiles): Restore<Composite> {
    return this.#observe(this.inner.restoreOver!(files));
  }

  #observe(inner: Restore<Composite>): Restore<Composite> {
    return {
      push: (chunk) => inner.push(chunk),
      end: () => new ObservedComposite(inner.end(), this.#observer),
    };
  }
}

/** The checks see the whole state of the system machines, which the log knows only by their interfaces. */
export interface LogInside extends ActiveMachines {
  ranges: RangesState | null;
  outbox: EffectsMachine | null;
}

export function insideOf(composite: Composite): LogInside {
  return machinesOf(composite) as LogInside;
}

function omitting(rows: LogRows, omitsPrefetch: () => boolean): LogRows {
  return {
    get tables() {
      return rows.tables;
    },
    get isWhole() {
      return rows.isWhole;
    },
    prefetch: (batch) => (omitsPrefetch() ? undefined : rows.prefetch(batch)),
    weigh: (machine, command) => rows.weigh(machine, command),
    capture: (mayDetach) => rows.capture(mayDetach),
    detach: () => rows.detach(),
    sweep: () => rows.sweep(),
  };
}

function sumOfVersions({ versions }: Composite): number {
  let sum = 0;
  for (const version of versions.values()) sum += version;
  return sum;
}
