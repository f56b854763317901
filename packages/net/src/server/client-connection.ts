import { IdMap, type QueuedRequestId, QuorateError } from "@quorate/base";
import type { CallFrame, ClientFrame, NodeEndpoint, ServerFrame } from "@quorate/client";
import { isUrgent, Reader, type Reply } from "@quorate/machine";
import { decodeClientFrames, decodeClientHello, encodeServerFrames, encodeServerHello } from "../codec/index.ts";
import { CloseCode, checkClientHello, toFailure, toRefusal } from "../handshake.ts";
import { countRequestBytes } from "../request-bytes.ts";
import { createTurnWriter, TURN_MESSAGE_BYTES_MAX, type TurnWriter } from "../turn-writer.ts";
import type { Socket, SocketEvents } from "../socket.ts";
import { type RequestFrame, errorFrame, type PortContext, type ServedReplica } from "./port-context.ts";
import { type ArrivingRun, ArrivingRuns } from "./arriving-runs.ts";
import { ClientWatches } from "./client-watches.ts";
import { RefusalFences } from "./refusal-fences.ts";
import { findSizeRefusal } from "./request-size.ts";

type NodeRequestFrame = Extract<ClientFrame, { kind: "node-request" }>;
type ReadFrame = Extract<RequestFrame, { kind: "read" }>;

/** While a message of a client is arriving, the client gets a sign of life at this interval. */
const RECEIPT_MS = 250;

/** What a status counts in the send queue until it is encoded. Its request has only a few bytes. */
const STATUS_BYTES = 32 << 10;

let lastConnectionId = 0;

/** The reply to requests without a result. */
const EMPTY_REPLY: Reply = { bytes: new Uint8Array(0), revision: 0, logTimeMs: 0 };

/**
 * The connection of one client. If a frame violates the protocol, only this connection is closed.
 *
 * Submitted requests keep running after the connection has ended, and may still be applied. The
 * client sends each of them again on another connection, with the same request number. So the
 * replicas apply each request only once.
 */
export class ClientConnection {
  /** The session of the client's last call, by group. */
  readonly sessions: Map<number, number> = new Map();
  readonly #name: string;
  readonly #port: PortContext;
  readonly #socket: Socket;
  readonly #writer: TurnWriter<ServerFrame>;
  /**
   * Sizes in bytes of the requests that the replica has not answered yet, by id. Does not include
   * watches.
   */
  readonly #inFlight = new IdMap<number>();
  #inFlightBytes = 0;
  /** Ids in `#inFlight` of requests that the client has cancelled. */
  readonly #cancelled = new Set<number>();
  /** By the id in `#inFlight`. */
  readonly #readers = new Map<number, Reader>();
  /**
   * Reads whose replies did not fit into the send queue, with the size of each reply. They run
   * again once the send queue is empty.
   */
  #delayedReads: { readonly frame: ReadFrame; readonly bytes: number }[] = [];
  /** The oldest read that runs again. Its reply is sent in any case, or newer replies could overtake it for ever. */
  #overdueRead = 0;
  readonly #watches: ClientWatches;
  readonly #fences = new RefusalFences();
  readonly #runs = new ArrivingRuns((run) => this.#submitRun(run));
  /** Whether a snapshot chunk is being made or read for this client. */
  #isSendingSnapshot = false;
  /** Leases outlive the connection for a moment, and must not keep its buffers alive. */
  readonly #holder = { isConnected: true };
  #hasReceivedHello = false;
  /** The node addresses that were last sent to this client. */
  #sentEndpoints: readonly (readonly [node: number, endpoint: string])[] = [];
  /** The version of the leaders that were last sent to this client. */
  #sentLeadersVersion = -1;
  /** Whether the client was told that this node belongs to no cluster. */
  #lacksClusterId = false;
  #isClosed = false;
  #lastHeardMs: number;
  /** When the next sign of life is due; Infinity while no message is arriving. */
  #receiptDueMs = Infinity;

