/**
 * Finds the statements and their results in the bytes of one Postgres connection.
 *
 * The server answers the client's messages in order, so they wait in a queue, and each reply ends the oldest that it fits.
 * In the extended protocol, a statement is a Parse, a Bind and an Execute. After an error, the server skips to the next Sync.
 */
import type { Decoder, DecoderListener, Result, Statement } from "../../story/statements/decoder.ts";
import { Fields, type Frame, Frames, readColumnNames, readError, readRow } from "./messages.ts";
import { isControl, isHousekeeping, type Outcome, ROWS_MAX, showOutcome, showSql, topicOf } from "./show.ts";

/** The codes of a client's first message, other than a protocol version. */
const FIRST_CODES = { cancel: 80_877_102, ssl: 80_877_103, gss: 80_877_104 };
/** The type of the client's message that each reply ends. */
const ENDED_BY: Readonly<Record<string, string>> = { 1: "P", 2: "B", 3: "C", T: "D", n: "D", C: "E", I: "E", s: "E" };

interface Prepared {
  readonly sql: string;
  readonly topic: string;
  /** Drivers describe a named statement only once. */
  columns: readonly string[];
}

interface Pending {
  /** The type of the client's message. A startup counts as a simple query, because both end with ReadyForQuery. */
  readonly type: string;
  readonly statement?: Statement;
  readonly prepared?: Prepared | undefined;
}

export class PostgresDecoder implements Decoder {
  readonly #listener: DecoderListener;
  readonly #requests = new Frames();
  readonly #replies = new Frames();
  readonly #prepared = new Map<string, Prepared>();
  readonly #portals = new Map<string, { prepared: Prepared | undefined; values: readonly (Buffer | null)[] }>();
  #pending: Pending[] = [];
  #phase: "first" | "negotiating" | "started" = "first";
  #status = "I";
  /** Of the statement that is being answered. A simple query may have several. */
  #outcomes: Outcome[] = [];
  #current: Outcome = createOutcome();
  /** An implicit commit can still fail after its statement has completed. */
  #lastExecuted: Statement | undefined;

  constructor(listener: DecoderListener) {
    this.#listener = listener;
  }

  get isInTransaction(): boolean {
    return this.#status !== "I";
  }

  pushRequest(bytes: Uint8Array): void {
    this.#requests.push(bytes);
    for (let frame; (frame = this.#requests.next(this.#phase === "started")) !== null;) {
      if (frame.type === "") this.#readFirst(new Fields(frame.body).integer(4));
      else this.#readRequest(frame);
    }
  }

  pushReply(bytes: Uint8Array): void {
    this.#replies.push(bytes);
    if (this.#phase === "negotiating") {
      // The server declines encryption with a single byte.
      this.#replies.take(1);
      this.#phase = "first";
    }
    for (let frame; (frame = this.#replies.next()) !== null;) this.#readReply(frame);
  }

  #readFirst(code: number): void {
    if (code === FIRST_CODES.ssl || code === FIRST_CODES.gss) this.#phase = "negotiating";
    else if (code === FIRST_CODES.cancel) {
      const cancel = this.#send({ topic: "a cancel request", isRoutine: false, show: () => "a cancel request" });
      this.#listener.answered(cancel, { isError: false, show: () => "sent" }, 0);
    } else {
      this.#phase = "started";
      this.#pending.push({
        type: "Q",
        statement: this.#send({ topic: "a login", isRoutine: true, show: () => "a login" }),
      });
    }
  }

