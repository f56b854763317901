/** Puts the messages and disk operations of processes into the trace and the story. */
import { readableText } from "@quorate/base";
import type { TraceEvent, TraceKind } from "../../search/trace/trace.ts";
import { showWhole } from "../story/show-value.ts";
import type { Story } from "../story/story.ts";
import type { Message, TrafficObserver } from "../story/traffic.ts";

/** Calls, and the frames between nodes, have lower ids. */
const FIRST_ID = 2 ** 30;

type AddToTrace = (kind: TraceKind, lane: number, fields: Partial<TraceEvent>) => void;

export class TrafficRecorder implements TrafficObserver {
  readonly #story: Story;
  readonly #laneOf: (name: string) => number;
  readonly #add: AddToTrace;
  readonly #ids = new Map<Message, number>();
  /** By link and topic. */
  readonly #lastReceived = new Map<string, Message>();
  readonly #sentAtMs = new Map<Message, number>();
  /** By link: the highest id that has arrived. */
  readonly #newestIds = new Map<string, number>();
  #writes = 0;

  constructor(story: Story, laneOf: (name: string) => number, add: AddToTrace) {
    this.#story = story;
    this.#laneOf = laneOf;
    this.#add = add;
  }

  sent(message: Message): void {
    this.#ids.set(message, FIRST_ID + this.#ids.size);
    this.#sentAtMs.set(message, this.#story.nowMs);
    this.#addMessage("send", message, message.from, message.to, "to");
  }

  received(message: Message): void {
    const { from, to, topic, value } = message;
    const key = JSON.stringify([from, to, topic]);
    const last = this.#lastReceived.get(key);
    const text = this.#story.show(value);
    this.#lastReceived.set(key, message);
    this.#addMessage("arrive", message, to, from, "from");
    const remark = last === message ? " again" : this.#noteOrder(message);
    const event = this.#story.add("traffic", to, `gets ${text} from ${from}${remark}`);
    // Heartbeats would crowd out everything else.
    event.isRoutine = last !== undefined && remark === "" && showWhole(last.value) === showWhole(value);
  }

  /** Ordinary latency reorders messages too, and no fault tells of that. Returns the remark for an overtaken message. */
  #noteOrder(message: Message): string {
    const link = JSON.stringify([message.from, message.to]);
    const id = this.#ids.get(message)!;
    if (id < (this.#newestIds.get(link) ?? 0))
      return `, sent at ${(this.#sentAtMs.get(message)! / 1000).toFixed(3)} s and overtaken`;
    this.#newestIds.set(link, id);
    return "";
  }

  lost(message: Message): void {
    this.#addMessage("lost", message, message.from, message.to, "lost on the way to");
  }

  read(name: string, records: readonly unknown[]): void {
    if (records.length === 0) return;
    const count = records.length === 1 ? "its only record," : `${records.length} records, the last of which is`;
    this.#add("role", this.#laneOf(name), { text: "reads its disk" });
    this.#story.add("traffic", name, `reads ${count} ${this.#story.show(records.at(-1))}`);
  }

  usedFile(name: string, what: string, line: string, bytes: Uint8Array | undefined, isOvertaken: boolean): void {
    const content = bytes && (readableText(bytes) ?? bytes);
    this.#add("role", this.#laneOf(name), { text: what });
    const text = content === undefined ? what : `${what}: ${this.#story.show(content)}`;
    this.#story.add("traffic", name, isOvertaken ? `${text}, overtaken by a later call` : text, line);
  }

  /** The picture shows a write as a box, as it does a call. */
  appended(name: string, record: unknown): () => void {
    const text = this.#story.show(record);
    const write = { id: FIRST_ID + this.#writes++, what: "write" };
    this.#add("call", this.#laneOf(name), { ...write, text: `writes ${text}` });
    const start = this.#story.add("traffic", name, `starts to write ${text}`);
    return () => {
      start.isRoutine = true;
      this.#add("answer", this.#laneOf(name), { ...write, text: "synced" });
      this.#story.add("traffic", name, `has synced ${text}`);
    };
  }

  #addMessage(kind: TraceKind, message: Message, name: string, peer: string, direction: string): void {
    const text = `${direction} ${peer}: ${this.#story.show(message.value)}`;
    this.#add(kind, this.#laneOf(name), {
      id: this.#ids.get(message)!,
      peer: this.#laneOf(peer),
      what: message.topic,
      text,
    });
  }
}
