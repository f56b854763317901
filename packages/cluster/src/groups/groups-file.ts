import { readFileSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import { join } from "node:path";

import type { NodeDisk } from "@quorate/catalog";
import { crc32c } from "@quorate/machine";
import { groupMapField } from "@quorate/ranges";
import type { KnownGroups } from "./known-groups.ts";

/** The name of the file in the data folder. */
const GROUPS_FILE = "groups.json";

/** The format version that this code writes, and the only one that it reads. */
const FORMAT_VERSION = 1;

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
  readonly #path: string;
  /** Why the last attempt to write the file failed; empty if it succeeded. */
  error = "";

  constructor(data: string) {
    this.#path = join(data, GROUPS_FILE);
  }

  /**
   * Returns the content of the file. Returns null if the file is missing or damaged, if it belongs
   * to another disk, or if another release wrote it in another format. The node then learns the
   * groups from the catalog, and writes the file again.
   */
  read(incarnation: number): SavedGroups | null {
    try {
      const groups = decodeGroups(readFileSync(this.#path, "utf8"));
      return groups?.incarnation === incarnation ? groups : null;
    } catch {
      return null;
    }
  }

  /**
   * Replaces the file, and returns whether that succeeded. A crash leaves either the old file or
   * the new one.
   */
  async write(groups: SavedGroups): Promise<boolean> {
    try {
      const file = await open(`${this.#path}.new`, "w");
      try {
        await file.writeFile(encodeGroups(groups));
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(`${this.#path}.new`, this.#path);
      this.error = "";
    } catch (error) {
      this.error = error instanceof Error ? error.message : String(error);
    }
    return this.error === "";
  }
}

/**
 * Encodes the groups as a JSON object with two fields: `saved`, and its CRC-32C `checksum`. The
 * checksum is needed because a group that starts with wrong members could lose acknowledged data.
 */
function encodeGroups({ incarnation, map, groups, machines }: SavedGroups): string {
  const saved = {
    version: FORMAT_VERSION,
    incarnation,
    map: groupMapField.encode(map),
    groups: groups.map(({ firstMembers }) => firstMembers.map((member) => [member.node, member.incarnation])),
    machines,
  };
  return `${JSON.stringify({ checksum: checksumOf(saved), saved })}\n`;
}

/** Throws an error for damaged text. */
function decodeGroups(text: string): SavedGroups | null {
  const { checksum, saved } = JSON.parse(text) as { readonly checksum: unknown; readonly saved: EncodedGroups };
  if (checksum !== checksumOf(saved) || saved.version !== FORMAT_VERSION) return null;
  const { incarnation, map, groups, machines } = saved;
  return {
    incarnation,
    map: groupMapField.decode(map),
    groups: groups.map((members) => ({
      firstMembers: members.map(([node, memberIncarnation]): NodeDisk => ({ node, incarnation: memberIncarnation })),
    })),
    machines,
  };
}

/** The field `saved` of the file, if its checksum is right. */
interface EncodedGroups {
  readonly version: number;
  readonly incarnation: number;
  readonly map: unknown;
  readonly groups: readonly (readonly (readonly [node: number, incarnation: number])[])[];
  readonly machines: readonly string[];
}

function checksumOf(saved: object): number {
  return crc32c(new TextEncoder().encode(JSON.stringify(saved)));
}
