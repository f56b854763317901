/**
 * Makes the data of one store the state of all its replicas (log rule 18).
 *
 * 1. It becomes the writer of the next snapshot, and appends a marker. The replicas wait there.
 * 2. If the caller wants to keep the later writes, the store applies the commands before the marker.
 * 3. The store takes the position of the marker, and is uploaded.
 * 4. One change of the manifest publishes the snapshot and the decision. The replicas then load it.
 *
 * Invariants:
 * - Either all replicas take the seed at its marker, or none does. If the writer dies, they fence it, and go on.
 * - Without `replace`, no command precedes the marker, so none is dropped.
 * - A command that the store lacks is neither applied nor dropped, unless the caller has chosen that.
 */
import { QuorateError, reasonOf } from "@quorate/base";
import { LOG_START, parseLineage, type Place, type StoredEntry, toLogEntry } from "../logs/entries.ts";
import { withOutcome } from "../logs/failures.ts";
import type { StoredLog } from "../logs/stored-log.ts";
import type { GuardedStore } from "./local/guarded-store.ts";
import { countLaterWrites, laterWritesError } from "./local/later-writes.ts";
import { Pacer } from "./local/pacer.ts";
import { StoreLineage } from "./local/store-lineage.ts";
import { findDecisionUpTo, findSeed } from "./shared/manifest.ts";
import { encodeMarker, isMarker, readMarker } from "./shared/markers.ts";
import { readEntries } from "./shared/read-entries.ts";
import { listStores, register } from "./shared/retention.ts";
import { findRefusal } from "./shared/roster.ts";
import { StoreKeys } from "./shared/store-keys.ts";
import type { SeedOptions } from "./shared/store-types.ts";
import { type ApplyPlan, engineOf } from "./shared/store-versions.ts";
import { fingerprintOf, readDispute, settleDispute } from "./shared/votes.ts";
import { waitMs } from "./shared/waits.ts";
import type { Candidate } from "./snapshots/comparer.ts";
import { Snapshots } from "./snapshots/snapshots.ts";
import type { AppendEntry } from "./store-replica.ts";
import { OutcomeReader } from "./versions/outcomes.ts";

interface SeedPlan extends SeedOptions {
  /** Whether the store is known to have neither data nor a position. */
  readonly isEmpty: boolean;
}

export async function seedStore<Command, Result>(
  log: StoredLog,
  append: AppendEntry,
  store: GuardedStore<Command, Result>,
  options: SeedPlan,
): Promise<void> {
  const { name = "", signal = new AbortController().signal } = options;
  const seed = new Seed(new StoreKeys(log, name, signal), append, store, options);
  try {
    await seed.run();
  } catch (error) {
    const outcome = seed.mayBePublished ? "unknown" : "not-applied";
    if (error instanceof QuorateError) throw withOutcome(error, outcome);
    throw new QuorateError("MACHINE_FAULT", `seed has failed: ${reasonOf(error)}`, { outcome, cause: error });
  }
}

class Seed<Command, Result> {
  mayBePublished = false;
  readonly #keys: StoreKeys;
  readonly #append: AppendEntry;
  readonly #store: GuardedStore<Command, Result>;
  readonly #lineage: StoreLineage;
  readonly #isEmpty: boolean;
  #replaces: boolean;
  #laterWrites: SeedOptions["laterWrites"];

  constructor(keys: StoreKeys, append: AppendEntry, store: GuardedStore<Command, Result>, options: SeedPlan) {
    this.#keys = keys;
    this.#append = append;
    this.#store = store;
    this.#isEmpty = options.isEmpty;
    this.#replaces = options.replace ?? false;
    this.#laterWrites = options.laterWrites;
    this.#lineage = new StoreLineage(keys);
  }

