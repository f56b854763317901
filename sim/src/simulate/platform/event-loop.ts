/** Counts what keeps a simulated process alive, as libuv does: its active handles that have not been unreferenced. */
import type { Clock } from "@quorate/base";

export class EventLoop {
  /** Called when the last reference ends. The same step may still add another. */
  onIdle: (() => void) | null = null;
  readonly #references = new Set<Reference>();
  readonly #after: Clock["after"];

  constructor(after: Clock["after"]) {
    this.#after = after;
  }

  get isIdle(): boolean {
    return this.#references.size === 0;
  }

  /** Starts a timer. `reference` is active until it fires or is cancelled. */
  after(ms: number, run: () => void, reference: Reference = new Reference(this)): () => void {
    reference.setActive(true);
    const cancel = this.#after(ms, () => {
      reference.setActive(false);
      run();
    });
    return () => {
      cancel();
      reference.setActive(false);
    };
  }

  count(reference: Reference, isCounted: boolean): void {
    if (isCounted) this.#references.add(reference);
    else if (this.#references.delete(reference) && this.isIdle) this.onIdle?.();
  }
}

/** A timer, a socket or a connection. It begins inactive. */
export class Reference {
  readonly #loop: EventLoop;
  #isActive = false;
  #hasRef = true;

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  setActive(isActive: boolean): this {
    this.#isActive = isActive;
    return this.#update();
  }

  ref(): this {
    this.#hasRef = true;
    return this.#update();
  }

  unref(): this {
    this.#hasRef = false;
    return this.#update();
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  #update(): this {
    this.#loop.count(this, this.#isActive && this.#hasRef);
    return this;
  }
}