  #readRequest({ type, body }: Frame): void {
    const fields = new Fields(body);
    if (type === "Q") {
      const sql = fields.text();
      const prepared = { sql, topic: topicOf(sql), columns: [] };
      this.#pending.push({ type, prepared, statement: this.#sendSql(prepared, []) });
    } else if (type === "P") {
      const [name, sql] = [fields.text(), fields.text()];
      const prepared = { sql, topic: topicOf(sql), columns: [] };
      this.#prepared.set(name, prepared);
      // A Parse counts as a statement of its own, because it can fail, or wait for the lock of a table.
      const statement = this.#send({
        topic: `PREPARE ${prepared.topic}`,
        isRoutine: true,
        show: (clues) => showSql(sql, [], clues),
      });
      this.#pending.push({ type, prepared, statement });
    } else if (type === "B") {
      const [portal, name] = [fields.text(), fields.text()];
      fields.list(() => fields.integer(2));
      this.#portals.set(portal, { prepared: this.#prepared.get(name), values: fields.values() });
      this.#pending.push({ type });
    } else if (type === "D") {
      const isPortal = String(fields.bytes(1)) === "P";
      const name = fields.text();
      this.#pending.push({ type, prepared: isPortal ? this.#portals.get(name)?.prepared : this.#prepared.get(name) });
    } else if (type === "E") {
      const { prepared = UNKNOWN, values = [] } = this.#portals.get(fields.text()) ?? {};
      this.#pending.push({ type, prepared, statement: this.#sendSql(prepared, values) });
    } else if (type === "C" || type === "S" || type === "F") this.#pending.push({ type });
  }

  #sendSql({ sql, topic }: Prepared, values: readonly (Buffer | null)[]): Statement {
    const show: Statement["show"] = (clues) => showSql(sql, values, clues);
    return this.#send({ topic, isRoutine: isHousekeeping(sql), isControl: isControl(sql), show });
  }

  #send(statement: Statement): Statement {
    this.#listener.sent(statement, this.#requests.offset);
    return statement;
  }

  #readReply({ type, body }: Frame): void {
    const [oldest] = this.#pending;
    if (type === "A") return this.#notify(body);
    if (type === "E") return this.#fail(readError(body));
    if (type === "Z") return this.#becomeReady(String(body));
    if (oldest === undefined) return;
    const current = this.#current;
    if (type === "T" && oldest.prepared !== undefined) oldest.prepared.columns = readColumnNames(body);
    if (type === "D" && current.rowCount++ < ROWS_MAX) current.rows.push(readRow(body));
    if (ENDED_BY[type] === "E") {
      this.#outcomes.push({ ...current, columns: oldest.prepared?.columns ?? [], tag: new Fields(body).text() });
      this.#current = createOutcome();
    }
    if (ENDED_BY[type] !== oldest.type) return;
    this.#pending.shift();
    if (oldest.type === "E") this.#lastExecuted = oldest.statement;
    this.#succeed(oldest);
  }

  #notify(body: Buffer): void {
    const fields = new Fields(body.subarray(4));
    const text = `NOTIFY ${fields.text()}, '${fields.text()}'`;
    this.#listener.pushed({ isError: false, show: (clues) => showSql(text, [], clues) }, this.#replies.offset);
  }

  #fail(error: string): void {
    const end = this.#pending.findIndex(({ type }) => type === "S" || type === "Q" || type === "F");
    const isSimple = this.#pending[0]?.type === "Q";
    // An earlier command of a simple query may have committed.
    const earlier = isSimple ? this.#outcomes : [];
    const result: Result = {
      isError: true,
      show: (clues) => (earlier.length === 0 ? error : `${showOutcome("", earlier, clues)}; ${error}`),
    };
    const skipped = isSimple ? [this.#pending[0]!] : this.#pending.splice(0, end < 0 ? Infinity : end);
    const statements = skipped.flatMap(({ statement }) => statement ?? []);
    const failed = statements.find(({ isRoutine }) => !isRoutine) ?? statements[0] ?? this.#lastExecuted;
    if (isSimple) this.#pending[0] = { type: "Q" };
    for (const statement of statements) if (statement !== failed) this.#answer(statement, SKIPPED);
    if (failed === undefined) this.#listener.pushed(result, this.#replies.offset);
    else this.#answer(failed, result);
  }

  #becomeReady(status: string): void {
    const end = this.#pending.findIndex(({ type }) => type === "S" || type === "Q" || type === "F");
    for (const each of this.#pending.splice(0, end + 1)) {
      if (each.type === "Q") this.#succeed(each);
      else if (each.statement !== undefined) this.#answer(each.statement, SKIPPED);
    }
    this.#status = status;
    this.#lastExecuted = undefined;
  }

  #succeed({ statement }: Pending): void {
    const outcomes = this.#outcomes;
    if (statement !== undefined)
      this.#answer(statement, { isError: false, show: (clues) => showOutcome(statement.topic, outcomes, clues) });
  }

  #answer(statement: Statement, result: Result): void {
    this.#outcomes = [];
    this.#current = createOutcome();
    this.#listener.answered(statement, result, this.#replies.offset);
  }
}

const UNKNOWN: Prepared = { sql: "EXECUTE of an unknown statement", topic: "EXECUTE", columns: [] };
const SKIPPED: Result = { isError: false, show: () => "skipped after an error" };

function createOutcome(): Outcome {
  return { columns: [], rows: [], rowCount: 0, tag: "" };
}
