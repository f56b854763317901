import { type Graph, LINK, PROCESS, REALTIME, RW, WR, WW } from "./graph.ts";
import type { Append, KeyHistory } from "./keys.ts";
import type { ListTransaction } from "./transaction.ts";

/** Adds the dependencies on one key. `order` has the appends that were read; the other committed ones follow them. */
export function addDependencies(
  graph: Graph,
  { key, appends, reads }: KeyHistory,
  order: readonly Append[],
  isCommitted: readonly boolean[],
): void {
  const addWrite = (first: Append | undefined, next: Append): void => {
    if (first)
      graph.add({ from: first.writer, to: next.writer, kind: WW, key, earlier: first.element, later: next.element });
  };
  for (const [at, append] of order.entries()) addWrite(order[at - 1], append);
  const wasRead = new Set(order);
  const unread = [...appends.values()].filter((each) => each.isLast && isCommitted[each.writer] && !wasRead.has(each));
  for (const append of unread) addWrite(order.at(-1), append);

  const readersOfAll = new Set<number>();
  for (const { reader, found } of reads) {
    const [newest, next] = [order[found - 1], order[found]];
    // An intermediate read is reported as G1b, and would come back as a cycle.
    if (newest?.isLast === false) continue;
    if (newest) graph.add({ from: newest.writer, to: reader, kind: WR, key, earlier: newest.element });
    if (next) graph.add({ from: reader, to: next.writer, kind: RW, key, later: next.element });
    else readersOfAll.add(reader);
  }
  if (unread.length > 0 && readersOfAll.size > 0) addMissedAppends(graph, key, readersOfAll, unread);
}

/** Each reader of the whole order precedes each other transaction whose append nobody read. */
function addMissedAppends(graph: Graph, key: string, readers: ReadonlySet<number>, unread: readonly Append[]): void {
  const hub = graph.addHub();
  for (const from of readers) graph.add({ from, to: hub, kind: RW, key });
  for (const { writer, element } of unread)
    if (!readers.has(writer)) graph.add({ from: hub, to: writer, kind: LINK, later: element });
  // Through the hub, a reader that also appends would precede itself. Two such already form a cycle.
  for (const { writer, element } of unread.filter((each) => readers.has(each.writer)).slice(0, 2))
    for (const from of readers) graph.add({ from, to: writer, kind: RW, key, later: element });
}

/** Orders each `ok` transaction before those that began after it returned. */
export function addTimeOrder(graph: Graph, history: readonly ListTransaction[]): void {
  const calls = [...history.keys()].sort((a, b) => history[a]!.invokedAt - history[b]!.invokedAt);
  const returns = calls.filter((index) => history[index]!.outcome === "ok");
  returns.sort((a, b) => history[a]!.returnedAt - history[b]!.returnedAt);
  const lastOfProcess = new Map<number, number>();
  let now: number | undefined;
  let returned = 0;
  for (const to of calls) {
    const { process, invokedAt, outcome } = history[to]!;
    if (outcome === "not-applied") continue;
    const hasReturned = (index: number | undefined): index is number =>
      index !== undefined && history[index]!.returnedAt < invokedAt;
    if (hasReturned(returns[returned])) {
      const hub = graph.addHub();
      if (now !== undefined) graph.add({ from: now, to: hub, kind: LINK });
      now = hub;
      while (hasReturned(returns[returned])) graph.add({ from: returns[returned++]!, to: hub, kind: REALTIME });
    }
    if (now !== undefined) graph.add({ from: now, to, kind: LINK });
    const from = lastOfProcess.get(process);
    if (from !== undefined && history[from]!.returnedAt <= invokedAt) graph.add({ from, to, kind: PROCESS });
    if (outcome === "ok") lastOfProcess.set(process, to);
  }
}
