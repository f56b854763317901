/**
 * Keeps the user's store up to date with a log.
 *
 * 1. It checks the position of the store, and writes nothing before that.
 * 2. It registers the store, and begins to report, and to watch for orders.
 * 3. A store that is empty, or that a seed has superseded, loads the newest snapshot.
 * 4. It follows the log from the position of the store, and gives it each batch. A batch ends where a digest is due.
 * 5. If the next entry was trimmed, announces a seed, or needs another engine, the store loads a snapshot, and it follows from there.
 * 6. If the store is outvoted, it stands still, until a snapshot of the majority replaces it.
 *
 * Invariants:
 * - The store gets each command once and in order, be it by `apply` or within a snapshot, unless an operator has skipped it.
 * - An outage never ends it. Once the replica has ended, no further batch begins.
 */
import { forwardAbort, hasCode, lacksRight, QuorateError, reasonOf } from "@quorate/base";
import { LOG_START, type Place, type StoredEntry } from "../logs/entries.ts";
import { followLog } from "../logs/follow.ts";
import { PeerCheck } from "./doubts/peer-check.ts";
import { Repair } from "./doubts/repair.ts";
import type { GuardedStore } from "./local/guarded-store.ts";
import { Pacer } from "./local/pacer.ts";
import { must, ReplicaState } from "./local/replica-state.ts";
import { type ComparisonAge, Standing } from "./local/standing.ts";
import { Stops } from "./local/stops.ts";
import { StoreLineage } from "./local/store-lineage.ts";
import { FailedCommands } from "./shared/failed-commands.ts";
import { type Halt, noteFailedApply, noteHalted, readHalt, succeedHalted } from "./shared/halts.ts";
import { KEY } from "./shared/key-names.ts";
import { type Comparison, findSeed, indexOf } from "./shared/manifest.ts";
import { isMarker, readMarker } from "./shared/markers.ts";
import { watchOrders } from "./shared/orders.ts";
import { register } from "./shared/retention.ts";
import { findRefusal, type ReplicaReport, Reporter } from "./shared/roster.ts";
import type { StoreKeys } from "./shared/store-keys.ts";
import type { ReplicateOptions } from "./shared/store-types.ts";
import type { ApplyPlan } from "./shared/store-versions.ts";
import { waitMs } from "./shared/waits.ts";
import { Comparer, type ComparerParts, type MarkerComparison } from "./snapshots/comparer.ts";
import { type SaveOrder, SnapshotKeeper } from "./snapshots/snapshot-keeper.ts";
import { SnapshotLoader } from "./snapshots/snapshot-loader.ts";
import { Auditor } from "./versions/auditor.ts";
import { Handover } from "./versions/handover.ts";
import { OutcomeReader } from "./versions/outcomes.ts";
import { Witness } from "./versions/witness.ts";

/** What a feeder tells its replica. */
export interface FeederListener<Result> {
  /** The position is checked, and the store is registered. */
  started(): void;
  isOwnCall(entry: StoredEntry): boolean;
  applied(entries: readonly StoredEntry[], results: readonly Result[]): void;
  skipped(entry: StoredEntry): void;
  /** `place` has moved over these entries, or to a snapshot. */
  advanced(places: readonly Place[]): void;
  /** Further entries may take the space that the running snapshot needs. */
  outranSnapshot(saved: Promise<void>): void;
  failed(error: unknown): void;
  warn(what: string): void;
}

export class StoreFeeder<Command, Result> {
  readonly state: ReplicaState;
  readonly standing: Standing;
  readonly comparer: Comparer;
  /** Null for a store without an engine. */
  readonly witness: Witness | null;
  /** Unlike the place of the store, this passes markers too. */
  place: Place;
  /** The index of the last snapshot that was loaded. */
  loadedTo = 0;
  lastComparison: MarkerComparison | null = null;
  readonly #keys: StoreKeys;
  readonly #store: GuardedStore<Command, Result>;
  readonly #listener: FeederListener<Result>;
  readonly #trims: boolean | undefined;
  readonly #stops: Stops;
  readonly #lineage: StoreLineage;
  readonly #reporter: Reporter;
  readonly #keeper: SnapshotKeeper;
  readonly #loader: SnapshotLoader;
  readonly #auditor: Auditor;
  readonly #handover: Handover;
  readonly #failedCommands: FailedCommands;
  readonly #peerCheck: PeerCheck;
  readonly #repair: Repair;
  /** Ends the present `follow`. */
  #following = new AbortController();
  /** Where a store had failed before this replica started. */
  #halt: Halt | null = null;
  /** What this replica has found before its first report. */
  #atStart = { end: 0, hadData: false, auditId: "" };
  #hasHeardOrders = false;
  #wasDenied = false;

