import { showValue } from "../operation.ts";
import type { Findings, KeyAnomalyType } from "./anomaly.ts";
import { type Append, firstDifference, type KeyHistory, type Read } from "./keys.ts";
import { label, type ListTransaction, showList } from "./transaction.ts";

/**
 * Returns the appends to a key that were read, in their order: the longest read shows it, and all
 * others must be its prefixes. Reports the anomalies of the key. Returns null if they leave no order.
 */
export function versionOrder(
  history: readonly ListTransaction[],
  ofKey: KeyHistory,
  findings: Findings,
): Append[] | null {
  const { key, appends, reads } = ofKey;
  if (reads.length === 0) return [];
  const longest = reads.reduce((best, read) => (read.list.length > best.list.length ? read : best));
  let hasOrder = checkElements(history, ofKey, longest, findings);
  const updates = new Map<unknown, Read>();
  for (const read of reads) {
    const { reader, list, found } = read;
    const at = firstDifference(list, longest.list);
    if (at >= 0) {
      hasOrder = false;
      checkElements(history, ofKey, read, findings);
      const [one, other] = [read, longest].map((each) => `${showValue(each.list[at]!)} for ${label(each.reader)}`);
      const reason = `Element ${at + 1} of ${showValue(key)} is ${one}, but ${other}.`;
      findings.add("incompatible-order", [reader, longest.reader], [reason]);
    }
    const newest = found === 0 ? undefined : appends.get(list[found - 1]!);
    if (newest?.isLast === false) {
      const what = `${label(reader)} read ${showValue(key)} up to ${showValue(newest.element)}`;
      findings.add("G1b", [newest.writer, reader], [`${what}, but ${label(newest.writer)} went on to append more.`]);
    }
    if (!read.alsoAppends) continue;
    const rival = updates.get(list[found - 1]);
    updates.set(list[found - 1], read);
    if (rival?.found !== found || firstDifference(list.slice(0, found), rival.list) >= 0) continue;
    const both = `${label(rival.reader)} and ${label(reader)} both`;
    const reason = `${both} found ${showValue(key)} as ${showList(list.slice(0, found))}, and both appended to it.`;
    findings.add("lost-update", [rival.reader, reader], [reason]);
  }
  return hasOrder ? longest.list.map((element) => appends.get(element)!) : null;
}

/** Whether each element is there once, may have been committed, and follows its writer's earlier ones. */
function checkElements(
  history: readonly ListTransaction[],
  { key, appends }: KeyHistory,
  { reader, list }: Read,
  findings: Findings,
): boolean {
  const seen = new Set<Append>();
  let isSound = true;
  for (const element of list) {
    const append = appends.get(element);
    const report = (type: KeyAnomalyType, rest: string): void => {
      isSound = false;
      const reason = `${label(reader)} read ${showValue(element)} in ${showValue(key)}${rest}.`;
      findings.add(type, append === undefined ? [reader] : [append.writer, reader], [reason]);
    };
    if (append === undefined) {
      report("garbage-read", ", but no transaction appended it");
      continue;
    }
    const { writer, previous } = append;
    if (seen.has(append)) report("duplicate-elements", ` twice, but ${label(writer)} appended it once`);
    if (history[writer]!.outcome === "not-applied") report("G1a", `, but its writer ${label(writer)} failed`);
    if (previous !== undefined && !seen.has(previous))
      report(
        "incompatible-order",
        `, but not after ${showValue(previous.element)}, which ${label(writer)} appended first`,
      );
    seen.add(append);
  }
  return isSound;
}
