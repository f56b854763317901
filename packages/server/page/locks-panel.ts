import { showDuration } from "@quorate/base";
import type { DescribedClaim, DescribedLock } from "@quorate/lock";
import { type ReadOptions, SESSION_LIST_MAX, SESSION_MACHINE, sessionListQuery } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk/browser";
import { byId, element, setChildren, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";
import { OwnLock } from "./own-lock.ts";
import { type Extent, Reading } from "./reading.ts";

/** The most locks, lock requests of one lock, and sessions that are listed, apart from those of this tab. */
const ROWS_MAX = 8;
const VERB_BY_STATE = { held: "holds it", queued: "waits", revoked: "must release it", lost: "is gone" } as const;

const utf8 = new TextDecoder();

interface Listing {
  /** The lock of this tab comes first. */
  readonly locks: readonly DescribedLock[];
  readonly hasMoreLocks: boolean;
  /** By session, oldest first: the log time at which it ends unless it is renewed. */
  readonly sessionEndsMs: ReadonlyMap<number, number>;
  readonly logTimeMs: number;
}

/** Shows the locks with their holders and waiters, and the sessions. */
export class LocksPanel {
  readonly #quorate: Quorate;
  readonly #own: OwnLock;
  readonly #reading = new Reading("locks", (ownName, options) => this.#read(ownName, options));
  #listing: Listing | null = null;

  constructor(quorate: Quorate) {
    this.#quorate = quorate;
    this.#own = new OwnLock(quorate);
  }

  refresh(cluster: ObservedCluster): void {
    this.#reading.refresh(cluster, this.#own.name);
    const { source } = cluster;
    if (this.#listing === null || source === null) return;
    // A read has the log time of the last write. Leases end without any, so their time left would stand still.
    const listing = { ...this.#listing, logTimeMs: Math.max(this.#listing.logTimeMs, source.logTimeMs ?? 0) };
    this.#showLocks(listing);
    setText(byId("locks-more"), describeMoreLocks(listing, source.lockCount));
    this.#showSessions(listing);
  }

  async #read(ownName: string, options: ReadOptions): Promise<Extent> {
    const { lock, client } = this.#quorate;
    const [{ locks, more }, own, sessions] = await Promise.all([
      lock.list({ ...options, limit: ROWS_MAX }),
      ownName === "" ? null : lock.describe(ownName, options),
      client.read(SESSION_MACHINE, sessionListQuery.encodeQuery(0), options),
    ]);
    const first = own === null || own.occupantCount + own.waiterCount === 0 ? [] : [own];
    this.#listing = {
      locks: [...first, ...locks.filter(({ name }) => name !== ownName)],
      hasMoreLocks: more,
      sessionEndsMs: new Map(
        sessionListQuery.decodeAnswer(sessions.bytes).map(({ id, renewedMs, ttlMs }) => [id, renewedMs + ttlMs]),
      ),
      logTimeMs: sessions.logTimeMs,
    };
    return "whole";
  }

  #showLocks(listing: Listing): void {
    const content = listing.locks.map(({ name, occupants, waiters, occupantCount, waiterCount }) => {
      const lockRequests = [...occupants, ...waiters]
        .filter((lockRequest, index) => index < ROWS_MAX || this.#isOwn(lockRequest))
        .map((lockRequest) => ({
          waits: lockRequest.state === "queued",
          owner: this.#nameOwner(lockRequest),
          verb: VERB_BY_STATE[lockRequest.state],
          facts:
            lockRequest.state === "queued"
              ? describePlace(waiters.indexOf(lockRequest))
              : describeGrant(lockRequest, listing),
        }));
      return { name, lockRequests, more: occupantCount + waiterCount - lockRequests.length };
    });
    setChildren(byId("locks"), content, () => {
      if (content.length === 0) return [element("p", { class: "empty" }, "Nobody holds a lock.")];
      return content.map(({ name, lockRequests, more }) => {
        const items = lockRequests.map(({ waits, owner, verb, facts }) =>
          element(
            "li",
            waits ? { class: "waits" } : {},
            element("span", {}, element("bdi", {}, owner), ` ${verb}`),
            element("span", { class: "facts" }, facts),
          ),
        );
        if (more > 0) items.push(element("li", { class: "waits" }, `and ${more.toLocaleString("en")} more`));
        return element("div", { class: "lock" }, element("strong", {}, name), element("ol", {}, ...items));
      });
    });
  }

  /** The name of a client is known only from its lock requests on the listed locks. */
  #showSessions({ locks, sessionEndsMs, logTimeMs }: Listing): void {
    const lockRequests = locks.flatMap(({ occupants, waiters }) => [...occupants, ...waiters]);
    const content = [...sessionEndsMs]
      .slice(-ROWS_MAX)
      .reverse()
      .map(([id, endsMs]) => {
        const lockRequest = lockRequests.find(({ session, value }) => session === id && value.length > 0);
        return {
          id,
          owner: lockRequest === undefined ? "" : this.#nameOwner(lockRequest),
          left: showSeconds(endsMs - logTimeMs),
        };
      });
    setChildren(byId("sessions"), content, () => {
      if (content.length === 0) return [element("li", { class: "empty" }, "No client has a session.")];
      return content.map(({ id, owner, left }) =>
        element(
          "li",
          {},
          element("strong", {}, `Session ${id}`),
          element("span", { class: "facts" }, `${left} left`),
          element("span", { class: "value" }, owner),
        ),
      );
    });
    const more = sessionEndsMs.size - content.length;
    const bound = sessionEndsMs.size === SESSION_LIST_MAX ? "at least " : "";
    setText(byId("sessions-more"), more === 0 ? "" : `and ${bound}${more} more`);
  }

  #isOwn({ value }: DescribedClaim): boolean {
    return utf8.decode(value) === this.#quorate.owner;
  }

  #nameOwner(lockRequest: DescribedClaim): string {
    const name =
      utf8.decode(lockRequest.value) || (lockRequest.isLease ? "an unnamed client" : `session ${lockRequest.session}`);
    return this.#isOwn(lockRequest) ? `${name} (this tab)` : name;
  }
}

/** @param count - of all locks; undefined if the node does not report it. */
function describeMoreLocks({ locks, hasMoreLocks }: Listing, count: number | undefined): string {
  if (!hasMoreLocks) return "";
  if (count === undefined) return "and more";
  return count > locks.length ? `and ${(count - locks.length).toLocaleString("en")} more` : "";
}

function describePlace(index: number): string {
  return index === 0 ? "next" : `place ${index + 1}`;
}

/** "Left" is the time until the lock request would end if its client sent nothing from now on. */
function describeGrant(lockRequest: DescribedClaim, { sessionEndsMs, logTimeMs }: Listing): string {
  const { session, sessionTtlMs, state, token, endsAtMs, isLease } = lockRequest;
  const hasSession = !isLease && state !== "lost";
  const endsInMs = endsAtMs > 0 ? endsAtMs - logTimeMs : Infinity;
  const sessionLeftMs = (sessionEndsMs.get(session) ?? logTimeMs + sessionTtlMs) - logTimeMs;
  const leftMs = hasSession ? Math.min(endsInMs, sessionLeftMs) : endsInMs;
  const deadline = hasSession && state === "held" && endsAtMs > 0 ? ` · deadline in ${showSeconds(endsInMs)}` : "";
  return `${isLease ? "lease · " : ""}token ${token} · ${showSeconds(leftMs)} left${deadline}`;
}

/** In whole seconds, because each new text rebuilds its list. */
function showSeconds(ms: number): string {
  return showDuration(Math.ceil(Math.max(0, ms) / 1_000) * 1_000);
}
