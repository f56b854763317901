/**
 * Tells what happens on one connection, in the story and in the picture.
 *
 * A request and its reply share one line. That line stands where the request has arrived, because the order of arrivals
 * decides a race. Sending it and getting the reply have lines of their own only if they are far from that moment.
 */
import { showTimeSpan } from "../../../world/facts/show-time-span.ts";
import type { Connection, DrawArrow, Side } from "../connections.ts";
import { type Story, type StoryEvent } from "../story.ts";
import { type Dialogue, type Head, type Part, WireParser } from "./parser.ts";
import { showData, showHttp, showTitle } from "./show-wire.ts";

const FAR_MS = 100;
const BODY_BYTES_MAX = 1_000_000;
const OTHER = { client: "server", server: "client" } as const;

/** A request, a reply or another message. */
interface Transfer {
  readonly from: Side;
  readonly head: Head;
  readonly sentAtMs: number;
  body: string;
  progress: "sent" | "begun" | "arrived";
  /** Its line. A reply has none. */
  event?: StoryEvent;
  endArrow?: ReturnType<DrawArrow> | undefined;
}

interface Exchange {
  readonly request: Transfer;
  reply?: Transfer;
}

interface Direction {
  readonly parser: WireParser;
  /** What happens once the receiver has read up to each offset. */
  readonly pending: { readonly offset: number; readonly arrive: () => void }[];
  readBytes: number;
  /** The HTTP message that is being written. */
  current?: Transfer;
}

export class Conversation {
  readonly #story: Story;
  readonly #connection: Connection;
  readonly #draw: DrawArrow;
  readonly #dialogue: Dialogue = { protocol: "http", requests: [] };
  readonly #directions = { client: this.#createDirection("client"), server: this.#createDirection("server") };
  readonly #transfers: Transfer[] = [];
  readonly #exchanges: Exchange[] = [];
  readonly #closed: Partial<Record<Side, string>> = {};

  constructor(story: Story, connection: Connection, draw: DrawArrow) {
    this.#story = story;
    this.#connection = connection;
    this.#draw = draw;
  }

  wrote(side: Side, bytes: Uint8Array): void {
    const known = this.#transfers.length;
    this.#directions[side].parser.push(bytes);
    for (const transfer of this.#transfers.slice(known)) {
      // The picture has a switch for each topic, so a topic has no path.
      const topic = transfer.head.title.split(" ")[0] || "data";
      transfer.endArrow = this.#draw(
        this.#connection[side],
        this.#connection[OTHER[side]],
        topic,
        this.#show(transfer),
      );
      if (OTHER[side] in this.#closed) endArrow(transfer, "lost");
    }
  }

  read(side: Side, bytes: Uint8Array): void {
    const direction = this.#directions[OTHER[side]];
    direction.readBytes += bytes.length;
    while ((direction.pending[0]?.offset ?? Infinity) <= direction.readBytes) direction.pending.shift()!.arrive();
  }

