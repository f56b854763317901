import type { Composite } from "@quorate/machine";
import type { LogLimits } from "../limits.ts";
import type { Announcement } from "../transport/transport.ts";
import { entryBytesMax, type WalLimits } from "../wal/limits.ts";

/**
 * Returns what a node announces to its peers: its state machines, limits and settings, and whether
 * its disk or its memory is full.
 */
export function createAnnouncement(
  composites: Iterable<Composite>,
  limits: LogLimits,
  walLimits: WalLimits,
  diskFull: boolean,
  memoryFull: boolean,
): Announcement {
  const compositeList = [...composites];
  const machines = compositeList.flatMap((composite) => composite.machines);
  const machinesByName = new Map(machines.map((machine) => [machine.name, machine]));
  return {
    kind: "announcement",
    machines: [...machinesByName.values()].sort((one, other) => (one.name < other.name ? -1 : 1)),
    limits: { commandBytesMax: limits.commandBytesMax, entryBytesMax: entryBytesMax(walLimits) },
    settings: Object.fromEntries(compositeList.flatMap((composite) => Object.entries(composite.limits))),
    addresses: [],
    diskFull,
    ...(memoryFull ? { memoryFull } : {}),
  };
}
