/** Which stores follow a log, and which of its entries they need (log rule 19). */
import { QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { parsePlace, type Place } from "../../logs/entries.ts";
import type { StoredLog } from "../../logs/stored-log.ts";
import { LOG_KEY } from "./key-names.ts";
import { indexOf, readManifest } from "./manifest.ts";
import { listReports } from "./roster.ts";
import { StoreKeys } from "./store-keys.ts";

export interface Registration {
  readonly trims: boolean;
}

export interface Retention {
  /** The first entry that must stay; null if all must. */
  readonly kept: Place | null;
  /** Whether a replica that joins needs more than the stores do. That passes. */
  readonly isHeld: boolean;
  /** Another store that needs more than this one, although no replica of it runs. */
  readonly absent: string | null;
}

/** @param trims - undefined leaves the choice of an earlier replica. */
export async function register({ ofLog, name }: StoreKeys, trims: boolean | undefined): Promise<void> {
  const known = await ofLog.read<Registration>(LOG_KEY.registrations + name);
  if (known === null && trims === undefined)
    await ofLog.swap(LOG_KEY.registrations + name, null, JSON.stringify({ trims: true }));
  else if (trims !== undefined && trims !== known?.trims) await ofLog.write(LOG_KEY.registrations + name, { trims });
}

export function unregister({ ofLog, name }: StoreKeys): Promise<void> {
  return ofLog.remove(LOG_KEY.registrations + name);
}

/** By the name of each store. In the stored data of 0.5.0, a store has a manifest, but no registration. */
export async function listStores({ ofLog }: StoreKeys): Promise<Map<string, Registration>> {
  const stores = await ofLog.list<Registration>(LOG_KEY.registrations);
  if (!stores.has("") && (await readManifest(ofLog)).writer !== "") stores.set("", { trims: true });
  return stores;
}

/** For the trim of a user. Throws if it would delete an entry that the newest snapshot of some store lacks. */
export async function requireCovered(log: StoredLog, before: Place, options: CallOptions): Promise<void> {
  const { signal = new AbortController().signal } = options;
  const ofLog = new StoreKeys(log, "", signal, (request) => request(options));
  for (const name of (await listStores(ofLog)).keys()) {
    const keys = ofLog.of(name);
    // The entry of the snapshot stays too, because a replica that has loaded it checks its position there.
    const savedAt = indexOf((await readManifest(keys)).snapshots[0]);
    if (before.index <= savedAt) continue;
    const beforeMax = Math.max(savedAt, (await log.first(options)).index);
    if (before.index <= beforeMax) continue;
    const message =
      `trim: new replicas of ${keys.title} need the entries from ${beforeMax} on, because ${savedAt === 0 ? "it has no snapshot" : "its newest snapshot ends there"}. ` +
      `If the store has "save" and "load", first run: ${keys.command("snapshot")}. If the store is gone for good, run: ${keys.command("forget")}`;
    throw new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { beforeMax } });
  }
}

/** @param own - the first entry that the store of `keys` needs. */
export async function findRetention(keys: StoreKeys, own: Place): Promise<Retention> {
  const stores = await listStores(keys);
  if ([...stores.values()].some(({ trims }) => !trims)) return { kept: null, isHeld: false, absent: null };
  const [needs, holds] = [[own], [] as Place[]];
  let absent: string | null = null;
  for (const name of new Set([keys.name, ...stores.keys()])) {
    const reports = [...(await listReports(keys.of(name))).values()];
    holds.push(...reports.flatMap((report) => (report.holds === null ? [] : parsePlace(report.holds.position))));
    if (name === keys.name) continue;
    const need = parsePlace((await readManifest(keys.of(name))).snapshots[1]?.position ?? 0);
    if (need.index < own.index && reports.length === 0) absent = name;
    needs.push(need);
  }
  const [kept] = [...needs, ...holds].sort((one, other) => one.index - other.index);
  return { kept: kept!.index === 0 ? null : kept!, isHeld: holds.includes(kept!), absent };
}
