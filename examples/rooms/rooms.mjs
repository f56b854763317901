// The state machine of one chat room. Every server runs it. The web page imports it, too, because
// it describes the commands.
import { DELETE_STATE, fromReducer, keyed } from "quorate";

/** A room keeps only its latest messages, so that it never needs more than some 100 KiB. */
const MESSAGES_MAX = 100;
const NAME_LENGTH_MAX = 40;
const TEXT_LENGTH_MAX = 500;
/** A room is deleted when it has been empty for this many milliseconds. */
const EMPTY_MS_MAX = 600_000;

/**
 * Members are identified by the sessions of their clients, because two people may have the same name.
 *
 * @typedef {{ readonly session: number, readonly name: string }} Member
 * @typedef {{ readonly number: number, readonly name: string, readonly text: string }} Message
 * @typedef {{
 *   readonly members: readonly Member[],
 *   readonly messages: readonly Message[],
 *   readonly emptySinceMs: number,
 * }} Room
 * @typedef {{ readonly join: string } | { readonly say: string }} RoomCommand
 */

const room = fromReducer({
  name: "rooms",
  version: 1,
  initial: /** @type {Room} */ ({ members: [], messages: [], emptySinceMs: Infinity }),

  /**
   * `join` returns the session of the new member, and `say` the number of the message. Both numbers
   * are above 0. `say` returns 0 if the sender is not a member.
   *
   * @type {(room: Room, command: RoomCommand, at: import("quorate").At) => readonly [Room, number]}
   */
  apply(room, command, { session }) {
    const member = room.members.find((each) => each.session === session);
    if ("join" in command) {
      if (member !== undefined) return [room, session];
      const members = [...room.members, { session, name: command.join }];
      return [{ ...room, members, emptySinceMs: Infinity }, session];
    }
    if (member === undefined) return [room, 0];
    const number = (room.messages.at(-1)?.number ?? 0) + 1;
    const messages = [...room.messages, { number, name: member.name, text: command.say }];
    return [{ ...room, messages: messages.slice(-MESSAGES_MAX) }, number];
  },

  // Called when a member's client is closed, or ten seconds after it has disappeared.
  sessionEnded(room, session, { logTimeMs }) {
    const members = room.members.filter((member) => member.session !== session);
    return { ...room, members, emptySinceMs: members.length === 0 ? logTimeMs : Infinity };
  },

  // Deletes a room that has been empty for a while: Quorate calls `fire` at the time that `dueMs`
  // returns, and `fire` returns `DELETE_STATE`.
  timer: {
    dueMs: (room) => room.emptySinceMs + EMPTY_MS_MAX,
    fire: () => DELETE_STATE,
  },

  // Anybody can send anything to a server. If this function throws, the command is refused.
  checkCommand(value) {
    const { join, say } = /** @type {Record<string, unknown>} */ (value);
    if (isText(join, NAME_LENGTH_MAX)) return { join };
    if (isText(say, TEXT_LENGTH_MAX)) return { say };
    throw new TypeError("expected a name to join with, or a text to say");
  },
});

export const rooms = keyed(room);

/** @type {(value: unknown, lengthMax: number) => value is string} */
function isText(value, lengthMax) {
  return typeof value === "string" && value.trim() !== "" && value.length <= lengthMax;
}