  constructor(
    keys: StoreKeys,
    store: GuardedStore<Command, Result>,
    listener: FeederListener<Result>,
    { snapshotBytes, trim }: ReplicateOptions,
  ) {
    this.state = new ReplicaState(keys.signal);
    store.obey(this.state);
    this.standing = new Standing((store.custody?.flaw() ?? null) !== null);
    this.place = store.place;
    this.#stops = new Stops(this.state);
    this.#keys = keys;
    this.#store = store;
    this.#listener = listener;
    this.#trims = trim;
    this.#lineage = new StoreLineage(keys);
    this.#failedCommands = new FailedCommands(keys, (what) => listener.warn(what));
    this.#reporter = new Reporter(
      keys,
      () => this.#describe(),
      (given) => this.witness?.publish(given).then(() => this.#failedCommands.publish(given)),
    );
    const parts: ComparerParts = {
      keys,
      store,
      state: this.state,
      standing: this.standing,
      stops: this.#stops,
      id: this.#reporter.id,
      isReadOnly: () => this.#isReadOnly,
      warn: (what) => listener.warn(what),
      warnOfWrite: (what, error) => this.#warnOfWrite(what, error),
    };
    this.comparer = new Comparer(parts);
    this.#keeper = new SnapshotKeeper(parts, this.comparer, snapshotBytes);
    this.#loader = new SnapshotLoader(parts, this.#lineage, this.comparer, this.#reporter);
    this.#auditor = new Auditor(parts, this.comparer, this.#keeper);
    this.witness = store.versions && new Witness(parts, this.#lineage, this.#reporter);
    this.#handover = new Handover(
      parts,
      this.#reporter,
      this.comparer,
      this.#auditor,
      new OutcomeReader(keys, this.#lineage),
    );
    this.#peerCheck = new PeerCheck(parts, this.comparer, this.#auditor);
    this.#repair = new Repair(parts, this.#lineage);
    this.#obeyStanding();
  }

  get #isReadOnly(): boolean {
    return this.#reporter.refusal?.code === "DENIED";
  }

  #obeyStanding(): void {
    const [store, standing] = [this.#store, this.standing];
    store.custody?.obey({
      findDoubt: () => standing.explanation,
      isCalling: () => store.isCalled,
      isSuspect: () => standing.isSuspect,
      suspect: () => standing.suspect(store.place.index),
    });
    standing.onChange(() => {
      if (standing.isOutvoted) this.#following.abort(null);
      this.#reporter.noteChange();
      if (this.state.isOnLog) this.#keeper.saveIfDue();
    });
  }

