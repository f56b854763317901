import { hasClass, hasCode, QuorateError, reasonOf } from "@quorate/base";
import { element, setText } from "./dom.ts";

/** Says in plain words why a request has failed. */
export function explain(error: unknown): string {
  if (hasCode(error, "DENIED")) return "This token may not do that.";
  if (!hasClass(error, "unavailable")) return reasonOf(error).trim();
  return hasCode(error, "OVERLOADED") ? "The cluster is overloaded." : "The cluster did not answer in time.";
}

/** Like `explain`, and says whether a change that got no answer may have happened. */
function explainChange(error: unknown): string {
  if (!(error instanceof QuorateError) || !hasClass(error, "unavailable")) return explain(error);
  return `${explain(error)} ${error.outcome === "not-applied" ? "Nothing has changed." : "It may still take effect."}`;
}

/** Creates the line that shows the progress and the errors of the buttons beside it. */
export function createMessage(): HTMLElement {
  return element("p", { class: "message", role: "status" });
}

export function say(message: HTMLElement, words: string, mood: "" | "bad" = ""): void {
  message.dataset["mood"] = mood;
  setText(message, words);
}

interface ControlOptions {
  readonly button: HTMLButtonElement;
  readonly message: HTMLElement;
  /** What the message says while `work` runs. */
  readonly progress: string;
  /** May resolve to the words that report its success. */
  readonly work: () => Promise<string | void>;
}

/**
 * A button that does one thing, and reports on it beside itself until the next attempt.
 *
 * It never changes its label or its place, so the second click of a double click cannot do anything else. While it
 * cannot be used, it has `aria-disabled`: `disabled` would take away the keyboard focus.
 */
export class Control {
  readonly #options: ControlOptions;
  #isPossible = true;
  #isPending = false;

  constructor(options: ControlOptions) {
    this.#options = options;
    const { button } = options;
    // Enter in a form clicks its first button, too.
    button.addEventListener("click", (event) => {
      event.preventDefault();
      if (this.#isPossible && !this.#isPending) void this.#run();
    });
  }

  offer(isPossible: boolean): void {
    this.#isPossible = isPossible;
    this.#showButton();
  }

  async #run(): Promise<void> {
    const { message, progress, work } = this.#options;
    this.#isPending = true;
    this.#showButton();
    say(message, progress);
    try {
      say(message, (await work()) ?? "");
    } catch (error) {
      say(message, explainChange(error), "bad");
    }
    this.#isPending = false;
    this.#showButton();
  }

  #showButton(): void {
    this.#options.button.ariaDisabled = String(!this.#isPossible || this.#isPending);
  }
}
