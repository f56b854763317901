import { GroupMachines } from "@quorate/cluster";
import { type Delivery, effectsCommands, rangesCommands } from "@quorate/keyed";
import { type BatchCommand, type Composite, type Image, readWholeImage } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { combineObservers, IgnoringObserver, type Observer } from "../../../world/facts/observer.ts";
import { nameCommand } from "../../../world/facts/steps.ts";
import { isCold, readLiveImage } from "../../../world/state/live-image.ts";
import { insideOf } from "../../../world/state/observed-composite.ts";
import { commandsOf, timelineOf } from "../../../world/state/value.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { StateChecks } from "../../invariants/state-checks.ts";
import { findSliceLoss, type MovedSlice } from "./moved-slice.ts";
import { findLoss, judge, viewOf } from "./state-view.ts";

/** Standby rule 10. */
const CHANGED_BY_TAKEOVER = /^\.(?:revision|digest|timeline)$/u;
/** Rules 37 and 43, and lock rule 11. */
const CHANGED_BY_RESTORE =
  /^\.(?:revision$|ranges\.(?:readsFrom$|pauses\.)|(?:quorate\.ranges|lock)\.dueMs$|effects\.verdicts)/u;
const DELIVERIES_VIEWED = 30;

type Run = Pick<ScenarioRun, "random" | "fail" | "hit">;

interface Group {
  readonly createEmpty: () => Composite;
  /** The batches that have taken effect, each with the digest after it. */
  readonly log: (Pick<Entry, "slot" | "bytes"> & { readonly digest: number })[];
  /** Has applied all of them. It belongs to no node, so it wakes no background work. */
  twin: Composite;
  /** An image of the twin from its restore, which is read only at the next one, as a slow checkpoint would do. */
  frozen?: { readonly image: Image; readonly bytes: Uint8Array };
}

/**
 * Checks state that changes hands. Each group has a twin, which is restored from the image of a replica again and
 * again, and must have the same state as that replica, then and after the next batches (E6). The twins of a source and
 * a target show what a move has lost (E7). A takeover and a restore change only what is documented (E8).
 */
export class Handovers extends IgnoringObserver {
  readonly #run: Run;
  readonly #restoreEvery: number;
  readonly #cluster: VirtualCluster;
  readonly #random: Random;
  readonly #groups = new Map<number, Group>();
  /** By the name of a step: how often a twin was restored right after it. */
  readonly #restoreCounts = new Map<string, number>();
  /** By attempt. Null after the import, of which copies may follow. */
  readonly #reservations = new Map<string, MovedSlice["reserved"] | null>();
  /** The effects that have been applied. */
  readonly #deliveries: Delivery[] = [];
  #isStopped = false;

  /**
   * Must be called before the cluster starts.
   *
   * @param restoreEvery - even frequent steps are followed by a restore once in about so many batches.
   */
  constructor(run: Run, cluster: VirtualCluster, restoreEvery: number = Infinity) {
    super();
    this.#restoreEvery = restoreEvery;
    this.#run = run;
    this.#cluster = cluster;
    this.#random = run.random("twins");
    cluster.observe(this);
    cluster.observe(new StateChecks((invariant, witness) => run.fail(invariant, witness)));
  }

  /** Must be called before logs may go back. */
  stop(): void {
    this.#isStopped = true;
  }