  closed(side: Side, how: string): void {
    const { current, pending } = this.#directions.server;
    const endsWithClose =
      current && !["content-length", "transfer-encoding"].some((name) => current.head.headers.has(name));
    if (side === "client" && how === "closed" && endsWithClose && pending.length === 0) this.#complete(current);
    this.#closed[side] = how;
    for (const transfer of this.#transfers) if (transfer.from !== side) endArrow(transfer, "lost");
    // The fault tells of a death.
    const what = how === "died" ? null : this.#describeClose(side, how);
    if (what !== null) this.#tell(side, what).isNotable = how !== "ECONNREFUSED";
  }

  /** Returns null if it tells nothing, as when a pool drops an idle connection. */
  #describeClose(side: Side, how: string): string | null {
    const peer = this.#connection[OTHER[side]];
    const isError = how !== "closed";
    if (this.#dialogue.protocol !== "http") {
      if (isError) return `gets ${how} from ${peer}`;
      return OTHER[side] in this.#closed ? null : `closes its connection with ${peer}`;
    }
    if (side === "server") return null;
    if (this.#transfers.length === 0) return isError ? `→ ${peer}:${this.#connection.port}: ${how}` : null;
    const request = this.#exchanges.find(({ reply }) => reply?.progress !== "arrived")?.request;
    if (request === undefined) return null;
    const waited = showTimeSpan(this.#story.nowMs - request.sentAtMs);
    return `${isError ? `gets ${how} for` : "stops waiting for"} ${this.#titleOf(request)} to ${peer} after ${waited}`;
  }

  #createDirection(from: Side): Direction {
    const pending: Direction["pending"] = [];
    const parser = new WireParser(this.#dialogue, (part, offset) => {
      pending.push({ offset, arrive: this.#send(from, part) });
    });
    return { parser, pending, readBytes: 0 };
  }

  /** Returns the function that learns of the part's arrival. */
  #send(from: Side, part: Part): () => void {
    if (part.kind === "message") return this.#sendMessage(from, part.label, part.data);
    if (part.kind === "head") return this.#sendHead(from, part.head);
    const current = this.#directions[from].current!;
    if (part.kind === "end") return () => this.#complete(current);
    if (current.head.headers.get("content-type")?.startsWith("text/event-stream") === true)
      return this.#sendMessage(from, "event", part.data);
    if (current.body.length < BODY_BYTES_MAX) current.body += part.data;
    return () => undefined;
  }

  #sendMessage(from: Side, title: string, data: string): () => void {
    const message = this.#addTransfer(from, { title, headers: new Map() }, data);
    this.#addLine(message, () => {
      if (message.progress !== "sent") return { ending: "", isRoutine: /p[io]ng$/u.test(title) };
      return { ending: OTHER[from] in this.#closed ? ", lost" : ", has not arrived", isNotable: true };
    });
    return () => this.#arrive(message);
  }

  #sendHead(from: Side, head: Head): () => void {
    const transfer = this.#addTransfer(from, head, "");
    const unanswered = this.#exchanges.find(({ reply }) => reply === undefined);
    this.#directions[from].current = transfer;
    if (from === "client") {
      const exchange: Exchange = { request: transfer };
      this.#exchanges.push(exchange);
      this.#addLine(transfer, () => ({
        ending: `, ${this.#describeOutcome(exchange)}`,
        isNotable: exchange.reply?.progress !== "arrived" || exchange.reply.head.title.startsWith("5"),
      }));
    } else if (unanswered === undefined) this.#addLine(transfer, () => ({ ending: "" }));
    else unanswered.reply = transfer;
    return () => this.#arrive(transfer);
  }

  #describeOutcome({ request, reply }: Exchange): string {
    const isOver = "client" in this.#closed;
    if (reply === undefined) {
      if (request.progress === "sent") return isOver ? "request lost" : "has not arrived";
      if (request.progress === "begun") return "request incomplete";
      return isOver || "server" in this.#closed ? "no reply" : "no reply yet";
    }
    const fates = {
      sent: isOver ? ", reply lost" : ", reply has not arrived",
      begun: ", reply incomplete",
      arrived: "",
    };
    return `${this.#show(reply)}${fates[reply.progress]}`;
  }

  #addTransfer(from: Side, head: Head, body: string): Transfer {
    const transfer: Transfer = { from, head, body, sentAtMs: this.#story.nowMs, progress: "sent" };
    this.#transfers.push(transfer);
    return transfer;
  }

  #addLine(transfer: Transfer, describeEnd: () => Partial<StoryEvent> & { readonly ending: string }): void {
    const to = this.#connection[OTHER[transfer.from]];
    transfer.event = this.#tell(transfer.from, `sends ${this.#titleOf(transfer)} to ${to}`);
    transfer.event.atEnd = () => {
      const { ending, ...fields } = describeEnd();
      return { ...fields, what: `→ ${to}: ${this.#show(transfer)}${ending}` };
    };
  }

  #arrive(transfer: Transfer): void {
    const { event, from, sentAtMs } = transfer;
    transfer.progress = "begun";
    endArrow(transfer, "arrive");
    if (event === undefined) return;
    const tookMs = this.#story.nowMs - sentAtMs;
    const describe = event.atEnd!;
    if (tookMs < FAR_MS) this.#story.remove(event);
    else delete event.atEnd;
    transfer.event = this.#tell(from, event.what);
    transfer.event.atEnd = () => {
      const fields = describe();
      return tookMs < FAR_MS ? fields : { ...fields, what: `${fields.what} (sent ${showTimeSpan(tookMs)} earlier)` };
    };
  }

  #complete(transfer: Transfer): void {
    if (transfer.progress === "arrived") return;
    transfer.progress = "arrived";
    const request = this.#exchanges.findLast(({ reply }) => reply === transfer)?.request;
    if (request === undefined || this.#story.nowMs - request.event!.atMs < FAR_MS) return;
    this.#tell("client", `gets ${transfer.head.title} for ${this.#titleOf(request)} from ${this.#connection.server}`);
  }

  #tell(side: Side, what: string): StoryEvent {
    return this.#story.add("traffic", this.#connection[side], what);
  }

  #titleOf({ head, body }: Transfer): string {
    return showTitle(head, this.#story.clues) || showData(body, this.#story.clues);
  }

  #show({ head, body }: Transfer): string {
    return showHttp(head, body, this.#story.clues);
  }
}

function endArrow(transfer: Transfer, end: "arrive" | "lost"): void {
  transfer.endArrow?.(end);
  transfer.endArrow = undefined;
}
