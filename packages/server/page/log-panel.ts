import type { LiveSlot } from "@quorate/sdk";
import { byId, row, setChildren } from "./dom.ts";
import { contentOf } from "./nodes-panel.ts";
import type { ObservedCluster } from "./observed.ts";

/** Number of log entries that are shown. */
const ENTRY_ROWS_MAX = 8;

/** Shows the last entries of the log in words. */
export function showLog({ nodes }: ObservedCluster): void {
  const slots = new Map<number, LiveSlot>();
  for (const node of nodes.values()) {
    for (const [slot, seen] of node.slots) if (!slots.get(slot)?.words) slots.set(slot, seen);
  }
  const newest = [...slots.values()].sort((one, other) => other.slot - one.slot);
  const entries = newest.slice(0, ENTRY_ROWS_MAX).map((entry) => {
    const nodesWithEntry = [...nodes.values()].filter((node) => node.slots.has(entry.slot));
    const isChosen = nodesWithEntry.some((node) => node.slots.get(entry.slot)!.isChosen);
    const ids = nodesWithEntry.map(({ id }) => id).sort((one, other) => one - other);
    return [String(entry.slot), contentOf(entry), ids.join(" "), isChosen ? "✓" : "…"];
  });
  setChildren(byId("entries"), entries, () => entries.map((cells) => row(...cells)));
}
