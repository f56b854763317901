import type { ClientFrame, Dial } from "@quorate/client";
import type { Observer } from "../facts/observer.ts";

/**
 * Wraps a dialler so that observers see each request of a client before it is sent.
 *
 * @param client - the id of the client, or of the node that runs it.
 */
export function observedDial(dial: Dial, observer: Pick<Observer, "requestSent">, client: number): Dial {
  return withFrameObserver(dial, (frame) => {
    if (frame.kind !== "call") return;
    const { session, number, machine, command, group } = frame;
    observer.requestSent(client, session, number, machine, command, group);
  });
}

/** Wraps a dialler so that `observe` is called with each frame before it is sent. */
export function withFrameObserver(dial: Dial, observe: (frame: ClientFrame) => void): Dial {
  return (endpoint, events) => {
    const connection = dial(endpoint, events);
    return {
      send: (frame) => {
        observe(frame);
        connection.send(frame);
      },
      get queuedBytes() {
        return connection.queuedBytes;
      },
      close: () => connection.close(),
    };
  };
}
