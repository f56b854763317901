import type { Sender } from "@quorate/paxos";
import type { PeerMessage, Transport } from "../transport/transport.ts";
import { type CheckReporter, type SuiteCheck, suiteCheck } from "./check.ts";

/**
 * The transports to check: one each for nodes 1, 2 and 3, on one network. The network may lose
 * frames, but not all copies of a frame that is sent again and again.
 */
export interface TransportSubject {
  transport(node: number): Transport;
  /** Calls `run` in a later turn, after frames have had time to arrive. */
  runLater(run: () => void): void;
}

interface Received {
  readonly from: Sender;
  readonly group: number;
  readonly message: PeerMessage;
}

/**
 * Number of times that a message is sent again before the check fails. It is high because links
 * need time to open.
 */
const ATTEMPTS_MAX = 1_000;

function createSender(node: number): Sender {
  return { node, incarnation: 2 ** 47 + node, life: 2 ** 40 + node, unit: 7, unitAtStart: 3 };
}

function createDigestReport(slot: number): PeerMessage {
  return { kind: "digest", slot, digest: 5, revision: slot };
}

function open(
  subject: TransportSubject,
  node: number,
  receive: Parameters<Transport["open"]>[0] = () => undefined,
  refused: (node: number) => void = () => undefined,
): Transport {
  const transport = subject.transport(node);
  transport.open(receive, refused);
  return transport;
}

/** Sends one message from node 1, and ends its turn. */
function sendReport(one: Transport, to: readonly number[] = [2]): void {
  one.send(1, createSender(1), to, createDigestReport(1));
  one.endTurn();
}

/**
 * Calls `act` until `isDone` returns true, at most `ATTEMPTS_MAX` times. Then calls `then` with the
 * last result of `isDone`.
 */
function retryUntil(
  subject: TransportSubject,
  act: () => void,
  isDone: () => boolean,
  then: (arrived: boolean) => void,
): void {
  const attempt = (attemptsLeft: number): void => {
    if (isDone() || attemptsLeft === 0) return then(isDone());
    act();
    subject.runLater(() => {
      attempt(attemptsLeft - 1);
    });
  };
  attempt(ATTEMPTS_MAX);
}

/** Creates a check in which a step that throws in a later turn fails the check, and not the process. */
function transportCheck(
  name: string,
  body: (subject: TransportSubject, reporter: CheckReporter) => void,
): SuiteCheck<TransportSubject> {
  return suiteCheck(name, (subject, reporter) => {
    const runLater = (run: () => void): void => {
      const step = reporter.ok<void>(run);
      subject.runLater(() => step(null));
    };
    body({ transport: (node) => subject.transport(node), runLater }, reporter);
  });
}

/**
 * The acceptance suite that every transport must pass. Each check needs a new subject.
 *
 * A transport is allowed to lose, repeat and reorder frames. So no check fails because of that.
 */
export const TRANSPORT_CHECKS: readonly SuiteCheck<TransportSubject>[] = [
  transportCheck("a message arrives unchanged, with its group and its sender", (subject, { must, pass }) => {
    const received: Received[] = [];
    const one = open(subject, 1);
    const two = open(subject, 2, (from, group, message) => received.push({ from, group, message }));
    const send = (): void => {
      one.send(42, createSender(1), [2], createDigestReport(9));
      one.endTurn();
    };
    retryUntil(
      subject,
      send,
      () => received.length > 0,
      (arrived) => {
        one.close();
        two.close();
        must(arrived, "nothing arrived");
        const { from, group, message } = received[0]!;
        must(group === 42, `group ${group}`);
        must(
          from.node === 1 &&
            from.incarnation === 2 ** 47 + 1 &&
            from.life === 2 ** 40 + 1 &&
            from.unit === 7 &&
            from.unitAtStart === 3,
          JSON.stringify(from),
        );
        must(message.kind === "digest" && message.slot === 9 && message.digest === 5, JSON.stringify(message));
        pass();
      },
    );
  }),
  transportCheck("messages are sent when the turn ends, and arrive in a later turn", (subject, { must, pass }) => {
    let received = 0;
    const one = open(subject, 1);
    const two = open(subject, 2, () => (received += 1));
    const send = (): void => {
      const receivedBefore = received;
      sendReport(one);
      must(received === receivedBefore, "a message arrived in the turn that sent it");
    };
    retryUntil(
      subject,
      send,
      () => received > 0,
      (arrived) => {
        must(arrived, "nothing arrived");
        subject.runLater(() => {
          const receivedBefore = received;
          one.send(1, createSender(1), [2], createDigestReport(2));
          subject.runLater(() => {
            const early = received > receivedBefore;
            one.close();
            two.close();
            must(!early, "a message left before the turn ended");
            pass();
          });
        });
      },
    );
  }),
  transportCheck("a message to several nodes reaches each of them", (subject, { must, pass }) => {
    const reachedNodes = new Set<number>();
    const transports = [1, 2, 3].map((node) => open(subject, node, () => reachedNodes.add(node)));
    const send = (): void => sendReport(transports[0]!, [2, 3]);
    retryUntil(
      subject,
      send,
      () => reachedNodes.size === 2,
      (arrived) => {
        for (const transport of transports) transport.close();
        must(arrived, `reached: ${[...reachedNodes].join()}`);
        pass();
      },
    );
  }),
  transportCheck(
    "a closed transport neither sends nor receives, and can be closed again",
    (subject, { must, pass }) => {
      let received = 0;
      let receivedByOne = 0;
      const one = open(subject, 1, () => (receivedByOne += 1));
      const two = open(subject, 2, () => (received += 1));
      const send = (): void => sendReport(one);
      retryUntil(
        subject,
        send,
        () => received > 0,
        (arrived) => {
          must(arrived, "nothing arrived");
          subject.runLater(() => {
            one.close();
            one.close();
            const receivedBefore = received;
            send();
            two.send(1, createSender(2), [1], createDigestReport(2));
            two.endTurn();
            subject.runLater(() => {
              two.close();
              must(received === receivedBefore, "a closed transport sent");
              must(receivedByOne === 0, "a closed transport received");
              pass();
            });
          });
        },
      );
    },
  ),
  transportCheck(
    "a node without a running process is reported as refused, and messages to it are dropped",
    (subject, { must, pass }) => {
      const refused: number[] = [];
      let received = 0;
      const one = open(subject, 1, undefined, (node) => refused.push(node));
      const two = open(subject, 2, () => (received += 1));
      const send = (): void => sendReport(one);
      retryUntil(
        subject,
        send,
        () => received > 0,
        (arrived) => {
          must(arrived, "nothing arrived");
          two.close();
          retryUntil(
            subject,
            send,
            () => refused.length > 0,
            (wasRefused) => {
              one.close();
              must(wasRefused, "no refusal was reported");
              must(refused[0] === 2, `refused: ${refused.join()}`);
              pass();
            },
          );
        },
      );
    },
  ),
  transportCheck("the queue is empty after its messages were sent", (subject, { must, pass }) => {
    let received = 0;
    const one = open(subject, 1);
    const two = open(subject, 2, () => (received += 1));
    const send = (): void => sendReport(one);
    retryUntil(
      subject,
      send,
      () => received > 0,
      (arrived) => {
        must(arrived, "nothing arrived");
        retryUntil(
          subject,
          () => undefined,
          () => one.queuedBytes(2) === 0,
          (empty) => {
            one.close();
            two.close();
            must(empty, `${one.queuedBytes(2)} bytes are still queued`);
            pass();
          },
        );
      },
    );
  }),
];
