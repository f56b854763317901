/** What `quorate store` shows and does. */
import { argument, QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { spanOfPrefix } from "@quorate/ranges";
import { type Place, positionOfPlace } from "../logs/entries.ts";
import { storedLogOf } from "../logs/log-methods.ts";
import { readOrigin } from "../logs/origin.ts";
import type { ReplicatedLog } from "../logs/types.ts";
import { type FailedCommand, readFailedCommands } from "./shared/failed-commands.ts";
import { forgetHalts, type Halt, type HaltedReplica, listHalted, readHalt } from "./shared/halts.ts";
import { KEY } from "./shared/key-names.ts";
import { findDecisionUpTo, findSeed, indexOf, readManifest, replaceManifest, withDecision } from "./shared/manifest.ts";
import { isMarker } from "./shared/markers.ts";
import { readProgress } from "./shared/progress.ts";
import { listStores, unregister } from "./shared/retention.ts";
import { listReports, type ReplicaReport } from "./shared/roster.ts";
import { STORE_NAME_RULE, StoreKeys } from "./shared/store-keys.ts";
import { readDispute } from "./shared/votes.ts";
import { STALL_MS } from "./shared/waits.ts";
import type { SaveOrder } from "./snapshots/snapshot-keeper.ts";
import { findStandstill, type Standstill } from "./standstill.ts";

export interface StoreStatus {
  /** Empty for the default store. */
  readonly name: string;
  readonly trims: boolean;
  /** The newest comes first. */
  readonly snapshots: readonly { readonly index: number; readonly bytes: number }[];
  /** `lag` counts the entries that a replica lacked at its last report, at most a second ago. */
  readonly replicas: readonly (Pick<ReplicaReport, "owner" | "state" | "index" | "position"> & {
    readonly lag: number;
  })[];
  readonly seededAt: number | null;
  readonly skipped: readonly number[];
  /** The entry at which digests have differed; null once replicas agree again. */
  readonly disputedAt: number | null;
  /** The last failure of a store, unless a replica has got past it. */
  readonly halt: Halt | null;
  readonly halted: readonly HaltedReplica[];
  /** The latest commands that have failed without a caller. */
  readonly failed: readonly FailedCommand[];
}

const POLL_MS = 100;

export class StoreOperator {
  readonly #keys: StoreKeys;

  /** @param options - the limits of each request. */
  constructor(log: ReplicatedLog, name: string | undefined, options: CallOptions) {
    argument.checkArguments("store", { name: argument.optional(STORE_NAME_RULE) }, [name]);
    const { signal = new AbortController().signal } = options;
    this.#keys = new StoreKeys(storedLogOf(log), name ?? "", signal, (request) => request(options));
  }

  /** Describes all stores of the log. */
  async status(): Promise<{ readonly first: number; readonly last: number; readonly stores: readonly StoreStatus[] }> {
    const { log, persist } = this.#keys;
    const [first, last] = [(await persist((options) => log.first(options))).index, (await this.#findEnd()).index];
    const stores = [...(await listStores(this.#keys))].sort(([one], [other]) => (one < other ? -1 : 1));
    const described = stores.map(async ([name, { trims }]) => ({
      name,
      trims,
      ...(await describe(this.#keys.of(name), last)),
    }));
    return { first, last, stores: await Promise.all(described) };
  }

  async hasStores(): Promise<boolean> {
    return (await listStores(this.#keys)).size > 0;
  }

  /** Those of all stores of the log. It takes one read. */
  async listHalted(): Promise<HaltedReplica[]> {
    return [...(await listHalted(this.#keys)).values()];
  }

  /** Watches the replicas of the store `name` for up to a few seconds, unless one has the entry `last`. */
  findStandstill(name: string, last: number): Promise<Standstill | null> {
    return findStandstill(this.#keys.of(name), last);
  }

  /** Lets a replica save a snapshot with all present entries, and returns it. It waits while such a replica runs. */
  async saveSnapshot(timeoutMs: number): Promise<{ readonly index: number; readonly bytes: number }> {
    const keys = this.#keys;
    const { clock, newId } = keys.log.connection;
    const endMs = clock.nowMs() + (timeoutMs || Infinity);
    const order: SaveOrder = { id: newId(), index: (await this.#findEnd()).index };
    if (order.index === 0) throw refusal(`the log of ${keys.title} is empty, so there is nothing to save`);
    await this.#requireWriter();
    await keys.write(KEY.saveOrder, order, STALL_MS);
    for (; clock.nowMs() < endMs; await keys.pause(POLL_MS)) {
      // The snapshot of a later order will do as well.
      const { id } = (await keys.read<SaveOrder>(KEY.saveOrder)) ?? order;
      const { order: done, snapshots } = await readManifest(keys);
      if (done === order.id || done === id) return { index: indexOf(snapshots[0]), bytes: snapshots[0]!.bytes };
      await this.#requireWriter("unknown");
    }
    const message = `no replica of ${keys.title} has saved a snapshot yet. They go on trying for ten minutes. See their warnings, and: ${keys.ofLog.command("status")}`;
    throw new QuorateError("DEADLINE", message, { outcome: "unknown" });
  }

  /**
   * Lets all replicas pass over the command at `index` (log rule 18). It may be repeated.
   *
   * @param isForced - whether to do so without evidence that the command halts every replica.
   */
  async skip(index: number, isForced: boolean): Promise<void> {
    const keys = this.#keys;
    const entry = await keys.persist((options) => keys.log.get(index, options));
    if (entry === null || isMarker(entry)) throw refusal(`the log of ${keys.title} has no command at entry ${index}`);
    await this.#requireKnown();
    // The stored data of 0.5.0 have no origin, and a position without one cannot name the skip.
    if ((await readOrigin(keys)) === null)
      throw refusal(`no replica of ${keys.title} has run since the upgrade from 0.5.0. Start one, and then skip again`);
    const position = positionOfPlace(entry);
    for (;;) {
      const manifest = await readManifest(keys);
      if (manifest.decisions?.some((each) => each.position === position) === true) return;
      const reports = [...(await listReports(keys)).values()];
      const passed = [...manifest.snapshots.map(indexOf), ...reports.map(indexOf), indexOf(findSeed(manifest))];
      if (passed.some((other) => other >= index))
        throw refusal(
          `a replica of ${keys.title} has got past entry ${index}, so skipping it would make the replicas differ`,
        );
      if (!isForced) await this.#requireHaltsAll(index);
      if (await replaceManifest(keys, manifest, withDecision(manifest, { kind: "skip", position }))) return;
    }
  }

  /**
   * Deletes the snapshots of a store, and lets the others trim the log without it. Its decisions stay.
   *
   * @param isForced - whether to do so although it has a snapshot, which may be the last copy.
   */
  async forget(isForced: boolean): Promise<void> {
    const keys = this.#keys;
    await this.#requireKnown();
    const running = [...(await listReports(keys)).values()].find(({ state }) => state !== "halted");
    if (running !== undefined)
      throw refusal(`a replica of ${keys.title} runs in ${running.owner}. Stop it first. A dead one counts for 90 s`);
    const manifest = await readManifest(keys);
    if (manifest.snapshots.length > 0 && !isForced)
      throw refusal(
        `the snapshots of ${keys.title} may be the last copy of its data. To delete them for good, add --force`,
      );
    const emptied = { ...manifest, number: manifest.number + 1, writer: "", snapshots: [] };
    if (!(await replaceManifest(keys, manifest, emptied)))
      throw refusal(`a replica of ${keys.title} is saving. Stop it first`);
    for (const key of [KEY.dispute, KEY.reached, KEY.failedCommands]) await keys.remove(key);
    await forgetHalts(keys);
    const isForgotten = async (): Promise<boolean> => (await readManifest(keys)).number === emptied.number;
    for (const prefix of [KEY.chunks, KEY.outcomes, KEY.votes])
      await keys.removeSpan(spanOfPrefix(prefix), isForgotten);
    await unregister(keys);
  }

  async #requireHaltsAll(index: number): Promise<void> {
    const keys = this.#keys;
    if ((await readProgress(keys)) >= index)
      throw refusal(
        `a stopped replica of ${keys.title} has applied entry ${index}, and may have acknowledged it. Correct the replicas that fail. To lose that write, and give up the store of the stopped replica, add --force`,
      );
    const halt = await readHalt(keys);
    if (halt?.first !== index || halt.last !== index)
      throw refusal(
        `no replica of ${keys.title} has failed at exactly entry ${index}. Start one again, so that it names the entry. If the command ends or blocks its process instead, add --force`,
      );
    if (halt.isLocalFault === true)
      throw refusal(
        `the replica in ${halt.owner} has failed at entry ${index} for a reason of its own, such as a full disk. Remove that, and start it again. If no machine can apply the command, add --force`,
      );
  }

  async #requireKnown(): Promise<void> {
    if ((await listStores(this.#keys)).has(this.#keys.name)) return;
    const { name, log, ofLog } = this.#keys;
    const which = name === "" ? "without a name" : `"${name}"`;
    throw refusal(`the log ${JSON.stringify(log.name)} has no store ${which}. See: ${ofLog.command("status")}`);
  }

  async #requireWriter(outcome: "not-applied" | "unknown" = "not-applied"): Promise<void> {
    const reports = [...(await listReports(this.#keys)).values()];
    if (reports.some(({ hasSnapshots, state }) => hasSnapshots && (state === "following" || state === "loading")))
      return;
    throw new QuorateError("REFUSED", `no replica of ${this.#keys.title} runs that can save a snapshot`, { outcome });
  }

  #findEnd(): Promise<Place> {
    return this.#keys.persist((options) => this.#keys.log.end(options));
  }
}

async function describe(keys: StoreKeys, last: number): Promise<Omit<StoreStatus, "name" | "trims">> {
  const [manifest, reports, dispute, halt, halted, failed] = await Promise.all([
    readManifest(keys),
    listReports(keys),
    readDispute(keys),
    readHalt(keys),
    listHalted(keys),
    readFailedCommands(keys),
  ]);
  const replicas = [...reports.values()].map(({ owner, state, index, position }) => {
    return { owner, state, index, position, lag: Math.max(0, last - index) };
  });
  const passedTo = Math.max(findDecisionUpTo(manifest, Infinity), ...replicas.map(({ index }) => index));
  return {
    snapshots: manifest.snapshots.map((snapshot) => ({ index: indexOf(snapshot), bytes: snapshot.bytes })),
    replicas,
    seededAt: indexOf(findSeed(manifest)) || null,
    skipped: (manifest.decisions ?? []).filter(({ kind }) => kind === "skip").map(indexOf),
    disputedAt: dispute?.index ?? null,
    halt: halt !== null && (halt.last > passedTo || replicas.some(({ state }) => state === "halted")) ? halt : null,
    halted: [...halted.values()].filter(({ store }) => store === keys.name),
    failed,
  };
}

function refusal(message: string): QuorateError {
  return new QuorateError("REFUSED", message, { outcome: "not-applied" });
}
