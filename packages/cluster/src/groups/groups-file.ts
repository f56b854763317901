import { type Clock, crc32c, type QuorateError } from "@quorate/base";
import type { CatalogGroup, NodeDisk } from "@quorate/catalog";
import { pause } from "@quorate/client";
import { type Disk, readWholeFile, replaceFile } from "@quorate/log";
import { groupMapField, type RangeHint } from "@quorate/ranges";
import { initialCountOf, type KnownGroups } from "./known-groups.ts";

/** The name of the file in the data folder. */
export const GROUPS_FILE = "groups.json";

/**
 * Version 2 may have added groups, `meta` and `details`, and version 3 a group that was created anew. A file has the
 * lowest version that suffices.
 */
const FORMAT_VERSIONS = [1, 2, 3];

/** A longer file is damaged. One with `GROUPS_MAX` groups has less than a megabyte. */
const FILE_BYTES_MAX = 16 * 1024 * 1024;

/** Milliseconds between two attempts to read the file while the process lacks file descriptors. */
const RETRY_MS = 100;

/**
 * The content of the file. With it, a node can run its keyed groups while the main group has no
 * quorum.
 */
export interface SavedGroups extends KnownGroups {
  /** The disk that the file belongs to. */
  readonly incarnation: number;
  /** The names of the keyed machines in the logs of this node's groups. */
  readonly machines: readonly string[];
}

/** The file in the data folder in which a node saves the list of keyed groups. */
export class GroupsFile {
  readonly #disk: Disk;
  readonly #clock: Clock;
  /** Why the last attempt to write the file failed; empty if it succeeded. */
  error = "";

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  /**
   * Returns the content of the file. Returns null if the file is missing or damaged, if it belongs
   * to another disk, or if another release wrote it in another format. The node then learns the
   * groups from the catalog, and writes the file again.
   *
   * A shortage of file descriptors says nothing about the file, so this method waits until it ends, or
   * until `signal` is aborted.
   */
  async read(incarnation: number, signal?: AbortSignal): Promise<SavedGroups | null> {
    for (;;) {
      const [error, bytes] = await new Promise<readonly [QuorateError | null, Uint8Array]>((resolve) =>
        readWholeFile(this.#disk, GROUPS_FILE, FILE_BYTES_MAX, (...result) => resolve(result)),
      );
      if (error === null) return groupsOfDisk(bytes, incarnation);
      if (error.code !== "OVERLOADED" || signal?.aborted === true) return null;
      await pause(this.#clock, RETRY_MS);
    }
  }

  /**
   * Replaces the file, and returns whether that succeeded. A crash leaves either the old file or
   * the new one.
   */
  async write(groups: SavedGroups): Promise<boolean> {
    const bytes = new TextEncoder().encode(encodeGroups(groups));
    const error = await new Promise<QuorateError | null>((resolve) =>
      replaceFile(this.#disk, GROUPS_FILE, bytes, resolve),
    );
    this.error = error?.message ?? "";
    return error === null;
  }
}

function groupsOfDisk(bytes: Uint8Array, incarnation: number): SavedGroups | null {
  try {
    const groups = decodeGroups(new TextDecoder().decode(bytes));
    return groups?.incarnation === incarnation ? groups : null;
  } catch {
    return null;
  }
}

/**
 * Encodes the groups as a JSON object with two fields: `saved`, and its CRC-32C `checksum`. The
 * checksum is needed because a group that starts with wrong members could lose acknowledged data.
 */
function encodeGroups({ incarnation, map, groups, meta, machines }: SavedGroups): string {
  const details = groups.map(({ standby, timeline, emptyAt }) => ({
    ...(standby === undefined ? {} : { standby }),
    ...(timeline === undefined ? {} : { timeline }),
    ...(emptyAt === undefined ? {} : { emptyAt }),
  }));
  const hasDetails = details.some((each) => Object.keys(each).length > 0);
  const isPlain = meta === undefined && !hasDetails && groups.length === initialCountOf(map);
  const saved = {
    version: groups.some(({ emptyAt }) => emptyAt !== undefined) ? 3 : isPlain ? 1 : 2,
    incarnation,
    map: groupMapField.encode(map),
    groups: groups.map(({ firstMembers }) => firstMembers.map((member) => [member.node, member.incarnation])),
    machines,
    ...(meta === undefined ? {} : { meta }),
    ...(hasDetails ? { details } : {}),
  };
  return `${JSON.stringify({ checksum: checksumOf(saved), saved })}\n`;
}

/** Throws an error for damaged text. */
function decodeGroups(text: string): SavedGroups | null {
  const { checksum, saved } = JSON.parse(text) as { readonly checksum: unknown; readonly saved: EncodedGroups };
  if (checksum !== checksumOf(saved) || !FORMAT_VERSIONS.includes(saved.version)) return null;
  const { incarnation, map, groups, meta, machines } = saved;
  return {
    incarnation,
    map: groupMapField.decode(map),
    groups: groups.map((members, index) => ({
      ...saved.details?.[index],
      firstMembers: members.map(([node, memberIncarnation]): NodeDisk => ({ node, incarnation: memberIncarnation })),
    })),
    machines,
    ...(meta === undefined ? {} : { meta }),
  };
}

/** The field `saved` of the file, if its checksum is right. */
interface EncodedGroups {
  readonly version: number;
  readonly incarnation: number;
  readonly map: unknown;
  readonly meta?: readonly RangeHint[];
  readonly details?: readonly Omit<CatalogGroup, "firstMembers">[];
  readonly groups: readonly (readonly (readonly [node: number, incarnation: number])[])[];
  readonly machines: readonly string[];
}

function checksumOf(saved: object): number {
  return crc32c(new TextEncoder().encode(JSON.stringify(saved)));
}
