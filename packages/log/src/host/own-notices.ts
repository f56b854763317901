import type { Ballot } from "@quorate/paxos";
import type { LeadershipNotice } from "../transport/transport.ts";

/** The most notices in one heartbeat. If there are more, the next heartbeats contain the rest. */
const NOTICES_PER_HEARTBEAT_MAX = 1_024;

/** The notices of this process that have changed since a peer last received them. */
export interface NoticeChanges {
  /** The peer has all notices up to this version once it has received `notices`. */
  readonly version: number;
  readonly notices: readonly LeadershipNotice[];
}

/**
 * The leadership notices of this process, one for each group that it has led. A {@link LeadershipNotice} tells the
 * peers whether this process leads the group. Each change of a notice gets the next version number,
 * from 1.
 */
export class OwnNotices {
  /** By group, in the order of their versions. */
  readonly #notices = new Map<number, { readonly version: number; readonly notice: LeadershipNotice }>();
  #version = 0;

  /** The number of the last change. */
  get version(): number {
    return this.#version;
  }

  /**
   * Stores the present notice for a group if it has changed. A node leads only once in each ballot
   * (rule 3). So if the ballot is the same, only the membership can have changed. Returns whether it has changed.
   */
  set(notice: LeadershipNotice): boolean {
    const { group, ballot, membersSlot } = notice;
    const last = this.#notices.get(group)?.notice;
    if (ballot === (last?.ballot ?? 0) && (ballot === 0 || membersSlot === last?.membersSlot)) return false;
    this.#version += 1;
    this.#notices.delete(group);
    this.#notices.set(group, { version: this.#version, notice });
    return true;
  }

  /**
   * Returns the ballot of the notice for `group`, if the changes up to `version` include this notice;
   * otherwise 0.
   */
  confirmedBallot(group: number, version: number): Ballot {
    const last = this.#notices.get(group);
    return last !== undefined && last.version <= version ? last.notice.ballot : 0;
  }

  /** Returns all notices, including those that have ended. */
  *all(): Iterable<LeadershipNotice> {
    for (const { notice } of this.#notices.values()) yield notice;
  }

  /** Returns the notices that changed after the version `base`, the oldest changes first. */
  findChangesSince(base: number): NoticeChanges {
    const notices: LeadershipNotice[] = [];
    if (base === this.#version) return { version: base, notices };
    for (const { version, notice } of this.#notices.values()) {
      if (version <= base) continue;
      notices.push(notice);
      if (notices.length === NOTICES_PER_HEARTBEAT_MAX) return { version, notices };
    }
    return { version: this.#version, notices };
  }
}