  override applied(node: number, entry: Entry, tookEffect: boolean, live: Composite, id: number): void {
    if (!tookEffect || entry.kind !== "batch" || this.#isStopped) return;
    const { slot, bytes } = entry;
    const group = this.#groups.get(id) ?? this.#addGroup(node, id);
    if (slot <= (group.log.at(-1)?.slot ?? 0)) return;
    group.log.push({ slot, bytes, digest: live.digest });
    const { twin } = group;
    const place = `slot ${slot} of group ${id}`;
    if (timelineOf(bytes) > 0 && twin.dueMs() > twin.logTimeMs)
      this.#compare("E8", `the takeover in ${place}`, twin, live, CHANGED_BY_TAKEOVER);
    const commands = commandsOf(bytes);
    const steps = commands.map(({ machine, command }) => nameCommand(machine, command));
    let index = 0;
    twin.step(bytes, () => this.#followCommand(twin, steps[index]!, commands[index++]!), { slot, skipped: [] });
    const hasDiverged = twin.digest !== live.digest || (!isCold(live) && twin.dueMs() !== live.dueMs());
    const step = hasDiverged ? "" : this.#pickStep(timelineOf(bytes) > 0 ? ["takeover"] : steps);
    if (step === null) return;
    const image = readLiveImage(live);
    if (!(image instanceof Uint8Array)) return;
    const earlier = `a snapshot that has applied the batches up to ${place}`;
    if (hasDiverged) this.#compare("E6", earlier, live, twin);
    this.#report("E6", earlier, findLoss({ image }, { image: readWholeImage(twin.image()) }, null));
    if (group.frozen !== undefined) {
      const loss = findLoss({ image: group.frozen.bytes }, { image: readWholeImage(group.frozen.image) }, null);
      this.#report("E6", `reading an image only after ${place}`, loss);
    }
    const restore = twin.restore();
    restore.push(image);
    group.twin = restore.end();
    group.frozen = { image: group.twin.image(), bytes: image };
    this.#compare("E6", `a snapshot after "${step}" in ${place}`, live, group.twin);
  }

  /** Returns an observer for a cluster that is restored from a copy of this one. */
  observeCopy(): Observer {
    const seen = new Set<number>();
    const observer = combineObservers([]);
    observer.replicaBegan = (_node, _self, _life, { base }, restored, id) => {
      const group = seen.has(id) ? undefined : this.#groups.get(id);
      seen.add(id);
      const log = group?.log.filter(({ slot }) => slot <= base) ?? [];
      // A copy of disks may have entries that were never chosen, or have been closed for a repair.
      if (log.at(-1)?.digest !== restored.digest) return;
      const saved = group!.createEmpty();
      for (const { slot, bytes } of log) saved.step(bytes, () => undefined, { slot, skipped: [] });
      this.#compare("E8", `the restore of slot ${base} of group ${id}`, saved, restored, CHANGED_BY_RESTORE);
    };
    return observer;
  }

  #addGroup(nodeId: number, id: number): Group {
    const { options, node } = this.#cluster.node(nodeId).running!;
    const machines = new GroupMachines({ machines: [], skippedRequests: [], ...options, onFault: () => undefined });
    const { known } = node.keyedGroups;
    const createEmpty = (): Composite =>
      id === MAIN_GROUP ? machines.composeMainGroup() : machines.composeKeyedGroup(id, known!);
    return this.#groups.set(id, { createEmpty, log: [], twin: createEmpty() }).get(id)!;
  }

  /** Returns the step after which to restore the twin, if any. Rare steps get their turn, and frequent ones cost little. */
  #pickStep(steps: readonly string[]): string | null {
    for (const step of steps.length === 0 ? ["clock"] : new Set(steps)) {
      const count = this.#restoreCounts.get(step) ?? 0;
      if (this.#random.below(Math.min(2 ** count, this.#restoreEvery)) > 0) continue;
      this.#restoreCounts.set(step, count + 1);
      return step;
    }
    return null;
  }

  /** Called within a step of the twin, right after each command. */
  #followCommand(twin: Composite, step: string, { command: bytes }: BatchCommand): void {
    const log = insideOf(twin);
    if (step === "effects deliver" && log.outbox !== null) {
      const delivery = effectsCommands.decode(bytes) as Delivery;
      if (judge(log, delivery) === "done") this.#deliveries.push(delivery);
    }
    const command = step === "reserve-slice" || step === "import" ? rangesCommands.decode(bytes) : null;
    if (command?.kind !== "reserve-slice" && command?.kind !== "import") return;
    const { attempt, slice } = command;
    const reserved = this.#reservations.get(attempt.id);
    if (command.kind === "reserve-slice") {
      if (log.ranges?.intents.get(attempt.id)?.revision !== twin.revision || reserved !== undefined) return;
      const { revision, logTimeMs } = twin;
      this.#reservations.set(attempt.id, { revision, logTimeMs, dateMs: log.date?.nowMs ?? 0 });
    } else if (reserved && log.ranges?.outcomes.has(attempt.id) === true) {
      this.#reservations.set(attempt.id, null);
      const source = insideOf(this.#groups.get(command.source.group)!.twin);
      const loss = findSliceLoss({ ...slice, source, target: log, reserved }, this.#deliveries);
      this.#report("E7", `the move of ${JSON.stringify(slice)} from group ${source.group} to ${log.group}`, loss);
      this.#run.hit("moved slice compared");
    }
  }

  #compare(invariant: "E6" | "E8", what: string, giver: Composite, receiver: Composite, excused?: RegExp): void {
    const [from, to] = [giver, receiver].map(toWhole);
    if (!from || !to) return;
    const deliveries = this.#deliveries.slice(-DELIVERIES_VIEWED);
    this.#report(invariant, what, findLoss(viewOf(from, deliveries), viewOf(to, deliveries), excused ?? null));
    if (invariant === "E8") this.#run.hit(excused === CHANGED_BY_RESTORE ? "restore compared" : "takeover compared");
  }

  #report(invariant: "E6" | "E7" | "E8", what: string, loss: string | null): void {
    if (loss !== null) this.#run.fail(invariant, `${what} has changed the state: ${loss}`);
  }
}

/** A view of a cold state would change its cache, so this returns a copy of it; null if its rows are damaged. */
function toWhole(state: Composite): Composite | null {
  if (!isCold(state)) return state;
  const image = readLiveImage(state);
  if (!(image instanceof Uint8Array)) return null;
  const restore = state.restore();
  restore.push(image);
  return restore.end();
}
