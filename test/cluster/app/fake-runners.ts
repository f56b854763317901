import { runTasks } from "@quorate/app";

/** Runners in this process, with the faults of real ones. */
export class FakeRunners {
  #load;
  #hangs = false;
  #held = null;
  #brokenNode = 0;
  #running = new Map();

  constructor(load) {
    this.#load = load;
  }

  /** A method calls this in place of an endless loop, which nothing could stop here. */
  hang() {
    this.#hangs = true;
  }

  /** No runner works until the returned function is called. */
  pause() {
    const held = (this.#held = []);
    return () => {
      this.#held = null;
      for (const send of held) send();
    };
  }

  countOf(node) {
    return [...this.#running.values()].filter((id) => id === node).length;
  }

  /** Ends the runners of a node. Its later ones load no bundle. */
  breakNode(node) {
    this.#brokenNode = node;
    for (const [end, id] of this.#running)
      if (id === node) end({ why: "it was killed", place: null, isCertain: false });
  }

  /** Returns the `StartRunner` of a node. */
  of(id) {
    return (_limits, listener, clock) => {
      let receive = runTasks({
        load: (code) => {
          if (id === this.#brokenNode) throw new Error("no such function here");
          return this.#load(code);
        },
        write: (frame) => receive && listener.received(frame),
        nowMs: () => clock.nowMs(),
        enter: (place, _key, _dateMs, work) => {
          const result = work();
          if (this.#hangs) end({ why: "it ran for too long", place, isCertain: true });
          this.#hangs = false;
          return result;
        },
      });
      const close = () => {
        receive = null;
        this.#running.delete(end);
      };
      const end = (verdict) => {
        if (receive !== null) clock.endOfTurn(() => listener.ended(verdict));
        close();
      };
      const send = (frame) => this.#held?.push(() => send(frame)) ?? clock.endOfTurn(() => receive?.(frame));
      this.#running.set(end, id);
      return { send, close };
    };
  }
}