  /** Resolves when the replica has ended, and its store is closed. Only closing the store can make it reject. */
  async run(): Promise<void> {
    const { signal } = this.#keys;
    const background: Promise<void>[] = [];
    const spawn = (work: Promise<void>): void =>
      void background.push(work.catch((error) => this.#listener.failed(error)));
    try {
      const refusal = await this.#start();
      if (refusal !== null && refusal.code !== "DENIED") spawn(this.#registerLater());
      spawn(this.#reporter.run());
      if (this.witness !== null) spawn(this.witness.run());
      if (this.place.index === 0) await this.#load();
      spawn(watchOrders(this.#keys, () => this.#readOrders()));
      this.#auditor.noteApplied([], this.#lineage.isSeeded);
      spawn(this.#keeper.watchSpace());
      spawn(this.#auditor.run(() => this.#reporter.refusal === null));
      spawn(this.#peerCheck.run());
      while (!signal.aborted) await (this.standing.isOutvoted ? this.#load() : this.#follow());
    } catch (error) {
      // The replica ends only after the note, so that its next start finds it.
      this.#listener.failed(signal.aborted ? error : await noteFailedApply(this.#keys, error));
    }
    await Promise.all([...background, this.#keeper.saving]);
    await this.#repair.leave();
    await Promise.all([this.#store.close(), this.#leave()]);
  }

  async #leave(): Promise<void> {
    const reporter = this.#reporter;
    const hasHalted = this.state.current === "halted";
    const noting =
      hasHalted && reporter.hasJoined
        ? noteHalted(this.#keys, reporter.id, this.#store.place.index)
        : Promise.resolve();
    await Promise.all([reporter.leave(hasHalted), noting]);
  }

  /** Returns why the store is not registered, such as a full disk. */
  async #start(): Promise<QuorateError | null> {
    const [store, lineage, { log, persist }] = [this.#store, this.#lineage, this.#keys];
    await lineage.check(store.position);
    if (lineage.isSuperseded(store.position)) this.place = LOG_START;
    const [halt, end, audit] = await Promise.all([
      readHalt(this.#keys),
      persist((options) => log.end(options)),
      this.#keys.read<Comparison>(KEY.auditOrder),
    ]);
    this.#halt = halt;
    this.#atStart = { end: end.index, hadData: this.place.index > 0, auditId: audit?.id ?? "" };
    await this.#loader.checkLastLoad();
    if (this.place.index > 0) await this.#repair.recall();
    this.#stops.pass(this.place.index);
    const refusal = await findRefusal(this.#register());
    this.#keys.signal.throwIfAborted();
    if (refusal !== null && (this.#keys.name !== "" || this.#trims === false))
      this.#listener.warn(
        `could not register its store, so others may trim the entries that it needs: ${refusal.message}`,
      );
    await Promise.all([this.#reporter.flush(), findRefusal(succeedHalted(this.#keys, store.place.index))]);
    await this.#rebuildIfUnverifiable();
    await this.#reviewLastAudit(audit);
    await this.witness?.start();
    this.state.enter("following");
    this.#listener.started();
    return refusal;
  }

  /** A replica that may only read cannot order an audit. So it rebuilds data that another program has opened. */
  async #rebuildIfUnverifiable(): Promise<void> {
    const store = this.#store;
    if (!this.#isReadOnly || store.custody?.flaw() !== "touched") return;
    if ((await this.comparer.listVoters()).size === 0) return;
    this.#listener.warn("may not write, so it cannot compare its data. It sets them aside, and rebuilds them.");
    await store.setAside();
    store.position = "";
    this.place = LOG_START;
    this.#stops.pass(0);
    this.standing.noteLoaded();
  }

  /** A replica that may only read cannot record that it was outvoted. But it may still stand where that happened. */
  async #reviewLastAudit(audit: Comparison | null): Promise<void> {
    const store = this.#store;
    if (this.#isReadOnly && store.hasDigest && this.place.index > 0 && audit?.index === this.place.index)
      await this.comparer.review(audit, store.digest(), "revisited");
  }

  async #registerLater(): Promise<void> {
    do await this.#keys.pause(waitMs("registerRetry"));
    while (!this.#keys.signal.aborted && (await findRefusal(this.#register())) !== null);
  }

  /** A store that cannot even begin must not keep the others from trimming. */
  async #register(): Promise<void> {
    const { log, persist } = this.#keys;
    await this.#lineage.ensureOrigin();
    const hasSnapshot = this.#lineage.manifest.snapshots.length > 0;
    if (hasSnapshot || (await persist((options) => log.explain(this.place, options))) === null)
      await register(this.#keys, this.#trims);
  }

  async #readOrders(): Promise<void> {
    const [comparison, order, audit, need, observation] = await Promise.all([
      this.#keys.read<Comparison>(KEY.compareOrder),
      this.#keys.read<SaveOrder>(KEY.saveOrder),
      this.#keys.read<Comparison>(KEY.auditOrder),
      this.#store.versions && this.#keys.read<number>(KEY.needOrder),
      this.witness && this.#keys.readText(KEY.observeOrder),
    ]);
    this.witness?.hear(observation !== null);
    if (comparison !== null) this.comparer.hear(comparison, this.#ageOf(!this.#hasHeardOrders));
    this.#auditor.hear(audit, this.#ageOf(audit?.id === this.#atStart.auditId));
    if (!this.#isReadOnly) {
      this.#keeper.hear(order);
      this.#keeper.need("others", need ?? 0);
    }
    this.#hasHeardOrders = true;
    await this.#lineage.refresh();
    this.#lineage.requireCurrent(this.#store.position);
  }

  async #follow(): Promise<void> {
    const { log } = this.#keys;
    this.#following = new AbortController();
    const { signal } = this.#following;
    const disconnect = forwardAbort([this.#keys.signal], this.#following);
    try {
      for await (const entries of followLog(log, this.place, signal)) {
        await this.#lineage.confirmOrigin();
        const pacer = new Pacer(log.connection.clock);
        for (let taken = 0; taken < entries.length && !signal.aborted;) {
          const next = entries.slice(taken, taken + this.#store.batchEntriesMax);
          const batch = next.slice(0, this.#countBatch(next));
          if (isMarker(batch[0]!) && (await this.#isSeededAt(batch[0]!))) {
            await this.#load();
            return;
          }
          const isForeign = this.#store.isForeign(batch[0]!) && !this.#lineage.isSkipped(batch[0]!);
          const plan = isForeign
            ? await this.#handover.judge(batch[0]!)
            : this.witness?.plan(batch[0]!, this.#listener.isOwnCall(batch[0]!));
          if (plan === "load") {
            await this.#load();
            return;
          }
          await this.#take(batch, plan ?? null);
          taken += batch.length;
          if (taken < entries.length && pacer.isDue) await pacer.yield();
        }
      }
    } catch (error) {
      if (!hasCode(error, "TRIMMED") || !(await this.#load())) throw error;
    } finally {
      disconnect();
    }
  }

  /** The entries of a batch that has failed before go one by one, so that the next failure names its entry. */
  #countBatch(entries: readonly StoredEntry[]): number {
    const { first = 0, last = 0 } = this.#halt ?? {};
    const goesAlone = (entry: StoredEntry): boolean =>
      isMarker(entry) || this.#lineage.isSkipped(entry) || (entry.index >= first && entry.index <= last);
    const stop = this.#stops.next;
    const count = entries.findIndex((entry) => goesAlone(entry) || entry.index > stop);
    return count < 0 ? entries.length : Math.max(1, count);
  }

  async #isSeededAt(entry: StoredEntry): Promise<boolean> {
    const marker = readMarker(entry);
    if (marker === null) return false;
    if (marker.store !== this.#keys.name) {
      const other = marker.store === "" ? "the store without a name" : `the store "${marker.store}"`;
      this.#listener.warn(
        `does not get the seed at entry ${entry.index}, which is for ${other}. If it is meant to have the same data, give it the same option name, and an empty store.`,
      );
      return false;
    }
    this.state.enter("awaiting-seed");
    const isSeeded = await this.#lineage.awaitSeed(entry.index, marker.seed);
    if (!isSeeded) this.state.enter("following");
    return isSeeded;
  }

  async #take(batch: readonly StoredEntry[], plan: ApplyPlan | null): Promise<void> {
    const [first, last] = [batch[0]!, batch.at(-1)!];
    must(first.index === this.place.index + 1, "a replica takes the entries of its log without a gap");
    // Otherwise the next position would claim a decision that the store has passed without obeying it.
    this.#lineage.requireCurrent(this.#store.position);
    const isSkipped = this.#lineage.isSkipped(first);
    const { clock } = this.#keys.log.connection;
    const beganMs = clock.nowMs();
    const applying = isMarker(first) || isSkipped ? null : this.#store.apply(batch, this.#lineage.at, plan);
    const isCompared = isMarker(first) && readMarker(first) === null && this.#store.hasDigest;
    const reviewing = isCompared ? this.#compareAt(first) : null;
    this.#stops.pass(last.index);
    if (reviewing !== null) await reviewing;
    if (isSkipped) this.#listener.skipped(first);
    if (applying !== null) {
      const results = await applying;
      this.#lineage.requireCurrent(this.#store.position);
      this.witness?.noteApplied(first);
      this.#handover.noteApplied(first, clock.nowMs() - beganMs);
      this.#failedCommands.note(first, this.#store.versions?.errorOf(results[0]));
      this.#listener.applied(batch, results);
      this.#keeper.noteApplied(batch);
      this.#auditor.noteApplied(batch, this.#lineage.isSeeded);
    }
    this.#advance(batch);
  }

  /** Returns the review of an old marker. Its votes are stored already, so no barrier may pass it before their count. */
  #compareAt(marker: Place): Promise<unknown> | null {
    const age = this.#ageOf(marker.index <= this.#atStart.end);
    this.lastComparison = this.comparer.compareAt(marker, age);
    // The comparer warns of the error.
    return age === "new" ? null : this.lastComparison.done.catch(() => undefined);
  }

  /** @param isOld - whether the comparison may be older than this replica. */
  #ageOf(isOld: boolean): ComparisonAge {
    if (!isOld) return "new";
    return this.#atStart.hadData ? "revisited" : "replayed";
  }

  /** Returns false if no snapshot is ahead. It throws instead if only a snapshot can give the store its state. */
  async #load(): Promise<boolean> {
    const isLoaded = await (this.standing.isOutvoted ? this.#replaceOutvoted() : this.#loadAhead());
    if (!isLoaded && this.#lineage.isSuperseded(this.#store.position)) {
      const why = this.#store.hasSnapshots
        ? `no snapshot of it is whole. Repeat the seed with replace: true. Or, while a replica with the data runs: ${this.#keys.command("snapshot")}`
        : 'this store has no "load".';
      const message = `The replicas of ${this.#keys.title} were seeded at entry ${indexOf(findSeed(this.#lineage.manifest))}, but ${why}`;
      throw new QuorateError("HALTED", message, { outcome: "not-applied", detail: { index: this.place.index } });
    }
    this.state.enter("following");
    if (isLoaded) this.loadedTo = this.#store.place.index;
    // An outvoted store may get a snapshot of its own entry, after its replica has passed markers.
    const place = isLoaded && this.loadedTo >= this.place.index ? this.#store.place : this.place;
    if (isLoaded) this.standing.noteLoaded();
    this.#stops.pass(place.index);
    // Comparisons leave out a replica that reports a load, so that report must be replaced before a barrier can pass.
    if (this.#reporter.reportedState === "loading") await this.#reporter.flush();
    if (isLoaded) this.#advance([place]);
    return isLoaded;
  }

  #loadAhead(): Promise<boolean> {
    this.state.enter("loading");
    this.#stops.endDue();
    return this.#loader.load(this.place);
  }

  async #replaceOutvoted(): Promise<true> {
    this.state.enter("outvoted");
    this.#stops.endDue();
    // The writer of the snapshot must not await the vote of this replica.
    await this.#reporter.flush();
    await this.#repair.begin();
    for (; ; this.state.enter("outvoted")) {
      const snapshot = await this.#repair.awaitSnapshot();
      await this.#repair.setAside();
      this.state.enter("loading");
      if (await this.#loader.load(LOG_START, snapshot)) break;
    }
    this.#repair.finish();
    return true;
  }

  #advance(places: readonly Place[]): void {
    this.place = places.at(-1)!;
    this.#listener.advanced(places);
    this.#reporter.noteChange();
    this.#keeper.saveIfDue();
    if (this.#keeper.isOutrun) this.#listener.outranSnapshot(this.#keeper.saving!);
  }

  /** A replica may be meant only to read, so a missing right is reported once. */
  #warnOfWrite(what: string, error: unknown): void {
    // The end of the replica reports that.
    if (this.#store.isHaltedBy(error)) return;
    if (!lacksRight(error)) return this.#listener.warn(`${what}: ${reasonOf(error)}`);
    if (this.#wasDenied) return;
    this.#wasDenied = true;
    this.#listener.warn(`may not write, so it leaves snapshots and comparisons to the others: ${reasonOf(error)}`);
  }

  #describe(): ReplicaReport {
    const { position, hasSnapshots, hasDigest, digestVersion, versions } = this.#store;
    const { name, isSuspect, isOutvoted } = this.standing;
    const standing = name === "outvoted" || name === "contested" ? name : "following";
    return {
      owner: this.#keys.log.connection.owner,
      state: this.state.current === "loading" ? "loading" : standing,
      isSuspect,
      index: Math.max(this.place.index, this.loadedTo),
      position,
      hasSnapshots,
      digestVersion: hasDigest && !isOutvoted ? digestVersion : null,
      holds: this.#loader.holds,
      audits: true,
      awaitsSnapshot: this.state.current === "awaiting-snapshot",
      silentEngine: this.#handover.silentEngine,
      publishesOutcomes: this.witness !== null,
      engine: versions?.engine,
      format: versions?.format,
    };
  }
}
