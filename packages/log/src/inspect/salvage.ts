import { QuorateError } from "@quorate/base";
import { CallFailure, type Composite, nameStep, readWholeImage } from "@quorate/machine";
import { ENGINE_DEFAULTS, type Entry, MAJORITY, type MembershipEpoch, slotsAheadMax } from "@quorate/paxos";
import type { Disk, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { asReadOnly } from "../disk/read-only.ts";
import { unreadableImage } from "../errors.ts";
import { type Identity, loadIdentity } from "../host/identity.ts";
import { ASIDE_FOLDER } from "../host/set-aside.ts";
import { readRulings } from "../replica/context/ruling-file.ts";
import { Applier } from "../replica/apply/applier.ts";
import { ImageReader } from "../store/image-reader.ts";
import { SNAPSHOT_DEFAULTS } from "../store/limits.ts";
import { openSnapshots, type Snapshots } from "../store/snapshots.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { recover } from "../wal/recovery.ts";
import { durableStatesOf } from "../wal/wal.ts";
import type { Step } from "../transport/fault-messages.ts";
import { type MendCopiesOptions, readMended, type StoredCopy } from "./mend-copies.ts";
import { findChosenTo, type GroupCopy, findMergedChosenTo, hasAllChosen, mergeVotes } from "./merge-copies.ts";

/** The data folder of a stopped node, opened for reading. */
export interface SalvagedFolder {
  readonly identity: Identity;
  /** Returns what the folder has of a group. */
  find(group: number): GroupCopy;
  /** Returns the steps of a group that its replicas have agreed to skip, as far as the folder says. */
  findSkipped?(group: number): readonly Step[];
  /**
   * Reads the group's newest snapshot; the result is null if there is none. `push` gets the state of
   * the machines in chunks. Discard the chunks unless `done` reports success.
   */
  readSnapshot(group: number, push: (chunk: Uint8Array) => void, done: Done<SnapshotHead | null>): void;
}

/** The state of a group that was read from data folders. */
export interface Salvaged {
  /** The identity of the folder with the latest entries. */
  readonly identity: Identity;
  readonly head: SnapshotHead;
  /** The state machines, with all slots up to `head.slot` applied. */
  readonly composite: Composite;
  /**
   * The last slot up to which `composite` certainly has the chosen entries. It may include later
   * entries, which may have been only accepted.
   */
  readonly chosenTo: number;
  /**
   * Whether the state certainly includes every entry that was chosen. If not, the last acknowledged
   * changes may be missing, and the last entries may differ from the chosen ones.
   */
  readonly isComplete: boolean;
  /** Describes each step that was left out because it failed in this process. */
  readonly failedSteps?: readonly string[];
}

/** The files behind the folders that `openSalvage` has returned. */
const filesOfFolders = new WeakMap<SalvagedFolder, { readonly disk: Disk; readonly snapshots: Snapshots }>();

/**
 * Opens the data folder of a stopped node, for the case that a quorum is lost permanently. Changes
 * nothing on disk.
 *
 * Errors: `BAD_OPTION`, `LOG_CORRUPT`, `LOG_NEWER`, `LOG_FAILED`.
 *
 * @param disk - the data folder, which the caller must have locked.
 */
export function openSalvage(disk: Disk, done: Done<SalvagedFolder>): void {
  const fail = (error: QuorateError): void => {
    done(error, undefined as never);
  };
  const readOnlyDisk = asReadOnly(disk);
  loadIdentity(readOnlyDisk, (identityError, loaded) => {
    if (identityError !== null) return fail(identityError);
    const { identity } = loaded;
    if (identity.state === "superseded" && identity.rejoins !== undefined) {
      const message = `node ${identity.node} was interrupted while it set its data aside. Start it once, and then use the copy in its folder ${ASIDE_FOLDER}`;
      return fail(new QuorateError("SUPERSEDED", message, { outcome: "not-applied" }));
    }
    const { cluster } = identity;
    openSnapshots({ disk: readOnlyDisk, cluster, limits: SNAPSHOT_DEFAULTS }, (snapshotsError, snapshots) => {
      if (snapshotsError !== null) return fail(snapshotsError);
      const openSlots = slotsAheadMax(ENGINE_DEFAULTS.limits);
      const coveredTo = (group: number): number => snapshots.latest(group)?.slot ?? 0;
      recover({ disk: readOnlyDisk, cluster, openSlots, coveredTo }, (recoverError, recovery) => {
        if (recoverError !== null) return fail(recoverError);
        const { groups, initialState } = durableStatesOf(recovery);
        const folder: SalvagedFolder = {
          identity,
          find: (group) => {
            const { durable, hasLeft } = groups.get(group) ?? { durable: initialState, hasLeft: false };
            return { identity, snapshot: snapshots.latest(group), durable, hasLeft };
          },
          readSnapshot: (group, push, readDone) => snapshots.read(group, push, readDone),
        };
        const files = [...recovery.segments, ...recovery.spares];
        const end: Done<SalvagedFolder> = (error, opened) => {
          filesOfFolders.set(opened, { disk: readOnlyDisk, snapshots });
          done(error, opened);
        };
        runInOrder(
          files,
          ({ file }, next) => file.close(next),
          (closeError) => (closeError === null ? addSkippedSteps(readOnlyDisk, folder, end) : fail(closeError)),
        );
      });
    });
  });
}

function addSkippedSteps(disk: Disk, folder: SalvagedFolder, done: Done<SalvagedFolder>): void {
  readRulings(disk, (error, rulings) => {
    // If the file is damaged, its steps fail again, and are reported.
    if (error !== null) return done(error.code === "LOG_CORRUPT" ? null : error, folder);
    const findSkipped = (group: number): readonly Step[] =>
      rulings.latest.get(group)?.filter(({ state }) => state === "skipped") ?? [];
    done(null, { ...folder, findSkipped });
  });
}

/**
 * Reads the state of one group from the data folders of several nodes: restores the newest snapshot that is
 * intact or can be mended, and applies all later entries, as a new leader would. `done` gets null if no folder has
 * intact data of the group. A step that fails for lack of stack or memory is skipped.
 *
 * Errors: `UNKNOWN_MACHINE`, `LOG_CORRUPT`, `LOG_NEWER`, `LOG_FAILED`.
 *
 * @param machine - a composite of the same state machines as in the log, before its first batch.
 * @param firstMembers - the members with which the group began.
 * @param skippedSteps - steps that an operator wants skipped, for example because they never end.
 * @param onUnmended - learns what a snapshot lacks that is left out because it cannot be mended.
 */
export function salvageGroup(
  folders: readonly SalvagedFolder[],
  group: number,
  machine: Composite,
  firstMembers: Identity["members"],
  done: Done<Salvaged | null>,
  skippedSteps: readonly Step[] = [],
  onUnmended: (error: QuorateError) => void = () => undefined,
): void {
  const copies = folders.map((folder) => folder.find(group));
  const newestFirst = sortNewestFirst(folders, group);
  const agreedSteps = folders.flatMap((folder) => folder.findSkipped?.(group) ?? []);
  const skips: Skips = { steps: [...skippedSteps, ...agreedSteps], failed: [] };
  const mend: MendFolder = (folder, push, mendDone) => {
    const [damaged] = findStoredCopy(folder, group);
    if (damaged === undefined) return mendDone(null);
    const others = newestFirst.flatMap((other) => (other === folder ? [] : findStoredCopy(other, group)));
    const options = { cluster: folder.identity.cluster, machine, replay: replayPart(copies, skips) };
    readMended(damaged, others, options, push, (error) => {
      if (error !== null) onUnmended(error);
      mendDone(error === null ? damaged.snapshot.head : null);
    });
  };
  const attempt = (): void =>
    readSnapshot(newestFirst, group, machine, mend, (error, { head, image }) => {
      if (error !== null) return done(error, null);
      let salvaged: ReturnType<typeof replay>;
      try {
        if (head === null) image.push(readWholeImage(machine.image()));
        salvaged = replay(copies, group, image.end(), head, firstMembers, skips);
      } catch (thrown) {
        return done(thrown instanceof QuorateError ? thrown : unreadableImage(group, head?.slot ?? 0, thrown), null);
      }
      if (salvaged === "torn") attempt();
      else done(null, salvaged);
    });
  attempt();
}

/** A snapshot that was read. `head` is null if there was no intact one. */
interface ReadSnapshot {
  readonly head: SnapshotHead | null;
  readonly image: ImageReader;
}

/** Like `readSnapshot` of a folder whose snapshot is damaged. `done` gets null if it cannot be mended. */
type MendFolder = (
  folder: SalvagedFolder,
  push: (chunk: Uint8Array) => void,
  done: (head: SnapshotHead | null) => void,
) => void;

export function sortNewestFirst(folders: readonly SalvagedFolder[], group: number): SalvagedFolder[] {
  const slotOf = (folder: SalvagedFolder): number => folder.find(group).snapshot?.slot ?? 0;
  return folders.toSorted((one, other) => slotOf(other) - slotOf(one));
}

/** Returns undefined unless `folder` comes from `openSalvage`. */
export function findDisk(folder: SalvagedFolder): Disk | undefined {
  return filesOfFolders.get(folder)?.disk;
}

/** Returns nothing unless the folder has a snapshot with rows. */
export function findStoredCopy(folder: SalvagedFolder, group: number): StoredCopy[] {
  const files = filesOfFolders.get(folder);
  const snapshot = files?.snapshots.newest(group);
  return snapshot?.hasRows === true ? [{ disk: files!.disk, snapshot }] : [];
}

/** See `MendCopiesOptions.replay`. What fails in a guessed state is not added to `skips`. */
function replayPart(copies: readonly GroupCopy[], skips: Skips): MendCopiesOptions["replay"] {
  return (composite, head, slotTo) => {
    const applier = new Applier(composite, ignore, ignore);
    const ownSkips = { steps: [...skips.steps], failed: [] };
    applier.replace(composite, head.slot, head.orderState);
    mergeVotes(copies, head.slot).every((entry) => entry.slot <= slotTo && applySkipping(applier, entry, ownSkips));
    return applier.appliedTo;
  };
}

/** Reads the snapshot of the first folder. If it is damaged and cannot be mended, continues with the next folder. */
function readSnapshot(
  [folder, ...others]: readonly SalvagedFolder[],
  group: number,
  machine: Composite,
  mend: MendFolder,
  done: Done<ReadSnapshot>,
): void {
  const image = new ImageReader(machine.restore());
  if (folder === undefined) return done(null, { head: null, image });
  folder.readSnapshot(
    group,
    (chunk) => image.push(chunk),
    (error, head) => {
      if (error?.code !== "LOG_CORRUPT") return done(error, { head, image });
      const mended = new ImageReader(machine.restore());
      const end = (mendedHead: SnapshotHead | null): void =>
        mendedHead === null
          ? readSnapshot(others, group, machine, mend, done)
          : done(null, { head: mendedHead, image: mended });
      mend(folder, (chunk) => mended.push(chunk), end);
    },
  );
}

/** The steps to skip, and descriptions of those among them that have failed in this process. */
interface Skips {
  readonly steps: Step[];
  readonly failed: string[];
}

/** Applies `entry`, and skips the steps that fail. Returns false if one of them has torn the state. */
function applySkipping(applier: Applier, entry: Entry, skips: Skips): boolean {
  let resume: CallFailure["resume"] = null;
  for (;;) {
    const skipped = skips.steps.filter(({ slot }) => slot === entry.slot).map(({ index }) => index);
    try {
      applier.apply(entry, skipped, resume);
      return true;
    } catch (thrown) {
      if (!(thrown instanceof CallFailure) || skipped.includes(thrown.call.index)) throw thrown;
      for (const { call, message } of [thrown, ...thrown.later]) {
        skips.steps.push({ slot: entry.slot, index: call.index });
        skips.failed.push(`step ${nameStep(call)}: ${message}`);
      }
      ({ resume } = thrown);
      if (resume === null) return false;
    }
  }
}

/**
 * Applies the entries after the snapshot. Returns null if there is neither a snapshot nor an entry,
 * and `torn` if it must start again with the steps that it has added to `skips`.
 */
function replay(
  copies: readonly GroupCopy[],
  group: number,
  composite: Composite,
  head: SnapshotHead | null,
  firstMembers: Identity["members"],
  skips: Skips,
): Salvaged | "torn" | null {
  const base = head?.slot ?? 0;
  const entries = mergeVotes(copies, base);
  const chosenTo = findMergedChosenTo(copies, base);
  const applier = new Applier(composite, ignore, ignore);
  if (head !== null) applier.replace(composite, head.slot, head.orderState);
  if (!entries.every((entry) => applySkipping(applier, entry, skips))) return "torn";
  const { appliedTo: slot, orderState } = applier;
  if (slot === 0) return null;
  const memberships = findMemberships(copies, firstMembers);
  const membership = memberships.findLast((each) => each.slot <= slot)!;
  const { revision, digest } = composite;
  const newest = copies.reduce((best, other) => (findLastSlot(other) > findLastSlot(best) ? other : best));
  return {
    identity: newest.identity,
    head: { group, slot, membership, orderState, revision, digest },
    composite,
    chosenTo,
    isComplete: hasAllChosen(copies, memberships, entries, chosenTo),
    failedSteps: skips.failed,
  };
}

/** Returns the memberships that are recorded in any of the copies, in the order of their slots. */
function findMemberships(copies: readonly GroupCopy[], firstMembers: Identity["members"]): readonly MembershipEpoch[] {
  const voters = firstMembers.map((member) => ({ ...member, zone: 0 }));
  const first: MembershipEpoch = {
    members: { voters, nonVoters: [], quorum: MAJORITY, leaseMs: 0 },
    slot: 0,
    floor: 0,
  };
  const recorded = copies.flatMap(({ snapshot, durable }) => [
    ...(snapshot === null ? [] : [snapshot.membership]),
    ...durable.memberships,
  ]);
  return [first, ...recorded].sort((one, other) => one.slot - other.slot);
}

/** Returns the last slot of which a copy has an entry. */
export function findLastSlot(copy: GroupCopy): number {
  const lastVote: Entry | undefined = copy.durable.accepted.at(-1);
  return Math.max(copy.hasLeft ? 0 : findChosenTo(copy), lastVote?.slot ?? 0);
}

function ignore(): void {}
