/** Finds the commands and their replies in the bytes of one Redis connection. Replies come in order, between pushed messages. */
import { readableText } from "@quorate/base";
import type { Decoder, DecoderListener, Result, Statement } from "../../story/statements/decoder.ts";
import { RESULT_LENGTH, showLine, STATEMENT_LENGTH } from "../../story/statements/show-line.ts";
import { RespParser, type Value } from "./resp.ts";

/** What drivers send by themselves. A report shows them only if they fail, and then without arguments, which may be passwords. */
const HOUSEKEEPING = new Set(["AUTH", "CLIENT", "COMMAND", "HELLO", "INFO", "PING", "QUIT", "SELECT"]);
const CONTROL = new Set(["DISCARD", "MULTI", "RESET", "UNWATCH", "WATCH"]);
const SUBSCRIPTION = /^[PS]?(?:UN)?SUBSCRIBE$/u;
const MESSAGE = /^[PS]?MESSAGE$/u;
const SCRIPT_LENGTH = 40;
const SHA_LENGTH = 8;

const UNANSWERED: Result = { isError: false, show: () => "sent with replies turned off" };

interface Pending {
  readonly name: string;
  readonly statement: Statement;
  /** A subscription gets one confirmation for each channel. */
  repliesLeft: number;
}

export class RedisDecoder implements Decoder {
  readonly #listener: DecoderListener;
  readonly #requests = new RespParser((value, offset) => this.#readCommand(value, offset));
  readonly #replies = new RespParser((value, offset) => this.#readReply(value, offset));
  readonly #pending: Pending[] = [];
  /** As `CLIENT REPLY` has set it. */
  #replyMode = "ON";
  #isInMulti = false;
  /** In version 2 of the protocol, only this tells a message from a reply. */
  #isSubscribed = false;

  constructor(listener: DecoderListener) {
    this.#listener = listener;
  }

  get isInTransaction(): boolean {
    return this.#isInMulti;
  }

  pushRequest(bytes: Uint8Array): void {
    this.#requests.push(bytes);
  }

  pushReply(bytes: Uint8Array): void {
    this.#replies.push(bytes);
  }

  #readCommand({ items = [] }: Value, offset: number): void {
    if (items.length === 0) return;
    const name = nameOf(items);
    const isRoutine = HOUSEKEEPING.has(name);
    const statement: Statement = {
      topic: name.startsWith("EVALSHA") ? `${name} ${showWords(name, items.slice(1, 2))[0]}` : name,
      isRoutine,
      isControl: CONTROL.has(name),
      show: (clues) =>
        showLine([name, ...(isRoutine ? [] : showWords(name, items.slice(1)))].join(" "), clues, STATEMENT_LENGTH),
    };
    if (name === "MULTI" || name === "WATCH") this.#isInMulti = true;
    if (["EXEC", "DISCARD", "UNWATCH", "RESET"].includes(name)) this.#isInMulti = false;
    this.#listener.sent(statement, offset);
    const repliesLeft = SUBSCRIPTION.test(name) ? items.length - 1 : 1;
    if (this.#followReplyMode(name, items)) this.#pending.push({ name, statement, repliesLeft });
    else this.#listener.answered(statement, UNANSWERED, 0);
  }

  /** Returns whether the server answers this command. */
  #followReplyMode(name: string, items: readonly Value[]): boolean {
    const before = this.#replyMode;
    const mode = name === "CLIENT" && nameOf(items.slice(1)) === "REPLY" ? nameOf(items.slice(2)) : "";
    if (mode === "ON" || mode === "OFF" || (mode === "SKIP" && before !== "OFF")) {
      this.#replyMode = mode;
      return mode === "ON";
    }
    if (before === "SKIP") this.#replyMode = "ON";
    return before === "ON";
  }

  #readReply(value: Value, offset: number): void {
    const { type, items = [] } = value;
    const [oldest] = this.#pending;
    // Drivers probe for the features of newer servers, and expect this refusal.
    const isProbe = oldest?.statement.isRoutine === true && String(value.text).startsWith("ERR unknown");
    const result: Result = {
      isError: (type === "-" || type === "!") && !isProbe,
      show: (clues) => showLine(showValue(value), clues, RESULT_LENGTH),
    };
    const mayBePushed = type === ">" || this.#isSubscribed || SUBSCRIPTION.test(oldest?.name ?? "");
    const kind = mayBePushed ? nameOf(items) : "";
    if (SUBSCRIPTION.test(kind)) {
      this.#isSubscribed = type !== ">" && String(items[2]?.text) !== "0";
      if (kind !== oldest?.name || --oldest.repliesLeft > 0) return;
    } else if (type === ">" || MESSAGE.test(kind) || oldest === undefined) return this.#listener.pushed(result, offset);
    this.#listener.answered(this.#pending.shift()!.statement, result, offset);
  }
}

function nameOf(items: readonly Value[]): string {
  return showWord(items[0]?.text ?? Buffer.alloc(0))
    .toUpperCase()
    .slice(0, SCRIPT_LENGTH);
}

/** A script or its digest is cut short, so that its keys and arguments fit into the line. */
function showWords(name: string, items: readonly Value[]): string[] {
  const words = items.map(({ text }) => showWord(text ?? Buffer.alloc(0)));
  const length = name.startsWith("EVALSHA") ? SHA_LENGTH : SCRIPT_LENGTH;
  if (name.startsWith("EVAL") && (words[0]?.length ?? 0) > length) words[0] = `${words[0]!.slice(0, length)}…`;
  return words;
}

function showWord(bytes: Buffer): string {
  const text = readableText(bytes) ?? bytes.toString("latin1");
  return /^[^\s\p{C}]+$/u.test(text) ? text : JSON.stringify(text);
}

function showValue({ type, text, items }: Value): string {
  if (items !== undefined) return `[${items.map(showValue).join(", ")}]`;
  if (text === null) return "nil";
  if (type === "-" || type === "!") return `error ${text.toString()}`;
  return type === "$" || type === "=" ? JSON.stringify(readableText(text) ?? text.toString("latin1")) : text.toString();
}
