import { APP_MACHINE } from "@quorate/app";
import { decodeWithMaps } from "@quorate/base";
import { isRoomEdit, isRoomUpload } from "@quorate/keyed";
import { mayHaveEmptyKey, type Span } from "@quorate/machine";
import { isOneKey, roomOfRoutingKey, routingKeyOfRoom } from "@quorate/ranges";
import type { RoomUse } from "./permission.ts";
import type { Grants } from "./tokens.ts";

/** Each function returns what a message to a keyed machine does; null if it needs the whole machine. */
export const ROOM_USES: Readonly<Record<"command" | "query" | "watch", (bytes: Uint8Array) => RoomUse | null>> = {
  command(bytes) {
    const command = decodeOrNull(bytes);
    // The empty key marks a command for the machine itself.
    return Array.isArray(command) && command.length === 2 && command[0] !== "" ? useOf("write", command[0]) : null;
  },
  query(bytes) {
    // Without a map of the groups, a client sends an empty query to learn whether the main group has the machine.
    if (bytes.length === 0) return { role: "locate" };
    const { kind, key, prefix } = (decodeOrNull(bytes) ?? {}) as Readonly<Record<string, unknown>>;
    if (kind === "ask" || kind === "peek") return useOf("read", key);
    return kind === "page" ? useOf("read", prefix) : null;
  },
  watch(bytes) {
    const request = decodeOrNull(bytes) as string | { readonly prefix?: unknown } | null;
    return useOf("read", typeof request === "string" ? request : request?.prefix);
  },
};

/** Whether a command replaces or deletes a room without its reducer. */
export function editsRoom(bytes: Uint8Array): boolean {
  if (!mayHaveEmptyKey(bytes)) return false;
  const command = decodeOrNull(bytes);
  return Array.isArray(command) && command[0] === "" && (isRoomEdit(command[1]) || isRoomUpload(command[1]));
}

/** Returns the use of a span that a transaction reads or claims; null unless it is one room. */
export function roomUseOfSpan(role: "read" | "write", span: Span): RoomUse | null {
  const key = roomOfRoutingKey(span.from);
  return isOneKey(span) && routingKeyOfRoom(key) === span.from ? { role, prefix: key } : null;
}

/** Splits `MACHINE/PREFIX`; null if it has another form. */
export function parseRoomGrant(grant: string): { readonly machine: string; readonly prefix: string } | null {
  const end = grant.indexOf("/");
  return end < 1 ? null : { machine: grant.slice(0, end), prefix: grant.slice(end + 1) };
}

export function allowsRooms(grants: Grants, machine: string, use: RoomUse | null): boolean {
  const { readRoom = [], writeRoom = [], deploy = false } = grants;
  if (use === null) return false;
  // A deploy tries its migrations on copies of the rooms.
  if (deploy && machine === APP_MACHINE && use.role !== "write") return true;
  const covers = (grant: string): boolean => {
    // The keys of deployed rooms have the form of a grant: NAME/ID.
    if (machine === APP_MACHINE && (use.role === "locate" || use.prefix.startsWith(grant))) return true;
    const granted = parseRoomGrant(grant);
    return granted?.machine === machine && (use.role === "locate" || use.prefix.startsWith(granted.prefix));
  };
  return writeRoom.some(covers) || (use.role !== "write" && readRoom.some(covers));
}

function useOf(role: "read" | "write", prefix: unknown): RoomUse | null {
  return typeof prefix === "string" ? { role, prefix } : null;
}

function decodeOrNull(bytes: Uint8Array): unknown {
  try {
    return decodeWithMaps(bytes);
  } catch {
    // Then nobody knows which rooms the message uses.
    return null;
  }
}
