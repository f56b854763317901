import * as fc from "fast-check";
import type { Fault } from "../../world/facts/fault.ts";
import type { Attempts } from "./attempts.ts";

/** Maximum number of values to try for one field of a fault. */
const TRIES_MAX = 3;

/** The fields of the configuration to reduce, in this order, each with the value to try. */
const SMALLER_SIZES = [
  ["lockClients", 0],
  ["watchClients", 0],
  ["storeClients", 0],
  ["readClients", 0],
  ["kvClients", 0],
  ["keyedClients", 0],
  ["backupClients", 0],
  ["burstClients", 0],
  ["groups", 1],
  ["groups", 2],
  ["kvClients", 1],
  ["nodes", 3],
  ["keys", 1],
] as const;

/** Reduces the number of clients, nodes, keys and low limits, and tries disks that are never slow. */
export async function reduceLoad(attempts: Attempts): Promise<void> {
  for (const [size, value] of attempts.best.config.plan === undefined ? SMALLER_SIZES : []) {
    const { config } = attempts.best;
    if ((config[size] ?? 0) > value) await attempts.try({ ...attempts.best, config: { ...config, [size]: value } });
  }
  const { slowDiskShare = 0, ...withFastDisks } = attempts.best.config;
  if (slowDiskShare > 0) await attempts.try({ ...attempts.best, config: withFastDisks });
  await restoreLimits(attempts, Object.keys(attempts.best.config.lowLimits ?? {}));
}

/** Gives these low limits their defaults again, except those that the failure needs. */
async function restoreLimits(attempts: Attempts, names: readonly string[]): Promise<void> {
  if (names.length === 0 || attempts.isOver) return;
  const { config } = attempts.best;
  const lowLimits = Object.fromEntries(Object.entries(config.lowLimits!).filter(([name]) => !names.includes(name)));
  if ((await attempts.try({ ...attempts.best, config: { ...config, lowLimits } })) || names.length === 1) return;
  await restoreLimits(attempts, names.slice(0, names.length >> 1));
  await restoreLimits(attempts, names.slice(names.length >> 1));
}

/**
 * Shortens each fault and simplifies its random choices, by trying the smaller numbers that
 * fast-check proposes.
 */
export async function simplifyFaults(attempts: Attempts): Promise<void> {
  for (let index = 0; index < attempts.best.schedule.length; index++) {
    for (const field of ["forMs", "randomBits"] as const) await simplifyField(attempts, index, field);
  }
}

async function simplifyField(attempts: Attempts, index: number, field: "forMs" | "randomBits"): Promise<void> {
  const value = attempts.best.schedule[index]![field];
  const arbitrary = fc.nat({ max: Math.max(1, value) });
  let tries = 0;
  for (const { value: simpler } of arbitrary.shrink(value, undefined)) {
    if (attempts.isOver || ++tries > TRIES_MAX) return;
    const schedule = attempts.best.schedule.map((fault, at): Fault =>
      at === index ? { ...fault, [field]: simpler } : fault,
    );
    if (await attempts.try({ ...attempts.best, schedule })) return;
  }
}
