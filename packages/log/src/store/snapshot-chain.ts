import { must } from "@quorate/paxos";
import { follows } from "../format/part.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { FileRead } from "../format/file-reads.ts";
import { previousSlotOf, type SnapshotFile } from "../format/read-snapshot.ts";

/** Why the files of a snapshot must stay. */
export type PinPurpose = "state" | "restore" | "transfer" | "backup" | "merge" | "check";

/** These pins serve other processes, which may take any time. So they are leases, and give way to a shortage. */
const LEASES: readonly PinPurpose[] = ["transfer", "backup"];

/** Keeps the files of a snapshot on disk, although newer ones replace it. */
export interface Pin {
  /** May be called again. The files go within a second. */
  release(): void;
}

/** The state of a group at one slot: a file, and those on which it builds. A peer gets all their bytes in a row. */
export class Snapshot {
  readonly head: SnapshotHead;
  readonly previous: Snapshot | null;
  /** Newest first. */
  readonly files: readonly SnapshotFile[];
  readonly bytes: number;
  /** Whether its file has other bytes by now, or is gone, so that a failed read shows no damage. */
  isReplaced = false;
  #pins = new Map<Pin, PinPurpose>();

  constructor(file: SnapshotFile, previous: Snapshot | null) {
    must(previousSlotOf(file) === (previous?.head.slot ?? 0), "the chain of a snapshot has no gap");
    this.head = file.head;
    this.previous = previous;
    this.files = [file, ...(previous?.files ?? [])];
    this.bytes = file.bytes + (previous?.bytes ?? 0);
  }

  /** Links `file` to the one of `older` on which it builds. Returns null if that is missing. */
  static link(file: SnapshotFile, older: readonly Snapshot[]): Snapshot | null {
    if (previousSlotOf(file) === 0) return new Snapshot(file, null);
    const previous = older.find(({ head }) => head.slot === previousSlotOf(file));
    const fits = previous?.hasRows === true && follows(file.parts.at(-1)!, previous.files[0]!.parts[0]!);
    return fits ? new Snapshot(file, previous) : null;
  }

  /** Returns the snapshot of the full file that a mend or a checkpoint has put in place of its own. That has the same rows and pins. */
  replaceBy(file: SnapshotFile): Snapshot {
    const mended = new Snapshot(file, null);
    mended.#pins = this.#pins;
    this.isReplaced = true;
    return mended;
  }

  /** Whether it has format 2. */
  get hasRows(): boolean {
    return this.files[0]!.parts.length > 0;
  }

  /** This snapshot, and the older ones that are part of it. */
  get chain(): readonly Snapshot[] {
    return [this, ...(this.previous?.chain ?? [])];
  }

  hasFile(path: string | undefined): boolean {
    return this.files.some((file) => file.path === path);
  }

  /** The purposes of its own pins. Those of a newer snapshot that builds on it keep its file too. */
  get pinnedFor(): readonly PinPurpose[] {
    return [...this.#pins.values()];
  }

  /** Whether this node itself reads its files. */
  get isInUse(): boolean {
    return this.pinnedFor.some((purpose) => !LEASES.includes(purpose));
  }

  get isLeased(): boolean {
    return this.pinnedFor.some((purpose) => LEASES.includes(purpose));
  }

  /** Ends its leases. The reads in progress find it gone. */
  revoke(): void {
    must(!this.isInUse, "only leases are revoked");
    this.#pins.clear();
    this.isReplaced = true;
  }

  pin(purpose: PinPurpose): Pin {
    const pin = { release: (): void => void this.#pins.delete(pin) };
    this.#pins.set(pin, purpose);
    return pin;
  }

  /** Returns the read of the bytes at `position`. It stops at the end of a file. */
  locate(position: number, bytesMax: number): FileRead {
    const { path, bytes } = this.files[0]!;
    if (position >= bytes && this.previous !== null) return this.previous.locate(position - bytes, bytesMax);
    return { path, position, bytes: bytesMax };
  }
}
