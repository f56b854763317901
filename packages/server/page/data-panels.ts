import { showDuration } from "@quorate/base";
import type { LiveClaim, LiveLock, LiveSlot, LiveTables } from "@quorate/sdk";
import { byId, element, row, setChildren } from "./dom.ts";
import { contentOf } from "./nodes-panel.ts";
import type { ObservedCluster } from "./observed.ts";

/** Number of log entries that are shown. */
const ENTRY_ROWS_MAX = 8;

/** Shows the last entries of the log in words, and the keys, locks and sessions. */
export function showData(cluster: ObservedCluster): void {
  showLog(cluster);
  const { tables } = cluster;
  // If no node answers, keep showing the last tables. The top of the page reports the failure.
  if (tables === null) return;
  showKeys(tables);
  showLocks(tables.locks);
  showSessions(tables);
}

function showLog({ nodes }: ObservedCluster): void {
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

function showKeys({ keys }: LiveTables): void {
  const content = keys.map(({ key, value, revision }) =>
    value === null ? [key, "deleted", ""] : [key, value, `revision ${revision}`],
  );
  setChildren(byId("keys"), content, () =>
    content.length === 0 ? [emptyRow("Write a key, and it appears here.")] : content.map((cells) => row(...cells)),
  );
}

function emptyRow(words: string): HTMLTableRowElement {
  return element("tr", {}, element("td", { class: "empty", colspan: "3" }, words));
}

/** In whole seconds, because each new text rebuilds its list. */
function showSeconds(ms: number): string {
  return showDuration(Math.ceil(ms / 1_000) * 1_000);
}

function describeGrant({ token, leftMs, isLease, deadlineInMs }: LiveClaim): string {
  const deadline = deadlineInMs === undefined ? "" : ` · deadline in ${showSeconds(deadlineInMs)}`;
  return `${isLease ? "lease · " : ""}token ${token} · ${showSeconds(leftMs)} left${deadline}`;
}

const VERB_BY_STATE = { held: "holds it", queued: "waits", revoked: "must release it", lost: "is gone" } as const;

function showLocks(locks: readonly LiveLock[]): void {
  const content = locks.map(({ name, claims, more }) => ({
    name,
    more,
    claims: claims.map((claim, index) => {
      const { owner, state } = claim;
      const place = index - claims.findIndex((each) => each.state === "queued") + 1;
      const position = place === 1 ? "next" : `place ${place}`;
      return {
        state,
        words: `${owner} ${VERB_BY_STATE[state]}`,
        rest: state === "queued" ? position : describeGrant(claim),
      };
    }),
  }));
  setChildren(byId("locks"), content, () => {
    if (content.length === 0) return [element("p", { class: "empty" }, "Nobody holds a lock.")];
    return content.map(({ name, claims, more }) => {
      const items = claims.map(({ state, words, rest }) =>
        element(
          "li",
          state === "queued" ? { class: "waits" } : {},
          element("span", { title: words }, words),
          element("span", {}, rest),
        ),
      );
      if (more > 0) items.push(element("li", { class: "waits" }, `and ${more} more`));
      return element("div", { class: "lock" }, element("strong", {}, name), element("ol", {}, ...items));
    });
  });
}

function showSessions({ sessions, sessionCount }: LiveTables): void {
  const content = sessions.map(({ id, owner, leftMs }) => [`Session ${id}`, owner, `${showSeconds(leftMs)} left`]);
  const hiddenCount = sessionCount - sessions.length;
  if (hiddenCount > 0) content.push([`and ${hiddenCount} more`, "", ""]);
  setChildren(byId("sessions"), content, () =>
    content.length === 0 ? [emptyRow("No client has a session.")] : content.map((cells) => row(...cells)),
  );
}
