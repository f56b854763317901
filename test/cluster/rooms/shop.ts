import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { positionBound, positionOf } from "@quorate/ranges";
import type { VirtualCluster } from "../virtual-cluster.ts";

export const YEAR_MS = 365 * 86_400_000;

/** Keeps what it gets. While it is shut, it refuses all but "open". */
export const inboxes = keyed(
  fromReducer({
    name: "inboxes",
    version: 1,
    initial: { isShut: false, items: [] as readonly string[] },
    apply(state, item: string) {
      if (item === "shut" || item === "open") return [{ ...state, isShut: item === "shut" }, null];
      if (state.isShut || item === "poison") refuse("not now");
      return [{ ...state, items: [...state.items, item] }, null];
    },
    sessionEnded: (state) => state,
  }),
  { endsSessionsOnMove: true },
);

interface Order {
  readonly endsMs?: number;
  readonly send?: readonly string[];
  readonly to?: string;
  readonly machine?: string;
  readonly job?: { readonly data: string; readonly dueDateMs?: number };
  readonly ending?: "refuse" | "unencodable";
}

/** When a sale ends, it tells the inbox of its own name, and adds a job. */
export const sales = keyed(
  fromReducer({
    name: "sales",
    version: 1,
    effects: true,
    initial: { endsMs: Infinity, closedMs: 0 },
    apply(state, { endsMs, send = [], to, machine, job, ending }: Order, _at, room) {
      for (const item of send) room.send(machine ?? inboxes, to ?? room.key, item);
      if (job !== undefined) room.addJob("mails", job.data, job.dueDateMs ? { dueDateMs: job.dueDateMs } : {});
      if (ending === "refuse") refuse("no");
      const result = { key: room.key, dateMs: room.dateMs, closedMs: state.closedMs };
      return [endsMs ? { endsMs, closedMs: 0 } : state, ending ? (Symbol() as never) : result];
    },
    timer: {
      dueDateMs: (state) => state.endsMs,
      fire(_state, _at, room) {
        room.send(inboxes, room.key, "closed");
        return { endsMs: Infinity, closedMs: room.dateMs };
      },
    },
    query: (state, _question: null, { key, dateMs }) => ({ key, dateMs, closedMs: state.closedMs }),
  }),
);

/** Moves a room between groups 2 and 3. */
export async function move(cluster: VirtualCluster, machine: string, key: string, from: number): Promise<string> {
  const span = { from: positionBound(positionOf(key)), end: positionBound(positionOf(key) + 1) };
  return (await cluster.node(1).moveSlice({ machine, span, from, to: 5 - from })).kind;
}