  constructor(port: PortContext, make: (events: SocketEvents) => Socket, address: string = "") {
    this.#name = `connection ${++lastConnectionId}${address === "" ? "" : ` at ${address}`}`;
    this.#port = port;
    this.#lastHeardMs = port.clock.nowMs();
    this.#socket = make({
      opened: () => undefined,
      message: (bytes) => this.#receive(bytes),
      frames: (frames) => this.#receiveFrames(frames as readonly ClientFrame[]),
      alive: () => {
        this.#lastHeardMs = this.#port.clock.nowMs();
      },
      receiving: () => this.#handlePart(),
      drained: () => {
        this.#resumeReads();
        this.#watches.resume();
      },
      closed: () => this.#end(),
    });
    this.#writer = createTurnWriter<ServerFrame>({
      clock: port.clock,
      socket: this.#socket,
      encode: encodeServerFrames,
      messageBytesMax: TURN_MESSAGE_BYTES_MAX,
      queueBytesMax: port.limits.clientQueueBytesMax,
      // If the socket has sent everything immediately, it may not report `drained`.
      flushed: () => {
        this.#resumeReadsIfAllSent();
        this.#watches.resume();
      },
      queueOverflowed: (queuedBytes) => {
        port.counters.add("shed-slow-clients");
        this.close(CloseCode.slow, `${queuedBytes} bytes wait to be taken: this client is too slow`);
      },
      encodingFailed: (error) => {
        const { code, reason, counter } = toFailure(error);
        port.counters.add(counter);
        this.close(code, reason);
      },
    });
    this.#watches = new ClientWatches(port, this.#name, this.#writer, (frame, error) => this.#refuse(frame, error));
  }

  get openRequests(): number {
    return this.#inFlight.size;
  }

  close(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.#writer.flush();
    this.#socket.close(code, reason);
    this.#end();
  }

  /** Closes the connection if the client has sent nothing for too long, and forgets old refusals. */
  checkSilence(nowMs: number): void {
    const { limits, counters } = this.#port;
    this.#fences.removeExpired(nowMs);
    const silentMs = nowMs - this.#lastHeardMs;
    if (silentMs < (this.#hasReceivedHello ? limits.clientSilenceMs : limits.clientHelloMs)) return;
    counters.add(this.#hasReceivedHello ? "closed-silent-clients" : "refused-without-hello");
    this.close(CloseCode.silent, this.#hasReceivedHello ? "silent for too long" : "no hello came");
    this.#socket.terminate();
  }

  /**
   * Sends two lists to the client: the addresses of the nodes, and the leaders. Skips a list that
   * has not changed since it was last sent.
   */
  sendChanges(): void {
    if (!this.#hasReceivedHello) return;
    const { endpoints } = this.#port;
    const lastSentEndpoints = this.#sentEndpoints;
    if (
      lastSentEndpoints.length !== endpoints.size ||
      lastSentEndpoints.some(([node, at]) => endpoints.get(node) !== at)
    ) {
      this.#sentEndpoints = [...endpoints];
      this.#writer.write({ kind: "endpoints", endpoints: toEndpoints(this.#sentEndpoints) });
    }
    this.#sendLeaders();
  }

  #sendLeaders(): void {
    const { version, message, clusterId } = this.#port.leaders;
    if (version === this.#sentLeadersVersion) return;
    this.#sentLeadersVersion = version;
    this.#lacksClusterId = clusterId === 0;
    this.#socket.send(message);
  }

  /** Adds the groups in which this client has watches to `groups`. */
  addWatchedGroups(groups: Set<number>): void {
    this.#watches.addGroups(groups);
  }

  /**
   * Ends the watches in `group` that started at `latestStartMs` or before. Must be called when this
   * node has no contact with the leader of the group.
   */
  endWatches(group: number, latestStartMs: number): void {
    const why = `node ${this.#port.self.node} hears from no leader of group ${group}: it may be cut off from the others`;
    this.#watches.endGroup(group, latestStartMs, why);
  }

  /**
   * The pings of the client wait behind its message, and buffers hide from it whether that advances. So the node repeats
   * the endpoints, which clients take as a sign of life.
   */
  #handlePart(): void {
    if (!this.#hasReceivedHello) return;
    const nowMs = this.#port.clock.nowMs();
    this.#lastHeardMs = nowMs;
    if (this.#receiptDueMs === Infinity) this.#receiptDueMs = nowMs + RECEIPT_MS;
    if (nowMs < this.#receiptDueMs) return;
    this.#receiptDueMs = nowMs + RECEIPT_MS;
    this.#writer.write({ kind: "endpoints", endpoints: toEndpoints(this.#sentEndpoints) });
  }

  #receive(bytes: Uint8Array): void {
    this.#receiptDueMs = Infinity;
    if (this.#isClosed) return;
    let frames: readonly ClientFrame[];
    try {
      if (!this.#hasReceivedHello) return this.#receiveHello(bytes);
      frames = decodeClientFrames(bytes);
    } catch (error) {
      const { code, reason, counter } = toRefusal(error);
      this.#port.counters.add(counter);
      return this.close(code, reason);
    }
    this.#receiveFrames(frames);
  }

  #receiveFrames(frames: readonly ClientFrame[]): void {
    // The client must know the cluster before it gets a session in it.
    if (this.#lacksClusterId) {
      this.#port.leaders.refresh();
      this.#sendLeaders();
    }
    for (const frame of frames) {
      if (frame.kind !== "call") this.#runs.submitAll();
      if (this.#isClosed) break;
      if (frame.kind === "call") this.#handleCall(frame, frames.length > 1);
      else this.#handleFrame(frame);
    }
    this.#runs.submitAll();
  }

  #receiveHello(bytes: Uint8Array): void {
    const { self, endpoints, counters } = this.#port;
    const refusal = checkClientHello(self, decodeClientHello(bytes));
    if (refusal !== null) {
      counters.add(refusal.counter);
      return this.close(refusal.code, refusal.reason);
    }
    this.#hasReceivedHello = true;
    this.#sentEndpoints = [...endpoints];
    this.#socket.send(
      encodeServerHello({ cluster: self.cluster, node: self.node, endpoints: toEndpoints(this.#sentEndpoints) }),
    );
    // Send this frame even if no leader is known. It shows the client that this node can pass
    // requests on to the leader.
    this.#port.leaders.refreshIfOld();
    this.#sendLeaders();
  }

  #handleFrame(frame: Exclude<ClientFrame, CallFrame>): void {
    switch (frame.kind) {
      case "read":
      case "watch":
      case "snapshot":
      case "activate":
      case "members":
        return this.#handleRequest(frame);
      case "more":
        return this.#watches.extendWindow(frame.id, frame.bytes);
      case "cancel":
        if (this.#inFlight.has(frame.id)) this.#cancelled.add(frame.id);
        this.#readers.get(frame.id)?.giveUp();
        return this.#watches.close(frame.id);
      case "status":
        return this.#sendStatus(frame.id);
      case "node-request":
        return this.#answerNodeRequest(frame);
      case "ping":
        // A client whose leader is silent pings other nodes to learn who leads now.
        this.#port.leaders.refreshIfOld();
        this.#sendLeaders();
        return this.#writer.write({ kind: "pong", id: frame.id });
    }
  }

  #sendStatus(id: number): void {
    if (this.#writer.queuedBytes > this.#port.limits.clientQueueBytesMax)
      this.#writer.write(errorFrame(id, this.#createOverloadError("requests"), 0));
    else this.#writer.write({ kind: "status", id, status: this.#port.status() }, STATUS_BYTES);
  }

  #answerNodeRequest(frame: NodeRequestFrame): void {
    const { id, topic, content } = frame;
    if (this.#isInUse(id)) return this.#closeForId(id);
    const answer = (error: QuorateError | null, bytes: Uint8Array): void => {
      if (error !== null) this.#writer.write(errorFrame(id, error, 0));
      else this.#writer.write({ kind: "reply", id, revision: 0, logTimeMs: 0, bytes }, bytes.length);
    };
    const sizeError = findSizeRefusal(frame);
    if (sizeError !== null) return answer(sizeError, EMPTY_REPLY.bytes);
    if (!this.#hasRoom(content.length)) return answer(this.#createOverloadError("requests"), EMPTY_REPLY.bytes);
    this.#addInFlight(id, content.length);
    this.#port.answerNodeRequest(
      topic,
      content,
      (error, bytes) => {
        if (this.#finishRequest(id)) answer(error, bytes);
      },
      this.#holder,
    );
  }

  /** Returns the replica for a request, which is `known` unless that is undefined. Returns null if it has refused the request. */
  #accept(frame: RequestFrame, known?: ServedReplica): ServedReplica | null {
    if (this.#isInUse(frame.id)) {
      this.#closeForId(frame.id);
      return null;
    }
    const refusal = (frame.kind === "call" ? this.#fences.check(frame) : null) ?? findSizeRefusal(frame);
    const replica = refusal === null ? (known ?? this.#port.replica(frame.group, frame.passOn)) : null;
    if (replica === null) this.#refuse(frame, refusal ?? notServedError(frame, this.#port.self.node));
    return replica;
  }

  #handleCall(frame: CallFrame, hasNeighbours: boolean): void {
    const run = this.#runs.findContinued(frame);
    const replica = this.#isClosed ? null : this.#accept(frame, run?.replica);
    if (replica === null) return;
    const { machine, command } = frame;
    // A client's own backlog must not keep out its renewals.
    const hasRoom = this.#hasRoom(command.length) || (isUrgent(machine, command) && this.#hasRoom(command.length, 2));
    if (!hasRoom) {
      // The fence of this refusal would take the earlier calls of the run for retries, and fall.
      this.#runs.submitAll();
      return this.#refuse(frame, this.#createOverloadError("requests"));
    }
    this.#addInFlight(frame.id, command.length);
    if (run !== null) return void run.frames.push(frame);
    this.sessions.set(frame.group, frame.session);
    if (!hasNeighbours || !this.#runs.begin(frame, replica)) this.#submit(frame, replica);
  }

  #submit(frame: CallFrame, replica: ServedReplica): void {
    const { session, number, isPatient } = frame;
    const request: QueuedRequestId = isPatient === true ? { session, number, isPatient } : { session, number };
    replica.submit(request, frame.releasedTo, frame.machine, frame.command, (error, reply) =>
      this.#answer(frame, error, reply),
    );
  }

  #submitRun({ replica, frames }: ArrivingRun): void {
    if (frames.length > 1) {
      const calls = frames.map(({ session, number, releasedTo, machine, command }) => ({
        request: { session, number },
        releasedTo,
        machine,
        command,
      }));
      const isTaken = replica.submitRun!(calls, (index, error, replies) => {
        if (error !== null) this.#answer(frames[index]!, error, EMPTY_REPLY);
        for (let at = 0; at < replies.length; at++) this.#answer(frames[index + at]!, null, replies[at]!);
      });
      if (isTaken) return;
    }
    let isRefused = false;
    for (const frame of frames) {
      // A replica may refuse a call at once. The later ones have passed the fences before that.
      const refusal = isRefused ? this.#fences.check(frame) : null;
      if (refusal !== null) this.#answer(frame, refusal, EMPTY_REPLY);
      else if (!this.#isClosed) this.#submit(frame, replica);
      isRefused ||= !this.#inFlight.has(frame.id);
    }
  }

  #handleRequest(frame: Exclude<RequestFrame, CallFrame>): void {
    const replica = this.#accept(frame);
    if (replica === null) return;
    const bytes = countRequestBytes(frame);
    if (frame.kind === "watch") {
      if (this.#watches.hasCapacityFor(frame)) return this.#watches.start(frame, replica);
      return this.#refuse(frame, this.#createOverloadError("watches"));
    }
    if (!this.#hasRoom(bytes)) return this.#refuse(frame, this.#createOverloadError("requests"));
    if (frame.kind === "snapshot") return this.#sendSnapshotChunk(frame, replica);
    this.#addInFlight(frame.id, bytes);
    if (frame.kind === "read") return this.#read(frame, replica);
    if (frame.kind === "members") {
      return this.#port.changeMembers(frame, (error) => this.#answer(frame, error, EMPTY_REPLY));
    }
    replica.activate(frame.force, (error) => this.#answer(frame, error, EMPTY_REPLY));
  }

  #read(frame: ReadFrame, replica: ServedReplica): void {
    const reader = new Reader(this.#name);
    reader.waitFor(frame.query);
    this.#readers.set(frame.id, reader);
    replica.read(frame.level, frame.minRevision, frame.machine, frame.query, (error, reply) => {
      const isQueueFull = this.#writer.queuedBytes > this.#port.limits.readHighWaterBytes;
      if (error === null && isQueueFull && frame.id !== this.#overdueRead) {
        this.#port.counters.add("delayed-reads");
        this.#delayedReads.push({ frame, bytes: reply.bytes.length });
      } else this.#answer(frame, error, reply);
    });
  }

  /**
   * Runs delayed reads again, because their first replies were dropped. Their new replies must fit
   * into the send queue together, so some reads may have to wait longer. At least one read always
   * runs.
   */
  #resumeReads(): void {
    if (this.#delayedReads.length === 0) return;
    for (const { frame } of this.#delayedReads) if (this.#cancelled.has(frame.id)) this.#finishRequest(frame.id);
    this.#delayedReads = this.#delayedReads.filter(({ frame }) => this.#inFlight.has(frame.id));
    this.#delayedReads.sort((one, other) => one.frame.id - other.frame.id);
    if (!this.#inFlight.has(this.#overdueRead)) this.#overdueRead = this.#delayedReads[0]?.frame.id ?? 0;
    let bytes = 0;
    const firstDelayedIndex = this.#delayedReads.findIndex((read) => {
      bytes += read.bytes;
      return bytes > this.#port.limits.readHighWaterBytes;
    });
    const reads = this.#delayedReads.splice(
      0,
      firstDelayedIndex < 0 ? this.#delayedReads.length : Math.max(1, firstDelayedIndex),
    );
    for (const { frame } of reads) {
      const replica = this.#port.replica(frame.group, frame.passOn);
      if (replica === null) this.#answer(frame, notServedError(frame, this.#port.self.node), EMPTY_REPLY);
      else this.#read(frame, replica);
    }
  }

  /** A socket without a queue will not report `drained`. */
  #resumeReadsIfAllSent(): void {
    if (this.#delayedReads.length > 0 && this.#socket.queuedBytes === 0) this.#resumeReads();
  }

  #isInUse(id: number): boolean {
    return this.#inFlight.has(id) || this.#watches.has(id);
  }

  /** Closes the connection because the client has used the id of an open request again. */
  #closeForId(id: number): void {
    this.#port.counters.add("bad-frames");
    this.close(CloseCode.badFrame, `id ${id} is in use`);
  }

  /** Counts a refusal, and returns the error for it. */
  #createOverloadError(what: "requests" | "watches"): QuorateError {
    const { counters, self } = this.#port;
    counters.add(what === "watches" ? "refused-watches" : "refused-in-flight");
    return new QuorateError("OVERLOADED", `too many ${what} on one connection to node ${self.node}`, {
      outcome: "not-applied",
    });
  }

  /**
   * Returns whether a request of `bytes` bytes may be accepted now. If no other request waits for
   * its reply, the size does not matter.
   *
   * @param factor - multiplies the limits.
   */
  #hasRoom(bytes: number, factor: number = 1): boolean {
    const { inFlightMax, inFlightBytesMax } = this.#port.limits;
    const isWithinByteLimit = this.#inFlightBytes === 0 || this.#inFlightBytes + bytes <= factor * inFlightBytesMax;
    return this.#inFlight.size < factor * inFlightMax && isWithinByteLimit;
  }

  #addInFlight(id: number, bytes: number): void {
    this.#inFlight.set(id, bytes);
    this.#inFlightBytes += bytes;
  }

  /**
   * Stops counting a request that the replica has answered. Returns whether the client still wants
   * the reply.
   */
  #finishRequest(id: number): boolean {
    const bytes = this.#inFlight.delete(id);
    if (bytes === undefined) return false;
    this.#inFlightBytes -= bytes;
    if (this.#readers.size > 0) this.#readers.delete(id);
    return this.#cancelled.size === 0 || !this.#cancelled.delete(id);
  }

  #answer(frame: RequestFrame, error: QuorateError | null, reply: Reply): void {
    if (!this.#finishRequest(frame.id)) return this.#resumeReadsIfAllSent();
    if (error !== null) return this.#refuse(frame, error);
    const { bytes, revision, logTimeMs } = reply;
    const answer = { kind: "reply", id: frame.id, revision, logTimeMs, bytes } as const;
    // Without other open requests, no reply could share the message.
    if (frame.kind === "call" && this.#inFlight.size === 0) this.#writer.writeLast(answer);
    else this.#writer.write(answer, bytes.length);
  }

  /**
   * Sends one chunk of a snapshot. The client must not request the next chunk before it has
   * received this one. So at most one chunk per client is in memory.
   */
  #sendSnapshotChunk(frame: Extract<RequestFrame, { kind: "snapshot" }>, replica: ServedReplica): void {
    const { id, slot, position, minRevision } = frame;
    if (this.#isSendingSnapshot) {
      const message = `node ${this.#port.self.node} gives a client one part of a snapshot at a time: ask when the last has come`;
      return this.#refuse(frame, new QuorateError("OVERLOADED", message, { outcome: "not-applied" }));
    }
    this.#isSendingSnapshot = true;
    this.#inFlight.set(id, 0);
    replica.snapshot(
      slot,
      position,
      minRevision,
      (error, chunk) => {
        this.#isSendingSnapshot = false;
        if (!this.#finishRequest(id)) return;
        if (error !== null) return this.#refuse(frame, error);
        this.#writer.write({ ...chunk, kind: "snapshot", id });
      },
      this.#holder,
    );
  }

  #refuse(frame: RequestFrame, error: QuorateError): void {
    if (this.#isClosed) return;
    if (frame.kind === "call") this.#fences.noteRefusal(frame, error);
    const { id, group } = frame;
    this.#writer.write(errorFrame(id, error, this.#port.replica(group, false)?.status().leader ?? 0));
    // On a new connection, clients send their open calls again in order.
    if (this.#fences.hasOverflowed) this.close(CloseCode.goingAway, "too many sessions were refused: connect again");
  }

  #end(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#holder.isConnected = false;
    this.#writer.close();
    this.#inFlight.clear();
    this.#cancelled.clear();
    this.#delayedReads = [];
    for (const reader of this.#readers.values()) reader.giveUp();
    this.#readers.clear();
    this.#watches.closeAll();
    this.#port.removeConnection(this);
  }
}

function notServedError({ group }: RequestFrame, node: number): QuorateError {
  const message = `node ${node} does not serve group ${group} yet: its cluster is not formed, or it is still starting`;
  return new QuorateError("NOT_FORMED", message, { outcome: "not-applied" });
}

function toEndpoints(endpoints: readonly (readonly [node: number, endpoint: string])[]): readonly NodeEndpoint[] {
  return endpoints.map(([node, endpoint]) => ({ node, endpoint }));
}
