/** Puts the connections of a run into its story and its trace. */
import type { TraceEvent, TraceKind } from "../../../search/trace/trace.ts";
import type { Connection, ConnectionObserver, DrawArrow } from "../connections.ts";
import type { Story } from "../story.ts";
import { Conversation } from "./conversation.ts";

/** The messages of `net.send` have lower ids. */
const FIRST_ID = 2 ** 31;

/** @param laneOf - returns undefined for `begin` and the invariants. */
export function recordConnections(
  story: Story,
  laneOf: (name: string) => number | undefined,
  add: (kind: TraceKind, lane: number, fields: Partial<TraceEvent>) => void,
): ConnectionObserver {
  const conversations = new Map<number, Conversation>();
  let nextId = FIRST_ID;
  const draw: DrawArrow = (from, to, what, text) => {
    const [sender, receiver, id] = [laneOf(from), laneOf(to), nextId++];
    if (sender === undefined || receiver === undefined) return () => undefined;
    add("send", sender, { id, what, peer: receiver, text: `to ${to}: ${text}` });
    return (end) => {
      if (end === "arrive") add(end, receiver, { id, what, peer: sender, text: `from ${from}: ${text}` });
      else add(end, sender, { id, what, peer: receiver, text: `lost on the way to ${to}: ${text}` });
    };
  };
  const find = ({ id }: Connection): Conversation | undefined => (story.isOver ? undefined : conversations.get(id));
  return {
    draw,
    opened: (connection) => void conversations.set(connection.id, new Conversation(story, connection, draw)),
    wrote: (connection, side, bytes) => find(connection)?.wrote(side, bytes),
    read: (connection, side, bytes) => find(connection)?.read(side, bytes),
    closed: (connection, side, how) => find(connection)?.closed(side, how),
  };
}