  async run(): Promise<void> {
    const [keys, store, lineage] = [this.#keys, this.#store, this.#lineage];
    const refusal = await findRefusal(lineage.check(store.position));
    // A store of another log or name would become useless there.
    const isForeign = refusal?.detail["cause"] !== undefined;
    if (refusal !== null && (isForeign ? !this.#replaces : refusal.code !== "LOG_CHANGED")) throw refusal;
    if (refusal === null && store.place.index > 0 && !this.#replaces) {
      if (!(await this.#isSeedForgotten())) return;
      // This gives new replicas a snapshot again, and changes the data of none.
      this.#replaces = await lineage.isContinued(store.position);
      this.#laterWrites = "keep";
    }
    // A store whose position lacks an origin can join the replicas only if it takes the position of the marker itself.
    const usesCopy = this.#replaces && (this.#laterWrites !== undefined || parseLineage(store.position) !== null);
    if (await this.#addsStore()) this.#laterWrites ??= "discard";
    const end = await keys.persist((options) => keys.log.end(options));
    await this.#requireUnused(end.index);
    if (this.#isEmpty) throw this.#refuseEmpty();
    await this.#decideOnLaterWrites(end.index);
    if (usesCopy) await store.useScratchCopy();
    await lineage.ensureOrigin();
    await register(keys, undefined);
    const [snapshots, from] = [new Snapshots(keys), store.position];
    while (!(await snapshots.seed(from, (writer) => this.#capture(writer)))) await keys.pause(waitMs("seedRetry"));
    await settleDispute(keys, Infinity, Infinity);
  }

  async #capture(writer: string): Promise<Candidate> {
    const [keys, store, lineage] = [this.#keys, this.#store, this.#lineage];
    const marker = await this.#appendMarker(writer);
    await this.#requireUnused(marker.index);
    if (await this.#decideOnLaterWrites(marker.index)) await this.#catchUp(marker.index - 1);
    await store.setPosition(marker, { origin: lineage.origin!.id, store: keys.name, decision: marker.index });
    const capture = await store.capture();
    const verdict = Promise.resolve(capture.digest).then((digest) =>
      digest === null ? {} : { digest: fingerprintOf(digest, store.digestVersion) },
    );
    this.mayBePublished = true;
    return { ...capture, verdict };
  }

  #refuseEmpty(): QuorateError {
    for (const suspicion of this.#store.versions?.takeSuspicions() ?? [])
      if (suspicion.kind === "changed")
        return new QuorateError("BAD_OPTION", `seed: ${suspicion.reason}`, { outcome: "not-applied" });
    const why = this.#replaces
      ? "and would erase the data of all replicas. Check its path."
      : "so all replicas would begin without data. Check its path. To begin without data, leave out seed.";
    return new QuorateError("BAD_OPTION", `seed: the store for ${this.#keys.title} is empty, ${why}`, {
      outcome: "not-applied",
    });
  }

  async #isSeedForgotten(): Promise<boolean> {
    const { manifest } = this.#lineage;
    return (
      findSeed(manifest) !== undefined && manifest.snapshots.length === 0 && (await readDispute(this.#keys)) === null
    );
  }

  /** A further store of a log has no replicas yet that could lose a write. */
  async #addsStore(): Promise<boolean> {
    const keys = this.#keys;
    return keys.name !== "" && this.#store.place.index === 0 && !(await listStores(keys)).has(keys.name);
  }

  /** Returns whether the store must apply the commands up to the entry `last`. Throws if the caller must choose. */
  async #decideOnLaterWrites(last: number): Promise<boolean> {
    if (!this.#replaces || this.#laterWrites === "discard") return false;
    const { position } = this.#store;
    const canKeep = await this.#lineage.isContinued(position);
    if (canKeep && this.#laterWrites === "keep") return true;
    const later = await countLaterWrites(this.#keys, this.#lineage, position, last);
    if (later.count > 0) throw laterWritesError(this.#keys, later, canKeep);
    return false;
  }

  async #catchUp(last: number): Promise<void> {
    const [keys, store, lineage] = [this.#keys, this.#store, this.#lineage];
    // A store that is not yet a replica must not pass for one, if this seed is never finished either.
    const own = parseLineage(store.position);
    const isReplica = own === null || own.decision === findDecisionUpTo(lineage.manifest, store.place.index);
    const outcomes = new OutcomeReader(keys, lineage);
    const pacer = new Pacer(keys.log.connection.clock);
    for await (const entries of readEntries(keys, store.place, last)) {
      const commands = entries.filter((entry) => !isMarker(entry) && !lineage.isSkipped(entry));
      while (commands.length > 0) {
        const plan = await this.#requireSameMeaning(commands[0]!, outcomes);
        await store.apply(commands.splice(0, store.batchEntriesMax), isReplica ? lineage.at : () => own, plan);
        if (pacer.isDue) await pacer.yield();
      }
    }
  }

  /** Otherwise all replicas would get another result than the one that the caller has seen. */
  async #requireSameMeaning(entry: StoredEntry, outcomes: OutcomeReader): Promise<ApplyPlan | null> {
    const store = this.#store;
    if (!store.isForeign(entry) || !store.versions!.hasOutcome(toLogEntry(entry, null).value)) return null;
    const outcome = await outcomes.find(entry);
    if (typeof outcome === "number") return { kind: "fail", code: outcome };
    const doubt = await store.rehearse(entry, outcome);
    if (doubt === null) return outcome === null ? null : { kind: "succeed" };
    const message = `seed: entry ${entry.index} may have another result in this process: ${doubt.reason}. Seed from a store that has that entry, or in a process with ${engineOf(entry)!}.`;
    throw new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { index: entry.index } });
  }

  /** A repeated append may leave several markers. The first one counts, because the replicas wait there. */
  async #appendMarker(writer: string): Promise<Place> {
    const { log, persist, name } = this.#keys;
    const before = await persist((options) => log.end(options));
    const last = await persist((options) => this.#append(encodeMarker({ seed: writer, store: name }), options));
    for await (const entries of readEntries(this.#keys, before, last)) {
      const marker = entries.find((entry) => isMarker(entry) && readMarker(entry)?.seed === writer);
      if (marker !== undefined) return marker;
    }
    throw new QuorateError("LOG_CHANGED", `The log of ${this.#keys.title} has lost the marker of this seed.`, {
      outcome: "not-applied",
    });
  }

  /** Without `replace`, throws if the replicas have a state at the entry `index`. */
  async #requireUnused(index: number): Promise<void> {
    const { log, persist, title } = this.#keys;
    await this.#lineage.refresh();
    if (this.#replaces) return;
    let isUsed =
      findSeed(this.#lineage.manifest) !== undefined || (await persist((options) => log.first(options))).index > 1;
    for await (const entries of readEntries(this.#keys, LOG_START, isUsed ? 0 : index))
      if ((isUsed = !entries.every(isMarker))) break;
    if (!isUsed) return;
    const message = `seed: the log already has commands or a seed for ${title}, and this store is not their result. To join the replicas, leave out seed, and replicate an empty store. That also rebuilds a file that was lost or has changed. To let this store take the place of all that, pass replace: true.`;
    throw new QuorateError("REFUSED", message, { outcome: "not-applied" });
  }
}
