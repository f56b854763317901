import { type CallFrame, type Dial, tryDecode } from "@quorate/client";
import { decodeOpened } from "@quorate/machine";

/**
 * To prove that a session is its own, a client repeats the call that opened the session. Such
 * repeated calls have ids from this number on. All other calls have lower ids.
 */
const REPEATED_ID_MIN = 2 ** 52;

/**
 * Number of sessions to remember in each group: the most recently used ones. A client uses at most
 * two sessions in a group at a time, and may still need the previous ones.
 */
const SESSIONS_MAX = 4;

/** The requests that opened the most recently used sessions of a client. */
class OpeningCalls {
  /** The requests, by group and session. In each group, the least recently used session is first. */
  readonly #groups = new Map<number, Map<number, CallFrame>>();

  add(session: number, opening: CallFrame): void {
    const calls = this.#groups.getOrInsertComputed(opening.group, () => new Map());
    calls.set(session, opening);
    if (calls.size > SESSIONS_MAX) calls.delete(calls.keys().next().value!);
  }

  /** Returns the request that opened a session which is used now; null if it is not known. */
  find(group: number, session: number): CallFrame | null {
    const calls = this.#groups.get(group);
    const opening = calls?.get(session);
    if (calls === undefined || opening === undefined) return null;
    calls.delete(session);
    calls.set(session, opening);
    return opening;
  }
}

/**
 * Returns a `dial` function whose connections prove to each replica which sessions belong to this
 * client. Replicas with access control require this proof.
 *
 * Before the first call of a session on a new connection, the client repeats the request that
 * opened the session. The log applies each request only once, so the reply names the existing
 * session. No other client knows the number of this request. So the replica can conclude that the
 * session belongs to this client.
 */
export function createProvingDial(dial: Dial): Dial {
  const openingCalls = new OpeningCalls();
  return (endpoint, events) => {
    /** Calls that were sent on this connection to open a session, by id. */
    const sentOpenings = new Map<number, CallFrame>();
    /** The session of each repeated call on this connection, by the id of the call. */
    const repeatedSessions = new Map<number, string>();
    /**
     * Sessions that were opened on this connection, or whose opening request was repeated on it, as
     * `group/session`.
     */
    const provenSessions = new Set<string>();
    let nextId = REPEATED_ID_MIN;
    const connection = dial(endpoint, {
      opened: (hello) => events.opened(hello),
      receiving: () => events.receiving?.(),
      closed: (end) => events.closed(end),
      received(frame) {
        const id = "id" in frame ? frame.id : 0;
        const session = repeatedSessions.get(id);
        if (session !== undefined) {
          repeatedSessions.delete(id);
          // The replica may refuse the repeated request, for instance because it does not lead.
          // Then send the request again before the next call of this session.
          if (frame.kind !== "reply") provenSessions.delete(session);
          return;
        }
        const opening = sentOpenings.get(id);
        const opened = opening && frame.kind === "reply" ? tryDecode(decodeOpened, frame.bytes) : null;
        if (opening !== undefined && opened !== null) {
          openingCalls.add(opened.session, opening);
          provenSessions.add(`${opening.group}/${opened.session}`);
        }
        sentOpenings.delete(id);
        events.received(frame);
      },
    });
    /** Repeats the request that opened the session of a call, unless this connection knows it. */
    const prove = ({ group, session, passOn }: CallFrame): void => {
      const opening = openingCalls.find(group, session);
      const name = `${group}/${session}`;
      if (opening === null || provenSessions.has(name)) return;
      provenSessions.add(name);
      repeatedSessions.set(nextId, name);
      connection.send({ ...opening, id: nextId++, passOn });
    };
    return {
      send(frame) {
        if (frame.kind === "call") {
          if (frame.session === 0) sentOpenings.set(frame.id, frame);
          else prove(frame);
        }
        connection.send(frame);
      },
      get queuedBytes() {
        return connection.queuedBytes;
      },
      close: () => connection.close(),
    };
  };
}
