import { describeUnknownSession, QuorateError } from "@quorate/base";
import type { CallFrame, ClientFrame, ErrorFrame, ServerFrame } from "@quorate/client";
import { SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import {
  decodeClientFrames,
  decodeClientHello,
  decodeServerFrames,
  encodeClientFrames,
  encodeClientHello,
  encodeServerFrames,
} from "../codec/index.ts";
import type { Counters } from "../counters.ts";
import { CloseCode, toFailure } from "../handshake.ts";
import type { NetLimits } from "../limits.ts";
import type { Socket, SocketEvents } from "../socket.ts";
import type { Access, CertificateOwner, Rights } from "./access.ts";
import { RefusalFences } from "./refusal-fences.ts";
import { findSizeRefusal } from "./request-size.ts";

/** A request that opens a session. */
interface Opening {
  readonly group: number;
  /** The number of the request, which no other client knows. */
  readonly number: number;
  /**
   * The lifetime of the session in milliseconds: first the one that the client requested, then the
   * one that the log granted.
   */
  readonly ttlMs: number;
}

/** The error in the reply to a request that opens a session. */
type OpeningError = Pick<ErrorFrame, "code" | "message" | "leader">;

/** A request to open a session, while its reply has not arrived yet. */
interface PendingOpening extends Opening {
  /** The error in `#openingErrors` for the same group when the request arrived. */
  readonly previousError: OpeningError | undefined;
}

/** Options of {@link guardClient}. */
export interface GuardOptions {
  readonly access: Access;
  /** The owner of the client's certificate; null if it presented no valid one. */
  readonly owner: CertificateOwner | null;
  readonly counters: Counters;
  readonly limits: Pick<NetLimits, "clientFrameBytesMax" | "clientQueueBytesMax">;
  /** See `Clock.endOfTurn`. */
  readonly endOfTurn: (run: () => void) => void;
}

/**
 * Wraps the connection of a client. Only frames that the client's rights allow reach the client
 * port.
 *
 * Session ids are not secret. So on each new connection, a client must prove that a session is its
 * own. To do so, it repeats the request that opened the session, with the same number, which no
 * other client knows. The log recognizes the request, and answers with the id of the existing
 * session instead of opening another one.
 */
export function guardClient(
  open: (events: SocketEvents) => Socket,
  options: GuardOptions,
): (events: SocketEvents) => Socket {
  return (events) => new ClientGuard(open, events, options).socket;
}

class ClientGuard {
  /** The connection as the client port sees it. */
  readonly socket: Socket;
  readonly #options: GuardOptions;
  readonly #events: SocketEvents;
  /** The real connection to the client. */
  readonly #connection: Socket;
  #rights: Rights | null = null;
  #isClosed = false;
  /**
   * The highest request id received so far, in each of two ranges. Ids from `REPEATED_ID_MIN` on
   * belong to requests that a client repeats to prove that a session is its own. All other requests
   * have lower ids.
   */
  readonly #lastIds: [number, number] = [0, 0];
  /** Requests to open a session that have no reply yet, by request id. */
  readonly #openingRequests = new Map<number, PendingOpening>();
  /** The requests by which this client has opened its sessions, by `nameSession`. */
  readonly #sessions = new Map<string, Opening>();
  /**
   * Calls that wait until it is clear whether this client owns their sessions. The replies to
   * `#openingRequests` for the same group will show this. `clientFrameBytesMax` limits the total
   * size of these calls.
   */
  #delayedCalls: CallFrame[] = [];
  #delayedBytes = 0;
  /**
   * By group: the error in the last refusal of a request to open a session there. Absent if a later
   * request has succeeded.
   */
  readonly #openingErrors = new Map<number, OpeningError>();
  /** For the calls that found no room among the delayed ones. The client port never sees these. */
  readonly #fences = new RefusalFences();

  constructor(open: (events: SocketEvents) => Socket, events: SocketEvents, options: GuardOptions) {
    this.#options = options;
    this.#events = events;
    const connection = open({
      opened: () => events.opened(),
      message: (bytes) => {
        const allowed = this.#filterOrClose(bytes);
        if (allowed !== null) events.message(allowed);
      },
      alive: () => events.alive(),
      receiving: () => events.receiving?.(),
      drained: () => events.drained(),
      closed: (end) => {
        this.#isClosed = true;
        this.#delayedCalls = [];
        events.closed(end);
      },
    });
    this.#connection = connection;
    this.socket = {
      send: (message, onReleased) => {
        // Send nothing after the rights were revoked. Watches and reads that began before that may
        // still produce results.
        if (this.#closeIfRevoked()) return;
        if (this.#openingRequests.size > 0) this.#recordOpenedSessions(message);
        connection.send(message, onReleased);
      },
      get queuedBytes() {
        return connection.queuedBytes;
      },
      ping: () => connection.ping(),
      close: (code, reason) => connection.close(code, reason),
      terminate: () => connection.terminate(),
    };
  }

  /** Closes the connection if the rights were revoked or changed. Returns whether they were. */
  #closeIfRevoked(): boolean {
    if (this.#rights === null || this.#rights.isCurrent()) return false;
    this.#close(CloseCode.goingAway, "the rights of this client have changed: connect again");
    return true;
  }

  #close(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#connection.close(code, reason);
  }

  /**
   * Returns the part of a message that may be passed to the client port; null if there is none.
   *
   * Any client can send anything, so an error in here must end only this connection, not the
   * process. Catching it is safe: the code in here only decodes the message and checks the rights
   * of the client. The log and the engine are called later, by the client port. Their errors must
   * still stop the node.
   */
  #filterOrClose(bytes: Uint8Array): Uint8Array | null {
    if (this.#isClosed) return null;
    try {
      return this.#rights === null ? this.#filterHello(bytes) : this.#filterFrames(bytes);
    } catch (error) {
      const { code, reason, counter } = toFailure(error);
      this.#options.counters.add(counter);
      this.#close(code, reason);
      return null;
    }
  }

  #filterFrames(bytes: Uint8Array): Uint8Array | null {
    if (this.#closeIfRevoked()) return null;
    let frames: readonly ClientFrame[];
    try {
      frames = decodeClientFrames(bytes);
    } catch {
      // The client port decodes the frame in the same way, and refuses it with a reason.
      return bytes;
    }
    if (!frames.every((frame) => this.#acceptId(frame))) {
      this.#close(CloseCode.badFrame, "ids must ascend");
      return null;
    }
    const allowed = frames.filter((frame) => this.#admit(frame)).map((frame) => this.#narrow(frame));
    if (frames.every((frame, index) => frame === allowed[index])) return bytes;
    return allowed.length > 0 ? encodeClientFrames(allowed) : null;
  }

  /** Each frame must pass through this once on its way to the client port, also a delayed call. */
  #narrow(frame: ClientFrame): ClientFrame {
    return this.#rights!.narrow?.(frame) ?? frame;
  }

  #filterHello(bytes: Uint8Array): Uint8Array | null {
    const { access, owner, counters } = this.#options;
    let cluster: string;
    let credential: string;
    try {
      ({ cluster, credential } = decodeClientHello(bytes));
    } catch {
      // The client port expects a hello too, and refuses anything else with a reason.
      return bytes;
    }
    const rights = access.admit(credential, owner);
    if (typeof rights === "string") {
      counters.add("refused-denied");
      this.#close(CloseCode.denied, rights);
      return null;
    }
    this.#rights = rights;
    return encodeClientHello({ cluster, credential: "" });
  }

  /**
   * Records the id of a request. Returns false if it is not higher than all earlier ids in its
   * range (see `#lastIds`).
   *
   * No id may be used twice. Otherwise this class could mistake the reply to another request for
   * the reply to a request that opens a session.
   */
  #acceptId({ kind, id }: ClientFrame): boolean {
    if (kind === "cancel" || kind === "more") return true;
    const rangeIndex = id < REPEATED_ID_MIN ? 0 : 1;
    if (id <= this.#lastIds[rangeIndex]) return false;
    this.#lastIds[rangeIndex] = id;
    return true;
  }

  /**
   * Returns whether the frame may be passed to the client port now. If not, this method refuses or
   * delays the frame. It delays a call while it is not clear yet whether the session of the call
   * belongs to this client.
   */
  #admit(frame: ClientFrame): boolean {
    // A cancelled request gets no reply, so no call may wait for one.
    if (frame.kind === "cancel" && this.#openingRequests.delete(frame.id)) this.#resumeCallsSoon();
    // The check of rights decodes the request.
    const sizeError = findSizeRefusal(frame);
    if (sizeError !== null) {
      this.#refuse({ id: frame.id, code: sizeError.code, message: sizeError.message });
      return false;
    }
    const refusal = this.#rights!.findRefusal(frame);
    if (refusal !== null) {
      this.#options.counters.add("refused-requests");
      this.#refuse({ id: frame.id, code: "DENIED", ...refusal });
      return false;
    }
    if (frame.kind !== "call") return true;
    if (frame.session === 0) return frame.machine !== SESSION_MACHINE || this.#admitOpening(frame);
    const opening = this.#sessions.get(nameSession(frame));
    // This request may renew the session. So the session counts toward the client's session limit
    // for another `ttlMs`.
    if (opening !== undefined && frame.machine === SESSION_MACHINE) this.#countSession(opening);
    if (this.#rights!.isAdmin) return true;
    const isFenced = this.#fences.check(frame) !== null;
    if (opening !== undefined && !isFenced && !this.#wouldOvertake(frame)) return true;
    if (opening === undefined && !this.#isOpeningIn(frame.group)) this.#refuseSession(frame);
    else if (!isFenced && this.#delayedBytes + frame.command.length <= this.#options.limits.clientFrameBytesMax) {
      const narrowed = this.#narrow(frame) as CallFrame;
      this.#delayedCalls.push(narrowed);
      this.#delayedBytes += countCallBytes(narrowed);
    } else {
      const message = "too many requests wait for their session";
      this.#fences.noteRefusal(frame, new QuorateError("OVERLOADED", message, { outcome: "not-applied" }));
      this.#refuse({ id: frame.id, code: "OVERLOADED", message });
    }
    return false;
  }

  /** The delayed calls of a session go on only at the end of the turn in which it is proved. */
  #wouldOvertake({ group, session }: CallFrame): boolean {
    return this.#delayedCalls.some((call) => call.group === group && call.session === session);
  }

  /**
   * Returns whether the client may open a session with this request. If not, refuses the request or
   * closes the connection.
   */
  #admitOpening({ id, group, number, command }: CallFrame): boolean {
    if (this.#openingRequests.size + this.#sessions.size + this.#openingErrors.size >= OPENINGS_MAX) {
      // This class does not know which sessions have ended. On its next connection, the client only
      // proves the sessions that it still uses.
      this.#close(CloseCode.goingAway, "this connection has opened too many sessions: connect again");
      return false;
    }
    const opening = { group, number, ttlMs: readRequestedTtlMs(command) };
    if (this.#countSession(opening)) {
      this.#openingRequests.set(id, { ...opening, previousError: this.#openingErrors.get(group) });
      return true;
    }
    this.#options.counters.add("refused-too-many-sessions");
    const message = "the clients with this token have too many sessions: close some, or use several tokens";
    const error = { code: "OVERLOADED", message, leader: 0 };
    this.#openingErrors.set(group, error);
    this.#refuse({ id, ...error });
    return false;
  }

  /**
   * Looks for replies to `#openingRequests` in a message to the client, and records the sessions
   * that were opened.
   */
  #recordOpenedSessions(message: Uint8Array): void {
    for (const frame of decodeServerFrames(message)) {
      const opening = "id" in frame ? this.#openingRequests.get(frame.id) : undefined;
      if (opening === undefined || !("id" in frame)) continue;
      this.#openingRequests.delete(frame.id);
      const { group, number, previousError } = opening;
      if (frame.kind === "error") {
        const { code, message, leader } = frame;
        this.#openingErrors.set(group, { code, message, leader });
      }
      if (frame.kind !== "reply") continue;
      // The client may have two sessions in this group. If the request for the other one was refused
      // meanwhile, the calls of that session still need the error.
      if (this.#openingErrors.get(group) === previousError) this.#openingErrors.delete(group);
      const { session, ttlMs } = sessionResults.decodeOpened(frame.bytes);
      const opened = { group, number, ttlMs };
      this.#sessions.set(nameSession({ group, session }), opened);
      this.#countSession(opened);
    }
    this.#resumeCallsSoon();
  }

  /** The client port may be calling `send` now. It must get the delayed calls only after that has returned. */
  #resumeCallsSoon(): void {
    if (this.#delayedCalls.length > 0) this.#options.endOfTurn(() => this.#resumeCalls());
  }

  /** Handles the delayed calls of all groups in which no session is being opened any more. */
  #resumeCalls(): void {
    if (this.#isClosed) return;
    const delayed = this.#delayedCalls;
    this.#delayedCalls = delayed.filter(({ group }) => this.#isOpeningIn(group));
    this.#delayedBytes = this.#delayedCalls.reduce((bytes, call) => bytes + countCallBytes(call), 0);
    const ownCalls: CallFrame[] = [];
    for (const frame of delayed) {
      if (this.#isOpeningIn(frame.group)) continue;
      if (this.#sessions.has(nameSession(frame))) ownCalls.push(frame);
      else this.#refuseSession(frame);
    }
    if (ownCalls.length > 0) this.#events.message(encodeClientFrames(ownCalls));
  }

  /** Returns whether a request to open a session in `group` has no reply yet. */
  #isOpeningIn(group: number): boolean {
    for (const opening of this.#openingRequests.values()) if (opening.group === group) return true;
    return false;
  }

  #countSession({ group, number, ttlMs }: Opening): boolean {
    return this.#rights!.countSession(group, number, ttlMs);
  }

  /**
   * Refuses a call if its session is not known to belong to this client.
   *
   * On a new connection, a client first repeats the request that opened its session. If the
   * repeated request failed, the call gets the same error, and the client must send both requests
   * again. If it did not fail, the session has ended or belongs to another client, and the call
   * gets the error `SESSION_ENDED`. The outcome is unknown, because the log may have applied an
   * earlier copy of the call.
   */
  #refuseSession({ id, group, session }: CallFrame): void {
    const openingError = this.#openingErrors.get(group);
    if (openingError !== undefined) return this.#refuse({ id, ...openingError });
    this.#options.counters.add("refused-sessions");
    const why = describeUnknownSession(session);
    this.#refuse({ id, code: "SESSION_ENDED", outcome: "unknown", message: why, settled: true });
  }

  #refuse(error: Pick<ErrorFrame, "id" | "code" | "message"> & Partial<ErrorFrame>): void {
    const { limits, counters } = this.#options;
    const { queuedBytes } = this.#connection;
    if (this.#isClosed) return;
    if (queuedBytes > limits.clientQueueBytesMax) {
      counters.add("shed-slow-clients");
      return this.#close(CloseCode.slow, `${queuedBytes} bytes wait to be taken: this client is too slow`);
    }
    const frame: ServerFrame = {
      kind: "error",
      reason: null,
      outcome: "not-applied",
      settled: false,
      leader: 0,
      ...error,
    };
    this.#connection.send(encodeServerFrames([frame]));
  }
}

/** Returns a text that identifies a session. Sessions in different groups may have equal ids. */
function nameSession({ group, session }: Pick<CallFrame, "group" | "session">): string {
  return `${group}/${session}`;
}

/** Returns how much memory a delayed call takes, in bytes. */
function countCallBytes({ command }: CallFrame): number {
  return command.length + CALL_OVERHEAD_BYTES;
}

/** Returns the lifetime that a request to open a session asks for; 0 for invalid bytes. */
function readRequestedTtlMs(command: Uint8Array): number {
  try {
    const decoded = sessionCommands.decode(command);
    return decoded.kind === "open" ? decoded.ttlMs : 0;
  } catch {
    // The log refuses the request, and opens no session.
    return 0;
  }
}

/**
 * The lowest id of a repeated request. On a new connection, a client repeats the request that
 * opened its session. All other requests have lower ids.
 */
export const REPEATED_ID_MIN: number = 2 ** 52;

/**
 * Maximum number of requests to open a session, answered or not, that are recorded for one
 * connection. Sessions that have ended count, too. So a client that runs for many hours and uses many
 * groups may reach this limit. It then only has to connect again.
 */
export const OPENINGS_MAX = 10_000;

/** Memory that a delayed call takes in addition to its command, in bytes. */
const CALL_OVERHEAD_BYTES = 200;
