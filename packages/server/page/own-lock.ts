import { QuorateError } from "@quorate/base";
import { LOSS_WORDS } from "@quorate/lock";
import type { HeldLock, Quorate } from "@quorate/sdk/browser";
import { Control, explain, say } from "./control.ts";
import { byId } from "./dom.ts";

const GAVE_UP = "This tab has given up waiting.";
const FORCED = "somebody released it by force";

type State =
  | { readonly kind: "none" }
  | { readonly kind: "waits"; readonly name: string; readonly wait: AbortController }
  | { readonly kind: "holds"; readonly name: string; readonly held: HeldLock };

/** The one lock that this tab may wait for or hold, with its buttons. */
export class OwnLock {
  readonly #lock: Quorate["lock"];
  readonly #message = byId("take-message");
  /** The button that can be used in each state. */
  readonly #controls: Readonly<Record<State["kind"], Control>>;
  #state: State = { kind: "none" };

  constructor({ lock }: Quorate) {
    this.#lock = lock;
    const control = (id: string, progress: string, work: () => Promise<string>): Control =>
      new Control({ button: byId(id), message: this.#message, progress, work });
    this.#controls = {
      none: control("take", "This tab waits for the lock …", () => this.#take()),
      waits: control("give-up", GAVE_UP, () => this.#giveUp()),
      holds: control("release", "Releasing …", () => this.#release()),
    };
    this.#enter(this.#state);
  }

  /** Empty if this tab neither holds a lock nor waits for one. */
  get name(): string {
    return this.#state.kind === "none" ? "" : this.#state.name;
  }

  #enter(state: State): void {
    this.#state = state;
    for (const [kind, control] of Object.entries(this.#controls)) control.offer(kind === state.kind);
  }

  async #take(): Promise<string> {
    const name = byId<HTMLInputElement>("lock-name").value;
    const wait = new AbortController();
    this.#enter({ kind: "waits", name, wait });
    try {
      const held = await this.#lock.acquire(name, { timeoutMs: 0, signal: wait.signal });
      this.#enter({ kind: "holds", name, held });
      held.onState(() => this.#follow(name, held));
      return describeHold(name, held);
    } catch (error) {
      this.#enter({ kind: "none" });
      if (wait.signal.aborted) return GAVE_UP;
      throw error;
    }
  }

  async #giveUp(): Promise<string> {
    if (this.#state.kind === "waits") this.#state.wait.abort();
    return GAVE_UP;
  }

  async #release(): Promise<string> {
    const state = this.#state;
    this.#enter({ kind: "none" });
    if (state.kind === "holds") await state.held.release();
    return "Released.";
  }

  #follow(name: string, held: HeldLock): void {
    if (held.state === "released") return;
    if (held.state !== "lost" && !held.revoked) return say(this.#message, describeHold(name, held));
    this.#enter({ kind: "none" });
    say(this.#message, `This tab has lost the lock ${name}: ${explainLoss(held)}.`, "bad");
    // The next client gets a revoked lock once its holder lets go. If this request fails, the client retries it.
    held.release().catch(() => undefined);
  }
}

function describeHold(name: string, { state, token }: HeldLock): string {
  if (state === "held") return `This tab holds the lock ${name}, with token ${token}.`;
  return `This tab may lose the lock ${name}, because the cluster does not confirm it.`;
}

function explainLoss({ revoked, signal }: HeldLock): string {
  const reason = signal.reason instanceof QuorateError ? signal.reason.reason : null;
  if (revoked || reason === "lock-revoked") return FORCED;
  return (reason === null ? undefined : LOSS_WORDS[reason]) ?? explain(signal.reason);
}
