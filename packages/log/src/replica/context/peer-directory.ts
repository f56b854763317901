import type { SupportedMachine } from "@quorate/machine";
import type { Member, Sender } from "@quorate/paxos";
import { reaches, type Shortage } from "../../shortage.ts";
import type { Announcement } from "../../transport/transport.ts";

/** A peer's process, and what it has announced about itself. */
export interface AnnouncedPeer {
  readonly from: Sender;
  readonly announcement: Announcement;
}

const EMPTY_ANNOUNCEMENT: Announcement = {
  kind: "announcement",
  machines: [],
  limits: {},
  settings: {},
  addresses: [],
};

/**
 * Stores what this node and its peers have announced: supported state machines, limits and
 * settings. The announcements are kept in memory only, since every peer sends its own again on each
 * new link.
 */
export class PeerDirectory {
  readonly #node: number;
  readonly #peers = new Map<number, AnnouncedPeer>();
  ownAnnouncement: Announcement = EMPTY_ANNOUNCEMENT;
  /** Every status has them. Null until they are needed. */
  #differences: readonly string[] | null = null;
  /**
   * The lowest `commandBytesMax` of this node and all known peers, members or not. Commands up to
   * this size need no further check.
   */
  commandBytesLowest = 0;
  /** The lowest `entryBytesMax` of this node and all known peers, members or not. */
  entryBytesLowest: number = Infinity;
  /** Whether any node announced that its disk has no space for new entries. */
  hasFullDisk = false;
  /** Whether any node announced that its disk will soon be full. */
  hasLowDisk = false;
  /** Whether any node announced that its memory is full. */
  hasFullMemory = false;

  constructor(node: number) {
    this.#node = node;
  }

  /** The other nodes that have announced themselves to this process. */
  get nodes(): Iterable<number> {
    return this.#peers.keys();
  }

  /**
   * Stores this node's announcement. Returns whether it changed, so that it must be sent to the
   * peers.
   */
  setOwnAnnouncement(announcement: Announcement): boolean {
    if (JSON.stringify(announcement) === JSON.stringify(this.ownAnnouncement)) return false;
    this.ownAnnouncement = announcement;
    this.#summarizeAnnouncements();
    return true;
  }

  /** Whether this node's log takes no entries, and its own checkpoints may never change that. */
  get isOwnDiskStuck(): boolean {
    return this.ownAnnouncement.logExhausted === true && reaches(this.ownAnnouncement.disk, "overdrawn");
  }

  diskOf(peer: number): Shortage | undefined {
    return this.#peers.get(peer)?.announcement.disk;
  }

  receive(from: Sender, announcement: Announcement): void {
    this.#peers.set(from.node, { from, announcement });
    this.#summarizeAnnouncements();
  }

