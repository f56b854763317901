/**
 * Gets as much of each group as the folders of stopped nodes still have. Each step runs only if the one before has left
 * something out, and counts only if it gets further:
 *
 * 1. Use the intact data, mending each snapshot with the other folders.
 * 2. Do the same with flipped bits corrected.
 * 3. Take the readable rows of the newest snapshot, and apply the later entries to them.
 *
 * Only the losses of the chosen state are reported: damage that another copy makes up for is not a loss.
 */
import { promiseOf } from "@quorate/cluster";
import {
  type CorrectedFolder,
  correctFolder,
  findLastSlot,
  type PartialFolder,
  readPartialFolder,
  type Salvaged,
  type SalvagedFolder,
} from "@quorate/log";
import type { Composite } from "@quorate/machine";

type Salvage = (folders: readonly SalvagedFolder[]) => Promise<Salvaged | null>;

export interface Rescued extends Salvaged {
  /** Whether the group no longer knows which spans it owns. */
  readonly hasLostImage?: boolean;
}

export interface RescueReports {
  readonly onDamage?: (what: string) => void;
  readonly onCorrection?: (where: string) => void;
}

export class Rescue {
  readonly #folders: readonly SalvagedFolder[];
  readonly #reports: RescueReports;
  #corrected: readonly CorrectedFolder[] | null = null;
  #hasReportedCorrections = false;

  constructor(folders: readonly SalvagedFolder[], reports: RescueReports) {
    this.#folders = folders;
    this.#reports = reports;
  }

  /** @param blank - the machines of the group before its first batch. They are not changed. */
  async readGroup(group: number, blank: Composite, salvage: Salvage): Promise<Rescued | null> {
    const intact = await salvage(this.#folders);
    if (intact?.isComplete === true) return intact;
    const corrected = await this.#correctFolders();
    const folders = corrected.map(({ folder }) => folder);
    let best: Rescued | null = intact;
    if (corrected.some(({ places }) => places.length > 0)) {
      const attempt = await salvage(folders);
      if (isFurther(attempt, best)) best = attempt;
    }
    const aboveSlot = best?.head.slot ?? 0;
    const partial = await promiseOf<PartialFolder | null>((done) =>
      readPartialFolder(folders, group, blank, aboveSlot, done),
    );
    if (partial !== null) best = await this.#salvagePartial(partial, salvage);
    if (best !== intact) this.#reportCorrections(corrected);
    const slotLast = Math.max(...folders.map((folder) => findLastSlot(folder.find(group))));
    if (best !== null && !best.isComplete && best.head.slot < slotLast)
      this.#reports.onDamage?.(`group ${group} lacks the entries of slots ${best.head.slot + 1} to ${slotLast}`);
    return best;
  }

  async #salvagePartial({ folders, slot, losses, hasLostImage }: PartialFolder, salvage: Salvage): Promise<Rescued> {
    const salvaged = (await salvage(folders))!;
    const { group } = salvaged.head;
    const replayedCount = salvaged.head.slot - slot;
    for (const loss of losses) this.#reports.onDamage?.(loss);
    // Even a lost history or index entry can change which steps run, and so the revisions that later commands name.
    if (replayedCount > 0)
      this.#reports.onDamage?.(
        `the last ${replayedCount} entries of group ${group} were applied to a damaged snapshot, so their results may differ`,
      );
    const isComplete = salvaged.isComplete && losses.length === 0 && replayedCount === 0;
    return { ...salvaged, isComplete, hasLostImage };
  }

  async #correctFolders(): Promise<readonly CorrectedFolder[]> {
    if (this.#corrected !== null) return this.#corrected;
    const corrected: CorrectedFolder[] = [];
    for (const folder of this.#folders) corrected.push(await promiseOf((done) => correctFolder(folder, done)));
    this.#corrected = corrected;
    return corrected;
  }

  #reportCorrections(corrected: readonly CorrectedFolder[]): void {
    if (this.#hasReportedCorrections) return;
    this.#hasReportedCorrections = true;
    for (const { places } of corrected) for (const place of places) this.#reports.onCorrection?.(place);
  }
}

function isFurther(one: Salvaged | null, other: Salvaged | null): boolean {
  if (one === null) return false;
  return other === null || one.isComplete || one.head.slot > other.head.slot || one.chosenTo > other.chosenTo;
}
