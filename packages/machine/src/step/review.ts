/**
 * Decides which commands of a batch are valid, before the leader proposes it (rule 76).
 *
 * 1. This release decodes each command for a machine of the application, which runs its schema, `checkCommand` or codec.
 * 2. During an upgrade, the leader adds the opinions of other releases.
 * 3. A command is valid if all of them accept it. The batch lists the others (`review-outcome.ts`).
 *
 * Invariants:
 * - A review changes no state. If a schema lacks stack or memory, the review accepts the command, and leaves it to rule 28.
 * - A step uses a kept command only if decoding it again would give the same value.
 */
import { type EntryTime, guards, plainBytes, reasonOf, shareReplacements } from "@quorate/base";
import { type Activation, type BatchCommand, reviewActivation } from "../contract/batch.ts";
import type { ExtendedDefinition } from "../contract/extensions.ts";
import { plainCommandOf } from "../contract/idempotent-call.ts";
import type { MachineCalls } from "../contract/machine-calls.ts";
import { isReplicaFailure } from "../contract/replica-failure.ts";
import type { Opinion, ReleaseVersion, Review, ReviewedCommand, Reviewer, ReviewTime } from "../contract/review.ts";
import { machineNameOf } from "../contract/versions.ts";
import { SESSION_MACHINE } from "../session/command.ts";
import type { ActiveMachines } from "./active-machines.ts";
import { runCodec } from "./command-decoding.ts";
import {
  type Acceptance,
  encodeOutcome,
  type Finding,
  type Rejection,
  ReviewOutcome,
  UNDECODED,
} from "./review-outcome.ts";
import { type InnerCommand, systemOf } from "./step.ts";

/** Decoded commands take many times the memory of their bytes. While this many bytes wait for their step, no more are kept. */
const KEPT_BYTES_MAX = 4 << 20;

const NONE: readonly never[] = [];

interface Subject extends Finding {
  isAcceptedByAll: boolean;
  isAcceptedByNewest: boolean;
}

/** The oldest and the newest release that have given an opinion on the commands of one machine. */
interface Panel {
  readonly versionInForce: number;
  oldest: number;
  newest: number;
}

interface KeptReview {
  readonly batch: Uint8Array;
  readonly logTimeMs: number;
  readonly findings: readonly Finding[];
}

export class BatchReviewer implements Reviewer {
  readonly #definitions: ReadonlyMap<string, ExtendedDefinition>;
  readonly #machines: ActiveMachines;
  readonly #calls: MachineCalls;
  /** In the order of their proposal. */
  readonly #kept: KeptReview[] = [];
  #keptBytes = 0;

  /** @param definitions - those of the application. */
  constructor(definitions: readonly ExtendedDefinition[], machines: ActiveMachines, calls: MachineCalls) {
    this.#definitions = new Map(definitions.map((definition) => [definition.name, definition]));
    this.#machines = machines;
    this.#calls = calls;
  }

  review(commands: readonly BatchCommand[], logTimeMs: number, dateMs: number | undefined): Review | null {
    const { versions, rules } = this.#machines;
    if (!versions.has(SESSION_MACHINE) || !rules.reviewsCommands) return null;
    const subjects = this.#listSubjects(commands);
    if (subjects.length === 0) return null;
    const { date, entryTime } = this.#machines;
    const time = { logTimeMs, dateMs: dateMs ?? date?.dateAt?.(logTimeMs) ?? entryTime.dateMs };
    const shown = this.#show(time);
    const panels = new Map<string, Panel>();
    this.#runSchemas(() => {
      for (const subject of subjects) {
        const definition = this.#definitions.get(subject.machine)!;
        const { name, version } = definition;
        const versionInForce = versions.get(name) ?? version;
        if (!panels.has(name)) panels.set(name, { versionInForce, oldest: version, newest: version });
        this.#check(subject, definition, versionInForce, shown);
      }
    });
    return new BatchReview(subjects, panels, time, this.#keep);
  }

  giveOpinion(commands: readonly ReviewedCommand[], time: ReviewTime): Opinion {
    const rejected: number[] = [];
    const shown = this.#show(time);
    this.#runSchemas(() => {
      for (const [index, { machine, command }] of commands.entries()) {
        const definition = this.#definitions.get(machine);
        if (definition === undefined) continue;
        const subject = createSubject(index, 0, machine, command);
        this.#check(subject, definition, definition.version, shown);
        if (!subject.isAcceptedByAll) rejected.push(index);
      }
    });
    const release = [...this.#definitions.values()].map(({ name, version }) => ({ name, versionMax: version }));
    return { release, rejected };
  }

  /** Returns what the step of a batch must know about its review; null if there is nothing. */
  findOutcome(
    batch: Uint8Array,
    logTimeMs: number,
    commands: readonly BatchCommand[],
    review: Uint8Array | undefined,
  ): ReviewOutcome | null {
    const kept = this.#kept;
    const ownAt = kept.findIndex((each) => each.batch === batch);
    const own = kept[ownAt];
    // Earlier batches that are still here were void, or have lost their slots to another leader.
    for (let at = 0; kept.length > 0 && (at <= ownAt || kept[0]!.logTimeMs < logTimeMs); at++)
      this.#keptBytes -= kept.shift()!.batch.length;
    if (own === undefined && review === undefined) return null;
    return new ReviewOutcome(commands, review, own?.findings ?? NONE);
  }

  readonly #keep = (kept: KeptReview): void => {
    if (this.#keptBytes >= KEPT_BYTES_MAX) for (const finding of kept.findings) finding.decoded = UNDECODED;
    this.#keptBytes += kept.batch.length;
    this.#kept.push(kept);
  };

  #listSubjects(commands: readonly BatchCommand[]): Subject[] {
    const subjects: Subject[] = [];
    for (let index = 0; index < commands.length; index++) {
      const { machine: address, command } = commands[index]!;
      const name = machineNameOf(address);
      if (this.#definitions.has(name)) {
        if (this.#isStopped(name)) continue;
        subjects.push(createSubject(index, 0, name, name === address ? command : plainCommandOf(address, command)));
        continue;
      }
      const carried = this.#listCarried(name, plainCommandOf(address, command));
      for (let part = 1; part <= carried.length; part++) {
        const inner = carried[part - 1]!;
        const target = machineNameOf(inner.address);
        if (this.#definitions.has(target) && !this.#isStopped(target))
          subjects.push(createSubject(index, part, target, inner.command));
      }
    }
    return subjects;
  }

  /** No code of a stopped machine runs, and the step refuses its commands before it decodes them. */
  #isStopped(machine: string): boolean {
    return this.#machines.stops.find(machine) !== null;
  }

  #listCarried(name: string, command: Uint8Array): readonly InnerCommand[] {
    const active = this.#machines.find(name);
    const system = active === undefined ? null : systemOf(active);
    try {
      return system?.inner?.(active!.definition.codecs.command.decode(command)) ?? NONE;
    } catch {
      // The step refuses a malformed command, and tells its caller why.
      return NONE;
    }
  }

  /** A schema must see all else as it does in a step. */
  #show({ logTimeMs, dateMs }: ReviewTime): EntryTime {
    return { logTimeMs, dateMs, isUniform: this.#machines.entryTime.isUniform };
  }

  #runSchemas(run: () => void): void {
    try {
      shareReplacements(run);
    } finally {
      this.#calls.end();
    }
  }

  #check(subject: Subject, definition: ExtendedDefinition, versionInForce: number, time: EntryTime): void {
    const { clockReads } = guards;
    this.#calls.beginReview(definition.name);
    try {
      const decoded = runCodec(definition, subject.command, true, time);
      // The clocks may show another time in the step. A hand-written codec may return the same object for the next command.
      if (guards.clockReads === clockReads && definition.reducer !== undefined) subject.decoded = decoded;
      if (versionInForce < definition.version && definition.versionFor!(decoded) > versionInForce)
        subject.isAcceptedByAll = false;
    } catch (error) {
      if (isReplicaFailure(error)) return;
      subject.reason = reasonOf(error);
      subject.isAcceptedByAll = false;
      subject.isAcceptedByNewest = false;
    }
  }
}