  /**
   * Returns the last announcement of `node`. Returns `null` if the node has announced nothing since
   * this process started, or if its last announcement came from a disk with another incarnation
   * (the number that identifies a disk). For this node itself, `incarnation` is ignored.
   */
  announcementOf(node: number, incarnation: number): Announcement | null {
    if (node === this.#node) return this.ownAnnouncement;
    const peer = this.#peers.get(node);
    return peer !== undefined && peer.from.incarnation === incarnation ? peer.announcement : null;
  }

  /**
   * Returns the member with the lowest announced value of the limit `name`, and that value. Returns
   * this node if no member has a lower one.
   */
  findLowestLimit(name: string, members: readonly Member[]): { readonly node: number; readonly value: number } {
    let lowest = { node: this.#node, value: this.ownAnnouncement.limits[name] ?? Infinity };
    for (const { node, incarnation } of members) {
      const value = this.announcementOf(node, incarnation)?.limits[name] ?? Infinity;
      if (value < lowest.value) lowest = { node, value };
    }
    return lowest;
  }

  /** Returns a peer that runs another version of Node.js than this node; null if none is known. */
  findOtherNodeJs(): { readonly node: number; readonly nodeJs: string } | null {
    for (const [node, { announcement }] of this.#peers) {
      const { nodeJs } = announcement;
      if (nodeJs !== undefined && nodeJs !== this.ownAnnouncement.nodeJs) return { node, nodeJs };
    }
    return null;
  }

  /**
   * Describes, in one sentence each, the differences between this node and its peers that an
   * operator must resolve.
   */
  describeDifferences(): readonly string[] {
    this.#differences ??= [...this.#peers.values()]
      .sort((one, other) => one.from.node - other.from.node)
      .flatMap(({ from, announcement }) => this.#describeDifferencesTo(from.node, announcement));
    return [...this.#differences];
  }

  #summarizeAnnouncements(): void {
    const all = [this.ownAnnouncement, ...[...this.#peers.values()].map((peer) => peer.announcement)];
    const lowest = (name: string): number => Math.min(...all.map(({ limits }) => limits[name] ?? Infinity));
    this.#differences = null;
    this.commandBytesLowest = lowest("commandBytesMax");
    this.entryBytesLowest = lowest("entryBytesMax");
    this.hasFullDisk = all.some(({ disk }) => reaches(disk, "full"));
    this.hasLowDisk = all.some(({ disk }) => reaches(disk, "low"));
    this.hasFullMemory = all.some(({ memory }) => reaches(memory, "full"));
  }

  #describeDifferencesTo(peer: number, peerAnnouncement: Announcement): readonly string[] {
    return [
      ...findMissingMachines(peerAnnouncement.machines, this.ownAnnouncement.machines).map((name) =>
        describeMissingMachine(this.#node, peer, name),
      ),
      ...findMissingMachines(this.ownAnnouncement.machines, peerAnnouncement.machines).map((name) =>
        describeMissingMachine(peer, this.#node, name),
      ),
      ...findDifferences(this.ownAnnouncement.limits, peerAnnouncement.limits).map(([name, ownValue, value]) => {
        const nodeWithLowerLimit = value < ownValue ? peer : this.#node;
        const lowest = Math.min(value, ownValue);
        const highest = Math.max(value, ownValue);
        return (
          `node ${nodeWithLowerLimit} has the limit ${name}=${lowest}, node ${nodeWithLowerLimit === peer ? this.#node : peer} has ${highest}: ` +
          `the lower one binds the cluster until node ${nodeWithLowerLimit} is restarted with ${name}=${highest}`
        );
      }),
      ...findDifferences(this.ownAnnouncement.settings, peerAnnouncement.settings).map(
        ([name, ownValue, value]) =>
          `node ${this.#node} runs with ${name}=${ownValue}, node ${peer} with ${name}=${value}: their states will ` +
          `diverge. This setting of a log cannot change: restart the node that has a new value with the old one`,
      ),
    ];
  }
}

function describeMissingMachine(node: number, other: number, name: string): string {
  return (
    `node ${node} lacks the state machine "${name}", which node ${other} has: its commands cannot be applied there; ` +
    `restart node ${node} with that machine`
  );
}

function findMissingMachines(
  wanted: readonly SupportedMachine[],
  present: readonly SupportedMachine[],
): readonly string[] {
  const names = new Set(present.map((machine) => machine.name));
  return wanted.map((machine) => machine.name).filter((name) => !names.has(name));
}

/**
 * Returns the names that have different values in the two records. Each result has the name, the
 * own value and the other value. Names that only one record has are left out.
 */
function findDifferences(
  own: Readonly<Record<string, number>>,
  other: Readonly<Record<string, number>>,
): readonly (readonly [string, number, number])[] {
  return Object.entries(own).flatMap(([name, value]) => {
    const otherValue = Object.hasOwn(other, name) ? other[name] : undefined;
    return otherValue === undefined || otherValue === value ? [] : [[name, value, otherValue] as const];
  });
}
