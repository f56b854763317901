/**
 * Keeps a panel in step with the state of the main group.
 *
 * The nodes report anyway how much of the log they have applied. A panel reads again when that number has changed, but
 * at most once in `PAUSE_MS`. So an idle cluster gets no reads, and a busy one gets few. A watch would instead make a
 * node send every change, with its whole value.
 */
import { hasCode } from "@quorate/base";
import type { ReadOptions } from "@quorate/machine";
import { explain, say } from "./control.ts";
import { byId } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";

const PAUSE_MS = 1_000;
export const READ_TIMEOUT_MS = 3_000;

/** `partial`: the panel has put off a costly read, so it must read again even if nothing changes. */
export type Extent = "whole" | "partial";

/**
 * Reads and shows the answer to a question, such as the prefix of a filter.
 *
 * @param options - ask the node with the newest state. They need no leader.
 */
type Read = (question: string, options: ReadOptions) => Promise<Extent>;

export class Reading {
  readonly #subject: string;
  readonly #note: HTMLElement;
  readonly #read: Read;
  #question = "";
  /** The node and the slot of the last reading; empty unless the panel shows all of that state. */
  #position = "";
  #dueMs = 0;
  #isUnderWay = false;

  /** @param subject - what the panel lists. The element `SUBJECT-note` says why the list may be out of date. */
  constructor(subject: string, read: Read) {
    this.#subject = subject;
    this.#note = byId(`${subject}-note`);
    this.#read = read;
  }

  /** Begins a reading if one is due. A new question is due at once. */
  refresh({ source, leader, refusesToken }: ObservedCluster, question: string): void {
    if (this.#isUnderWay) return;
    if (source === null) return this.#fail(refusesToken ? this.#denial : "Out of date: no node answers.");
    const caveat = source === leader ? "" : `No node leads. This is what node ${source.id} has.`;
    const position = `${source.id} ${source.report!.applied} ${caveat}`;
    if (question === this.#question && (position === this.#position || performance.now() < this.#dueMs)) return;
    this.#question = question;
    this.#isUnderWay = true;
    this.#read(question, { level: "stale", at: source.id, timeoutMs: READ_TIMEOUT_MS })
      .then((extent) => {
        this.#position = extent === "whole" ? position : "";
        say(this.#note, caveat);
      })
      .catch((error: unknown) => this.#fail(hasCode(error, "DENIED") ? this.#denial : `Out of date. ${explain(error)}`))
      .finally(() => {
        this.#isUnderWay = false;
        this.#dueMs = performance.now() + PAUSE_MS;
      });
  }

  get #denial(): string {
    return `This token may not read the ${this.#subject}.`;
  }

  #fail(words: string): void {
    this.#position = "";
    say(this.#note, words, "bad");
  }
}
