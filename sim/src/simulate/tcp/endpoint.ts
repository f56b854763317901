/**
 * One end of a connection, as Linux keeps it.
 *
 * 1. A write goes on the wire as far as the peer's window allows. The rest is pending until the peer reads.
 * 2. Segments arrive even while the process is paused. It reads all bytes before it learns of an end or an error.
 * 3. A close, also by death, sends a reset if bytes are unread, and otherwise a FIN. A power cut sends nothing.
 * 4. An end that is closed or has failed answers data and probes with a reset.
 *
 * Invariants:
 * - The process reads a prefix of what its peer has written.
 * - It gets one event in each step, and none after it has closed this end.
 */
import { must } from "@quorate/paxos";
import type { KeepAliveSettings, TcpAddress, TcpError, TcpEvents, TcpSocket } from "../platform/tcp-stack.ts";
import type { Ending } from "../story/connections.ts";
import { KeepAlive } from "./keep-alive.ts";
import type { Data, Segment } from "./wire.ts";

/** What the buffers of both machines hold in one direction. */
const WINDOW_BYTES = 256 * 1024;
/** The default of Linux. */
const CONNECT_MS_MAX = 127_000;
const HANDSHAKE_EVERY_MS = 1_000;

/** What an end needs of its process and its connection. */
export interface Attachment {
  /** Runs a task in a later step of the process. */
  later(task: () => void): void;
  /** Starts a timer of the machine, which ignores pauses. */
  after(ms: number, task: () => void): void;
  /** The same on the machine's clock, which also counts skipped time. */
  readonly clock: { nowMs(): number; after(ms: number, task: () => void): void };
  /** Takes the steps around a write, at which faults strike. `write` gets the topic of the bytes. */
  aroundWrite(bytes: Uint8Array, write: (topic: string) => void): void;
  /** Takes the step before a read. Returns false if the process no longer runs. */
  mayRead(topic: string): boolean;
  noteRead(bytes: Uint8Array): void;
  noteClosed(how: Ending): void;
  /** Sends on behalf of the process, and so only after its pause. */
  send(segment: Segment): void;
  /** Sends on behalf of the machine. */
  answer(segment: Segment): void;
  abandon(): void;
  isReachable(): boolean;
  isLoaded(): boolean;
}

export class Endpoint implements TcpSocket {
  readonly local: TcpAddress;
  readonly remote: TcpAddress;
  events: TcpEvents | null = null;
  readonly #attachment: Attachment;
  #state: "connecting" | "open" | "closed";
  #error: TcpError | null = null;
  #inbox: Data[] = [];
  /** What the process learns once it has read the inbox. */
  #end: TcpError | "EOF" | "told" | null = null;
  #readBytesMax = 0;
  #isReadDue = false;
  #pending: Data | null = null;
  #windowBytes = WINDOW_BYTES;
  #hasSentFin = false;
  #keepAlive: KeepAlive | null = null;

  constructor(attachment: Attachment, state: "connecting" | "open", local: TcpAddress, remote: TcpAddress) {
    this.#attachment = attachment;
    this.#state = state;
    this.local = local;
    this.remote = remote;
    if (state === "connecting") this.#repeatHandshake(HANDSHAKE_EVERY_MS);
  }

  get pendingBytes(): number {
    return this.#pending?.bytes.length ?? 0;
  }

