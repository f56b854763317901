/**
 * Tells the statements of one connection to a database, in the story and in the picture.
 *
 * A statement and its result share one line, which stands where the statement has arrived. A statement that waits has a
 * second line where it ends, because that is when it takes effect. One that only takes time, as a commit does, says when it
 * ends if another statement has arrived meanwhile, and so has not seen its changes.
 */
import { showTimeSpan } from "../../../world/facts/show-time-span.ts";
import type { Connection, Ending, Side } from "../connections.ts";
import { COUNTED_IF_USED, type Story, type StoryEvent } from "../story.ts";
import type { ConnectionNames } from "./connection-names.ts";
import type { CreateDecoder, Decoder, Result, Statement } from "./decoder.ts";
import type { Exchange } from "./exchange.ts";
import { showLine, STATEMENT_LENGTH } from "./show-line.ts";

/** A report mentions the delay of a statement or reply only if it is at least this long. */
const FAR_MS = 100;
/** A report mentions a session that has outlived its client for at least this long. */
const ORPHAN_MS = 2_000;

interface PreparedWrite {
  readonly topic: string;
  /** Whether the bytes complete a statement of the user's code. */
  readonly hasStatement: boolean;
  /** Whether that is the first statement of a transaction, or one outside of any. */
  readonly beginsWork: boolean;
}

export class Session {
  readonly #story: Story;
  readonly #connection: Connection;
  readonly #decoder: Decoder;
  readonly #names: ConnectionNames;
  readonly #number: number;
  /** Those without a result, oldest first. */
  readonly #open = new Map<Statement, Exchange>();
  readonly #exchanges = new WeakMap<Statement, Exchange>();
  /** What the latest bytes will cause, unless their writer dies first. */
  #effects: (() => void)[] = [];
  /** By the reading side: what happens once it has read up to each offset. */
  readonly #arrivals: Record<Side, { offset: number; arrive: () => void }[]> = { client: [], server: [] };
  readonly #readBytes: Record<Side, number> = { client: 0, server: 0 };
  readonly #closed = new Set<Side>();
  /** The statement that names the write being decoded: its last one that is not routine, or else its last one. */
  #named: Statement | undefined;
  /** Whether a statement of the user's code has reached the server. */
  #hasWorked = false;
  readonly #topics: Record<Side, string> = { client: "a login", server: "the reply to a login" };

