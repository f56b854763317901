import { DELETE_STATE, fromReducer, keyed } from "quorate";

interface Room {
  readonly said: readonly string[];
}

/** A chat room for each key. The text "close" ends it. */
export const rooms = keyed(
  fromReducer({
    name: "rooms",
    version: 1,
    initial: { said: [] } as Room,
    apply: (room: Room, text: string): readonly [Room | undefined, number] =>
      text === "close" ? [DELETE_STATE, 0] : [{ said: [...room.said, text] }, room.said.length + 1],
  }),
);