  get #isGone(): boolean {
    return this.#state === "closed" || this.#error !== null;
  }

  write(bytes: Uint8Array): "done" | "pending" | TcpError {
    // The code of a killed process runs on up to its next wait.
    if (this.#state === "closed") return "pending";
    if (this.#error !== null) return this.#error;
    if (bytes.length === 0) return "done";
    must(this.#pending === null, "a socket has at most one pending write");
    this.#attachment.aroundWrite(bytes, (topic) => {
      this.#pending = { type: "data", bytes, topic };
      this.#flush();
    });
    return this.#pending === null && !this.#isGone ? "done" : "pending";
  }

  readUpTo(bytesMax: number): void {
    this.#readBytesMax = bytesMax;
    this.#planRead();
  }

  keepAlive(settings: KeepAliveSettings | null): void {
    const attachment = this.#attachment;
    this.#keepAlive?.stop();
    this.#keepAlive = null;
    if (settings === null || this.#isGone) return;
    this.#keepAlive = new KeepAlive(settings, {
      ...attachment.clock,
      isReachable: () => attachment.isReachable(),
      isLoaded: () => attachment.isLoaded(),
      probe: () => attachment.answer({ type: "probe" }),
      giveUp: () => this.#fail("ETIMEDOUT"),
    });
  }

  /** Learns for how long its segments have met a blocked route. */
  noteUnacknowledged(ms: number): void {
    this.#keepAlive?.noteUnacknowledged(ms);
  }

  shutdown(): void {
    if (this.#hasSentFin || this.#isGone) return;
    this.#hasSentFin = true;
    this.#attachment.send({ type: "fin" });
  }

  close(how: "orderly" | "reset" | "death" | "power-cut"): void {
    if (this.#state === "closed") return;
    if (how === "power-cut" || this.#state === "connecting") this.#attachment.abandon();
    else if (how !== "reset" && this.#inbox.length === 0) this.shutdown();
    else if (this.#error === null) this.#attachment.send({ type: "reset" });
    this.#state = "closed";
    this.#keepAlive?.stop();
    this.#inbox = [];
    this.#pending = null;
    this.#attachment.noteClosed(how === "death" || how === "power-cut" ? "died" : (this.#error ?? "closed"));
  }

  receive(segment: Segment): void {
    if (segment.type === "reset") {
      if (this.#state === "connecting") return this.#fail("ECONNREFUSED");
      return this.#fail(this.#end === null ? "ECONNRESET" : "EPIPE");
    }
    if (this.#isGone) {
      if (segment.type !== "fin" || !this.#hasSentFin) this.#attachment.answer({ type: "reset" });
      return;
    }
    if (segment.type === "probe") return;
    this.#keepAlive?.noteHeard();
    if (segment.type === "data") this.#inbox.push(segment);
    else if (segment.type === "fin") this.#end = "EOF";
    else {
      this.#state = "open";
      this.#tell((events) => events.connected(null));
    }
    this.#planRead();
  }

  #fail(error: TcpError): void {
    if (this.#isGone) return;
    this.#error = error;
    this.#keepAlive?.stop();
    this.#attachment.abandon();
    if (this.#state === "connecting") return this.#tell((events) => events.connected(error));
    this.#end ??= error;
    this.#planRead();
    if (this.#pending !== null) this.#tell((events) => events.written(error));
    this.#pending = null;
  }

  /** Learns that the peer has read some bytes. */
  widenWindow(bytes: number): void {
    this.#windowBytes += bytes;
    if (this.#pending === null) return;
    this.#flush();
    if (this.#pending === null) this.#tell((events) => events.written(null));
  }

  /** A probe stands for the repeated SYN: a server that has accepted and then lost the connection answers with a reset. */
  #repeatHandshake(waitedMs: number): void {
    this.#attachment.after(HANDSHAKE_EVERY_MS, () => {
      if (this.#state !== "connecting" || this.#isGone) return;
      if (waitedMs >= CONNECT_MS_MAX) return this.#fail("ETIMEDOUT");
      this.#attachment.answer({ type: "probe" });
      this.#repeatHandshake(waitedMs + HANDSHAKE_EVERY_MS);
    });
  }

  #flush(): void {
    const data = this.#pending!;
    const size = Math.min(data.bytes.length, this.#windowBytes);
    if (size === 0) return;
    this.#windowBytes -= size;
    this.#pending = size === data.bytes.length ? null : { ...data, bytes: data.bytes.subarray(size) };
    this.#attachment.send({ ...data, bytes: data.bytes.subarray(0, size) });
  }

  #tell(event: (events: TcpEvents) => void): void {
    this.#attachment.later(() => {
      if (this.#state !== "closed") event(this.events!);
    });
  }

  #planRead(): void {
    const hasNews = this.#inbox.length > 0 || (this.#end !== null && this.#end !== "told");
    if (this.#isReadDue || this.#readBytesMax === 0 || !hasNews) return;
    this.#isReadDue = true;
    this.#tell((events) => {
      this.#isReadDue = false;
      if (this.#readBytesMax > 0) this.#read(events);
      this.#planRead();
    });
  }

  #read(events: TcpEvents): void {
    const [first] = this.#inbox;
    if (first === undefined) {
      events.ended(this.#end as TcpError | "EOF");
      this.#end = "told";
    } else if (this.#attachment.mayRead(first.topic)) {
      const bytes = takeBytes(this.#inbox, this.#readBytesMax);
      this.#attachment.noteRead(bytes);
      events.received(bytes);
    }
  }
}

/** Removes the first bytes from `inbox`, and joins them. */
function takeBytes(inbox: Data[], bytesMax: number): Uint8Array {
  const total = inbox.reduce((sum, { bytes }) => sum + bytes.length, 0);
  const taken = new Uint8Array(Math.min(total, bytesMax));
  for (let offset = 0; offset < taken.length;) {
    const data = inbox.shift()!;
    const size = Math.min(data.bytes.length, taken.length - offset);
    taken.set(data.bytes.subarray(0, size), offset);
    offset += size;
    if (size < data.bytes.length) inbox.unshift({ ...data, bytes: data.bytes.subarray(size) });
  }
  return taken;
}
