/** Puts the readable rows of a damaged snapshot into the keyspaces, for a salvage. */
import type { RowRefill } from "@quorate/machine";
import type { History } from "../../machine/history.ts";
import { decodeKeyRow } from "../../machine/key-row.ts";
import type { Store } from "../../machine/store.ts";
import { describeKey, type TableKeeper } from "../tables/table-keeper.ts";

export function refillKeys(store: Store, history: History, tables: TableKeeper): RowRefill {
  store.restoreCounts(0, 0);
  let lastRevision = 0;
  return {
    add(key, row) {
      const state = decodeKeyRow(key, row);
      store.put(state);
      lastRevision = Math.max(lastRevision, state.modRevision);
    },
    end(hasHoles) {
      // The history was lost, so it counts as compacted.
      if (history.lastRevision < lastRevision) history.restoreBounds(lastRevision, lastRevision);
      const droppedCount = hasHoles ? tables.rebuildEntries() : 0;
      return store.size + droppedCount;
    },
    describe: describeKey,
  };
}