  constructor(story: Story, connection: Connection, createDecoder: CreateDecoder, names: ConnectionNames) {
    this.#names = names;
    this.#number = names.add();
    this.#story = story;
    this.#connection = connection;
    this.#decoder = createDecoder({
      sent: (statement, offset) => this.#expect(statement, () => this.#send(statement, offset)),
      answered: (statement, result, offset) => this.#expect(statement, () => this.#answer(statement, result, offset)),
      pushed: (message, offset) => {
        this.#topics.server = "a message";
        this.#effects.push(() => this.#push(message, offset));
      },
    });
  }

  /** Such as `web #2`. */
  get name(): string {
    return this.#connection.client + this.#names.suffixOf(this.#number);
  }

  /** Whether a statement has reached the server, and has no reply yet. */
  get hasRunningStatement(): boolean {
    return this.#findRunning() !== undefined;
  }

  /** Decodes the bytes of a write. `wrote` follows if they are sent. */
  prepareWrite(side: Side, bytes: Uint8Array): PreparedWrite {
    const wasBusy = this.#decoder.isInTransaction || this.#open.size > 0;
    this.#effects = [];
    this.#named = undefined;
    if (side === "client") this.#decoder.pushRequest(bytes);
    else this.#decoder.pushReply(bytes);
    const named = this.#named as Statement | undefined;
    if (named !== undefined) this.#topics[side] = side === "client" ? named.topic : `the reply to ${named.topic}`;
    const hasStatement = side === "client" && named?.isRoutine === false;
    return { topic: this.#topics[side], hasStatement, beginsWork: hasStatement && !wasBusy };
  }

  wrote(): void {
    for (const effect of this.#effects.splice(0)) effect();
  }

  /** Decodes what the server writes after the connection has ended. */
  loseReply(bytes: Uint8Array): void {
    this.#closed.add("client");
    this.prepareWrite("server", bytes);
    this.wrote();
  }

  read(side: Side, bytes: Uint8Array): void {
    const arrivals = this.#arrivals[side];
    this.#readBytes[side] += bytes.length;
    while ((arrivals[0]?.offset ?? Infinity) <= this.#readBytes[side]) arrivals.shift()!.arrive();
  }

  closed(side: Side, how: Ending): void {
    const { client, server, port } = this.#connection;
    if (this.#story.isOver) return;
    this.#closed.add(side);
    this.#names.close(this.#number);
    if (side === "client" && how === "ECONNREFUSED") this.#story.add("traffic", client, `→ ${server}:${port}: ${how}`);
    if (side === "client" && this.#hasWorked && !this.#closed.has("server")) this.#tellOfOrphan();
    if (side === "server" && this.#decoder.isInTransaction)
      this.#tell(server, "a lost connection", () => ({
        what: `loses the connection of ${this.name} within a transaction`,
        isNotable: true,
      }));
  }

  /** Marks the running statement as waiting. Returns null if there is none, or if it waits already. */
  beginWait(): ((blockers: readonly Session[]) => void) | null {
    const running = this.#findRunning();
    for (const other of this.#open.values())
      if (other !== running && other.arrivedAtMs !== undefined) other.isQueued = true;
    if (running === undefined || running.blockers !== undefined) return null;
    running.blockers = [];
    return (blockers) => {
      running.blockers = blockers;
      if (blockers.length > 0) this.#story.count(COUNTED_IF_USED.lockWaits);
    };
  }

  /** Learns that the running statement takes time, without a wait for a lock. */
  noteWork(): void {
    for (const exchange of this.#open.values()) if (exchange.arrivedAtMs !== undefined) exchange.hasTakenTime = true;
  }

  /** Such as `the COMMIT of web`. */
  nameRunning(): string | undefined {
    const running = this.#findRunning();
    return running && `the ${running.statement.topic} of ${this.#connection.client}`;
  }

  /** Names the statement at which the server works, unless that only waits. */
  showRunning(): string | undefined {
    const running = this.#findRunning();
    if (running === undefined || running.blockers !== undefined) return undefined;
    return `${this.name}'s ${running.statement.show(this.#story.clues)}`;
  }

  /** What stands between the client's name and a statement. */
  get #arrow(): string {
    return `${this.#names.suffixOf(this.#number)} → ${this.#connection.server}:`.trimStart();
  }

  /** A server buffers its replies, so the Parse of a running statement may seem to be open too. */
  #findRunning(): Exchange | undefined {
    const arrived = [...this.#open.values()].filter(({ arrivedAtMs }) => arrivedAtMs !== undefined);
    return arrived.find(({ statement }) => !statement.isRoutine) ?? arrived[0];
  }

  #expect(statement: Statement, effect: () => void): void {
    if (this.#named?.isRoutine !== false || !statement.isRoutine) this.#named = statement;
    this.#effects.push(effect);
  }

  #send(statement: Statement, offset: number): void {
    const { client } = this.#connection;
    const exchange: Exchange = { client, statement, sentAtMs: this.#story.nowMs };
    const endArrow = statement.isRoutine ? undefined : this.#draw("client", statement.topic.split(" ")[0]!, statement);
    this.#open.set(statement, exchange);
    this.#exchanges.set(statement, exchange);
    this.#tell(client, statement.topic, () => ({
      what: `${this.#arrow} ${this.#show(statement)}, ${this.#closed.size > 0 ? "request lost" : "has not arrived"}`,
      isNotable: true,
      isHidden: statement.isRoutine || exchange.arrivedAtMs !== undefined,
    }));
    const arrive = (): void => {
      endArrow?.("arrive");
      this.#arrive(exchange);
    };
    this.#arrivals.server.push({ offset, arrive });
  }

  #arrive(exchange: Exchange): void {
    if (exchange.arrivedAtMs !== undefined || this.#story.isOver) return;
    exchange.arrivedAtMs = this.#story.nowMs;
    if (!exchange.statement.isRoutine) this.#story.count(COUNTED_IF_USED.statements);
    this.#hasWorked ||= !exchange.statement.isRoutine;
    this.#story.exchanges.push(exchange);
    this.#tell(this.#connection.client, exchange.statement.topic, () => this.#describeArrival(exchange));
  }

  #answer(statement: Statement, result: Result, offset: number): void {
    const exchange = this.#exchanges.get(statement);
    if (exchange === undefined || this.#story.isOver) return;
    const endArrow = statement.isRoutine ? undefined : this.#draw("server", "result", result);
    // The server may refuse a statement before all of its bytes have arrived.
    this.#arrive(exchange);
    exchange.result = result;
    this.#story.tally.statements.noteResult(this.#connection, statement, result);
    exchange.answeredAtMs = this.#story.nowMs;
    if (exchange.hasTakenTime === true) exchange.isOverlapped = this.#isOverlapped(exchange);
    if (this.#open.delete(statement) && hasWaited(exchange)) {
      const waited = showTimeSpan(exchange.answeredAtMs - exchange.arrivedAtMs!);
      this.#tell(this.#connection.client, statement.topic, () => ({
        what: `${this.#arrow} ${statement.topic}, after waiting ${waited} → ${this.#showEnd(exchange)}`,
        isNotable: isNotable(exchange),
        isHidden: this.#isHidden(exchange),
      }));
    }
    const arrive = (): void => {
      endArrow?.("arrive");
      if (!this.#story.isOver) exchange.receivedAtMs = this.#story.nowMs;
    };
    this.#arrivals.client.push({ offset, arrive });
  }

  #tellOfOrphan(): void {
    const closedAtMs = this.#story.nowMs;
    this.#tell(this.#connection.server, "a lost connection", () => ({
      what: `does not notice that ${this.name} is gone, and keeps its session until the keep-alive probes fail`,
      isNotable: true,
      isHidden: this.#closed.has("server") || this.#story.nowMs - closedAtMs < ORPHAN_MS,
    }));
  }

  #isOverlapped(exchange: Exchange): boolean {
    const { exchanges } = this.#story;
    const later = exchanges.slice(exchanges.lastIndexOf(exchange) + 1);
    return later.some(({ statement }) => !statement.isRoutine && !this.#exchanges.has(statement));
  }

  #push(message: Result, offset: number): void {
    const endArrow = this.#draw("server", "message", message);
    let isReceived = false;
    this.#tell(this.#connection.server, "a message", () => ({
      what: `→ ${this.name}: ${this.#show(message)}${isReceived ? "" : ", has not arrived"}`,
      isNotable: message.isError,
    }));
    const arrive = (): void => {
      endArrow?.("arrive");
      isReceived = true;
    };
    this.#arrivals.client.push({ offset, arrive });
  }

  #describeArrival(exchange: Exchange): Partial<StoryEvent> {
    const { statement, sentAtMs, arrivedAtMs, blockers = [] } = exchange;
    const tookMs = arrivedAtMs! - sentAtMs;
    const lateness = tookMs < FAR_MS ? "" : ` (sent ${showTimeSpan(tookMs)} earlier)`;
    const names = blockers.map(({ name }) => name);
    const wait = names.length === 0 ? "waits" : `waits for ${names.join(" and ")}`;
    const ending = hasWaited(exchange) ? wait : this.#showEnd(exchange) + showDuration(exchange);
    return {
      what: `${this.#arrow} ${this.#show(statement)} → ${ending}${lateness}`,
      isNotable: hasWaited(exchange) ? names.length > 0 : isNotable(exchange),
      isHidden: this.#isHidden(exchange),
    };
  }

  #showEnd({ result, answeredAtMs, receivedAtMs }: Exchange): string {
    if (result === undefined) return "no reply";
    const shown = this.#show(result);
    if (receivedAtMs === undefined)
      return `${shown}, ${this.#closed.has("client") ? "reply lost" : "reply has not arrived"}`;
    const tookMs = receivedAtMs - answeredAtMs!;
    return tookMs < FAR_MS ? shown : `${shown}, reply arrives ${showTimeSpan(tookMs)} later`;
  }

  #isHidden({ statement, result, blockers = [] }: Exchange): boolean {
    return statement.isRoutine && result?.isError !== true && blockers.length === 0;
  }

  #show(part: Statement | Result): string {
    // Errors of the server quote the user's values.
    return showLine(part.show(this.#story.clues), this.#story.clues, 4 * STATEMENT_LENGTH);
  }

  #tell(who: string, what: string, describe: () => Partial<StoryEvent>): void {
    this.#story.add("traffic", who, what).atEnd = describe;
  }

  #draw(from: Side, topic: string, part: Statement | Result): ((end: "arrive") => void) | undefined {
    const { client, server } = this.#connection;
    const [sender, receiver] = from === "client" ? [client, server] : [server, client];
    return this.#story.connections?.draw(sender, receiver, topic, this.#show(part));
  }
}

function hasWaited({ blockers, isQueued, arrivedAtMs, answeredAtMs }: Exchange): boolean {
  return (blockers !== undefined || isQueued === true) && answeredAtMs !== arrivedAtMs;
}

function showDuration({ hasTakenTime, isOverlapped, arrivedAtMs, answeredAtMs }: Exchange): string {
  if (hasTakenTime !== true || answeredAtMs === undefined) return "";
  const tookMs = answeredAtMs - arrivedAtMs!;
  return isOverlapped === true || tookMs >= FAR_MS ? `, ends after ${showTimeSpan(tookMs)}` : "";
}

function isNotable({ result, receivedAtMs }: Exchange): boolean {
  return result?.isError !== false || receivedAtMs === undefined;
}
