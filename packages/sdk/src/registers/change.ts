/**
 * Changes the stores of a ring while calls go on. docs/internals/protocol-registers.md has the rules.
 *
 * 1. The old stores agree on a joint layout, and are marked with it. Calls then need a quorum in both rings.
 * 2. Each key is copied to its new owners.
 * 3. Once each added store has its keys, the stores are marked with the new ring.
 * 4. They delete the copies that they no longer own.
 *
 * Invariants:
 * - An epoch has one layout. All progress is in the markers, so any run can finish the change of another.
 * - When step 3 begins, no call of the old epoch finds a quorum, and W new owners have each acknowledged write.
 * - Step 4 deletes a copy only after all N owners have shown that they have it.
 */
import { QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { copyToOwners, deleteStrays } from "./copy.ts";
import type { Crew } from "./crew.ts";
import { foreignError, majorityOf, notGivenError, type Quorums, unmarkedError } from "./quorum.ts";
import { type Layout, type MarkerIds, membersOf, type Ring } from "./ring.ts";
import { NewerLayout } from "./store.ts";
import { ballotAbove, highestVote, type Vote, voteAfter } from "./vote.ts";

/** Options of `RingRegisters.changeStores`. `timeoutMs` limits each request to a store, not the whole change. */
export interface ChangeStoresOptions extends CallOptions {
  /** Names from `stores`. These stores must answer, and take all their keys. */
  readonly add?: readonly string[];
  /** These stores may be dead, and need not be in `stores`. */
  readonly remove?: readonly string[];
  /** The number of stores that have each key. By default it stays as it is. */
  readonly n?: number;
  /** The lowest W in use. The default is that of the registers. */
  readonly w?: number;
  /** The lowest R in use. If it exceeds N − W + 1, giving it lets the change do without more stores. */
  readonly r?: number;
  /** Goes on with any majority of the stores, so that acknowledged writes may be lost, and reads may be stale. */
  readonly acceptLoss?: boolean;
}

/** The ring after a change, and what this call has done for it. */
export interface ChangeStoresResult {
  readonly stores: readonly string[];
  readonly n: number;
  /** The number of values that it has sent to stores that lacked them. */
  readonly copied: number;
  /** The number of copies that it has deleted from stores that no longer own them. */
  readonly deleted: number;
  /** The stores of the ring that were down, or not intact. Run `repair()` when they answer. */
  readonly missed: readonly string[];
}

/** What the attempts of one call share. */
interface Progress {
  copied: number;
  deleted: number;
  /** The stores have chosen the wanted ring. Proposing it again could undo a later change. */
  isChosen: boolean;
  /** The epoch of its last proposal, which others may have finished. */
  proposedEpoch?: number;
}

const ATTEMPTS_MAX = 8;
const BACKOFF_MS = 100;

/** @param quorums - the defaults of the registers. */
export async function changeStores(
  newCrew: () => Crew,
  options: ChangeStoresOptions,
  quorums: Quorums,
): Promise<ChangeStoresResult> {
  const done = { copied: 0, deleted: 0, isChosen: false };
  for (let attempt = 1; ; attempt++) {
    const crew = newCrew();
    const wasOvertaken = (): boolean => [...crew.failures.values()].some((error) => error instanceof NewerLayout);
    try {
      if (await new Change(crew, options, quorums, done).run()) {
        const { names, n } = crew.layout.ring;
        return {
          stores: names,
          n,
          copied: done.copied,
          deleted: done.deleted,
          missed: names.filter((name) => crew.failures.has(name)),
        };
      }
    } catch (error) {
      if (!(error instanceof QuorateError && error.code === "NO_QUORUM" && wasOvertaken())) throw error;
    }
    if (attempt === ATTEMPTS_MAX)
      throw crew.error("was overtaken by other changes. Run it again when they have ended.");
    await pause(crew.parts.clock, crew.parts.random() * BACKOFF_MS * 2 ** attempt, options.signal);
  }
}

/** One attempt. */
class Change {
  readonly #crew: Crew;
  readonly #options: ChangeStoresOptions;
  readonly #quorums: Quorums;
  readonly #done: Progress;
  /** The stores that were intact and answered when the attempt began. */
  #starters: readonly string[] = [];

  constructor(crew: Crew, options: ChangeStoresOptions, quorums: Quorums, done: Progress) {
    this.#crew = crew;
    this.#options = options;
    this.#quorums = quorums;
    this.#done = done;
  }

  /** Returns whether the ring is as wanted. Otherwise another change came first. */
  async run(): Promise<boolean> {
    const crew = this.#crew;
    await this.#gather();
    const joint = crew.layout.next === undefined ? await this.#agree() : crew.layout;
    if (joint === "outvoted") return false;
    if (joint !== "unchanged") await this.#move(joint, joint.next!);
    // Deleting comes first, because a full store may need that space for the copies.
    let keepers = await this.#deleteStrays();
    if (joint === "unchanged" || keepers.length > 0)
      this.#done.copied += (await copyToOwners(crew, [crew.layout.ring])).copied;
    if (keepers.length > 0) keepers = await this.#deleteStrays();
    if (!this.#isWanted(crew.layout.ring)) return false;
    this.#requireComplete(keepers);
    return true;
  }

  /** Returns the stores that keep copies which an owner may lack. */
  async #deleteStrays(): Promise<string[]> {
    const { deleted, keepers } = await deleteStrays(this.#crew);
    this.#done.deleted += deleted;
    return [...keepers];
  }

  /** A store that was down all along is left to a repair, unless it is new, or a removed store keeps copies for it. */
  #requireComplete(keepers: readonly string[]): void {
    const crew = this.#crew;
    const { names } = crew.layout.ring;
    const needed = [...this.#starters, ...(this.#options.add ?? [])];
    const hasDropout = names.some((name) => crew.failures.has(name) && needed.includes(name));
    if (hasDropout || keepers.some((name) => !names.includes(name)))
      throw crew.error(
        "is incomplete: the new ring is in force, but some stores may lack their keys. The old copies of these keys remain. Mend or remove these stores, and repeat the change.",
      );
  }

  /** Leaves the intact stores in the crew, and those that are to be added. */
  async #gather(): Promise<void> {
    const crew = this.#crew;
    await crew.survey(this.#options.add, this.#options.remove);
    const members = membersOf(crew.layout);
    const added = (this.#options.add ?? []).filter((name) => !members.includes(name));
    // Another change may have admitted or removed these stores.
    const outsiders = [...crew.stores].filter(([, { marker }]) => marker?.stores === 0).map(([{ name }]) => name);
    crew.keepOnly([...members, ...added, ...outsiders]);
    for (const [{ name }, { marker }] of crew.stores)
      if (added.includes(name) && marker?.isFilled === true && marker.stores > 0)
        throw crew.refusal(name, foreignError());
    await this.#dropUnfilled(added);
    this.#starters = [...crew.stores.keys()].map(({ name }) => name);
    await crew.identify();
    await crew.mark(crew.layout);
  }

  /** Returns the joint layout that the stores have chosen, which may be that of another change. */
  async #agree(): Promise<Layout | "outvoted" | "unchanged"> {
    const crew = this.#crew;
    const { epoch, ring } = crew.layout;
    const highest = (): Vote | undefined => highestVote(crew.markersOf(ring));
    this.#requireStores(ring, Infinity);
    if (epoch > 0 && this.#isWanted(ring) && highest()?.accepted === undefined) return "unchanged";
    if (!this.#isWanted(ring) && epoch > (this.#done.proposedEpoch ?? epoch) + 1)
      throw crew.error("may have been undone by a later change. Repeat it if you still want it.");
    const next = this.#wantedRing(ring);
    this.#checkSizes(ring, next);
    const added = next.names.filter((name) => !ring.names.includes(name));
    const requireFeasible = (): void => {
      if (added.some((name) => crew.failures.has(name))) throw crew.error("needs each store that it adds.");
      this.#requireQuorums({ epoch: epoch + 1, ring }, next);
    };
    // Already here, so that a change which cannot succeed leaves the markers as they are.
    if (highest()?.accepted === undefined) requireFeasible();
    const ballot = ballotAbove(highest(), crew.parts.newId());
    if (!(await this.#vote({ promised: ballot }))) return "outvoted";
    const earlier = highest()?.accepted?.layout;
    if (earlier === undefined) {
      // No joint layout existed when these stores got their markers, so they have lost nothing that a call needs.
      await crew.update((marker, name) => (added.includes(name) ? { ...marker, isFilled: true, stores: 0 } : null));
      requireFeasible();
    }
    const layout = earlier ?? this.#propose(next, added);
    return (await this.#vote({ promised: ballot, accepted: { ballot, layout } })) ? layout : "outvoted";
  }

  #propose(next: Ring, added: readonly string[]): Layout {
    const { layout, stores, parts } = this.#crew;
    const { epoch, ring, admitted } = layout;
    const idsOf = (names: readonly string[]): MarkerIds =>
      [...stores].filter(([{ name }]) => names.includes(name)).map(([{ name }, { marker }]) => [name, marker!.id]);
    const first = epoch === 0 ? { origin: parts.newId(), founders: { n: ring.n, ids: idsOf(ring.names) } } : {};
    this.#done.proposedEpoch = epoch + 1;
    return { ...layout, ...first, epoch: epoch + 1, admitted: [...admitted, ...idsOf(added)], next };
  }

  /** Returns whether all voters in the crew, who are a majority, have granted the request. */
  async #vote(request: Vote): Promise<boolean> {
    const crew = this.#crew;
    const { ring } = crew.layout;
    await crew.update((marker, name) =>
      ring.names.includes(name) ? { ...marker, vote: voteAfter(marker.vote, request) } : null,
    );
    await crew.confirm();
    this.#requireStores(ring, Infinity);
    return crew.markersOf(ring).every(({ vote }) => vote?.promised === request.promised);
  }

  async #move(joint: Layout, next: Ring): Promise<void> {
    const crew = this.#crew;
    this.#done.isChosen = this.#isWanted(next);
    for (const name of next.names)
      if (![...crew.stores.keys()].some((store) => store.name === name) && !crew.failures.has(name))
        crew.failures.set(name, crew.isGiven(name) ? unmarkedError() : notGivenError());
    if (
      next.names.some(
        (name) => !crew.isGiven(name) && ![...joint.ring.names, ...(this.#options.remove ?? [])].includes(name),
      )
    )
      throw crew.error("must first finish another change, and needs the stores that this one adds.");
    await this.#dropUnfilled([]);
    await crew.mark(joint);
    await crew.confirm();
    this.#requireQuorums(joint, next);
    this.#done.copied += (await copyToOwners(crew, [next])).copied;
    await crew.confirm();
    this.#requireQuorums(joint, next);
    const { remove = [] } = this.#options;
    if (
      next.names.some((name) => crew.failures.has(name) && !joint.ring.names.includes(name) && !remove.includes(name))
    )
      throw crew.error(
        "is incomplete: a store that it adds has not taken its keys. The old stores keep theirs. Mend or replace that store and repeat the change, or run a change that removes it.",
      );
    const admitted = joint.admitted.filter(([name]) => next.names.includes(name));
    await crew.mark({ epoch: joint.epoch + 1, origin: joint.origin, founders: joint.founders, admitted, ring: next });
    this.#requireStores(next, Infinity);
  }

  #dropUnfilled(except: readonly string[]): Promise<void> {
    return this.#crew.forEach(({ name }, { marker }) => {
      if (marker?.isFilled !== true && !except.includes(name)) throw unmarkedError();
    });
  }

  #wantedRing(ring: Ring): Ring {
    if (this.#done.isChosen) return ring;
    const { add = [], remove = [], n = ring.n } = this.#options;
    return { n, names: [...new Set([...ring.names, ...add])].filter((name) => !remove.includes(name)).sort() };
  }

  #isWanted(ring: Ring): boolean {
    const { n, names } = this.#wantedRing(ring);
    return n === ring.n && names.join() === ring.names.join();
  }

  #quorum(which: keyof Quorums, { n }: Ring): number {
    return this.#options[which] ?? this.#quorums[which] ?? majorityOf(n);
  }

  #checkSizes(ring: Ring, next: Ring): void {
    const refusal = (why: string): QuorateError =>
      new QuorateError("BAD_OPTION", `The stores of the registers cannot change: ${why}.`, { outcome: "not-applied" });
    const overlap = (each: Ring): boolean => this.#quorum("w", each) + this.#quorum("r", each) > each.n;
    if (next.names.length < next.n)
      throw refusal(`${next.names.length} stores would remain, but N is ${next.n}. Add a store, or lower n`);
    for (const each of [ring, next])
      if (Math.max(this.#quorum("w", each), this.#quorum("r", each)) > each.n)
        throw refusal(`W or R would exceed N, which is ${each.n}. Lower them in all clients first`);
    if (overlap(ring) && !overlap(next))
      throw refusal(
        `R + W would no longer exceed N, which is ${next.n}. Let all clients use the default quorums first`,
      );
  }

  /** Any stores may own a key together, so the limits apply to the whole ring. */
  #requireQuorums({ epoch, ring }: Pick<Layout, "epoch" | "ring">, next: Ring): void {
    const w = this.#quorum("w", ring);
    // A refill at epoch 0 reads only N − W + 1 stores, one of which must be marked.
    const r = Math.max(ring.n - w + 1, epoch > 1 ? (this.#options.r ?? 1) : 1);
    const { acceptLoss = false } = this.#options;
    this.#requireStores(ring, acceptLoss ? Infinity : Math.min(w, r) - 1);
    this.#requireStores(next, acceptLoss ? Infinity : next.n - this.#quorum("w", next));
  }

  /** Requires a majority in any case. */
  #requireStores(ring: Ring, missingMax: number): void {
    const majority = majorityOf(ring.names.length);
    const needed = Math.max(majority, ring.names.length - missingMax);
    const count = this.#crew.markersOf(ring).length;
    if (count >= needed) return;
    const orAccept = count >= majority ? " Or accept that writes may be lost (acceptLoss, --accept-loss)." : "";
    throw this.#crew.error(
      `needs ${needed} intact stores among ${ring.names.join(", ")}, but there are ${count}. Bring the others back or replace them, run repair(), and repeat the change.${orAccept}`,
    );
  }
}