function createSubject(index: number, part: number, machine: string, command: Uint8Array): Subject {
  return {
    index,
    part,
    machine,
    // A step gives a codec no `Buffer`, whose methods differ.
    command: plainBytes(command),
    decoded: UNDECODED,
    reason: null,
    isAcceptedByAll: true,
    isAcceptedByNewest: true,
  };
}

class BatchReview implements Review {
  readonly commands: readonly Subject[];
  readonly time: ReviewTime;
  readonly #panels: ReadonlyMap<string, Panel>;
  readonly #keep: (kept: KeptReview) => void;

  constructor(
    subjects: readonly Subject[],
    panels: ReadonlyMap<string, Panel>,
    time: ReviewTime,
    keep: (kept: KeptReview) => void,
  ) {
    this.commands = subjects;
    this.time = time;
    this.#panels = panels;
    this.#keep = keep;
  }

  needsOlder(release: readonly ReleaseVersion[]): boolean {
    return release.some(({ name, versionMax }) => {
      const panel = this.#panels.get(name);
      // A release that lacks the version in force applies no entry anyway.
      return (
        panel !== undefined && panel.versionInForce <= versionMax && versionMax < panel.oldest && this.#hasValid(name)
      );
    });
  }

  needsNewer(release: readonly ReleaseVersion[]): boolean {
    return release.some(
      ({ name, versionMax }) =>
        versionMax > (this.#panels.get(name)?.newest ?? Infinity) &&
        this.commands.some(({ machine, isAcceptedByNewest }) => machine === name && !isAcceptedByNewest),
    );
  }

  add({ release, rejected }: Opinion): void {
    const rejectedIndexes = new Set(rejected);
    for (const { name, versionMax } of release) {
      const panel = this.#panels.get(name);
      if (panel === undefined || versionMax < panel.versionInForce) continue;
      for (const [index, subject] of this.commands.entries()) {
        if (subject.machine !== name) continue;
        const isAccepted = !rejectedIndexes.has(index);
        subject.isAcceptedByAll &&= isAccepted;
        if (versionMax > panel.newest) subject.isAcceptedByNewest = isAccepted;
      }
      panel.oldest = Math.min(panel.oldest, versionMax);
      panel.newest = Math.max(panel.newest, versionMax);
    }
  }

  conclude(): Activation | null {
    const rejections: Rejection[] = [];
    for (const { index, part, isAcceptedByAll, isAcceptedByNewest } of this.commands)
      if (!isAcceptedByAll && rejections.at(-1)?.[0] !== index) rejections.push([index, part, isAcceptedByNewest]);
    const acceptances: Acceptance[] = [];
    for (const [name, { versionInForce, oldest }] of this.#panels)
      if (oldest > versionInForce && this.#hasValid(name)) acceptances.push([name, oldest]);
    if (rejections.length === 0 && acceptances.length === 0) return null;
    return reviewActivation(encodeOutcome(rejections, acceptances));
  }

  keepFor(batch: Uint8Array, logTimeMs: number): void {
    this.#keep({ batch, logTimeMs, findings: this.commands });
  }

  #hasValid(name: string): boolean {
    return this.commands.some(({ machine, isAcceptedByAll }) => machine === name && isAcceptedByAll);
  }
}
