/**
 * Opens connections with the token that a user's function returns for each of them.
 *
 * A failure of the function counts as a failure to connect, not as a refusal: a secret store may be briefly down, and
 * calls and watches must outlast that. The client's backoff limits how often the function runs.
 */
import { type Clock, reasonOf } from "@quorate/base";
import type { ClientFrame, Connection, ConnectionEvents, Dial } from "@quorate/client";

/** Without a limit, a promise that never settles would block its endpoint for good. */
const TOKEN_TIMEOUT_MS = 10_000;

interface TokenDialOptions {
  readonly clock: Clock;
  readonly getToken: () => unknown;
  readonly dialWith: (token: string) => Dial;
  readonly onAccepted: ((token: string) => void) | undefined;
  readonly onWarning: ((message: string) => void) | undefined;
}

export function createTokenDial({ clock, getToken, dialWith, onAccepted, onWarning }: TokenDialOptions): Dial {
  /** Only the first of consecutive failures gets a warning. The errors of calls have the latest one. */
  let isFailing = false;
  return (endpoint, events) => {
    let connection: Connection | null = null;
    /** Frames that wait for the token; null once the wait is over. */
    let waiting: ClientFrame[] | null = [];
    const stopWaiting = (): void => {
      waiting = null;
      cancelTimeout();
    };
    const fail = (why: string): void => {
      if (waiting === null) return;
      stopWaiting();
      // The user's function runs later, so that an exception cannot interrupt the client.
      if (!isFailing) clock.endOfTurn(() => onWarning?.(`cannot connect, and will retry: ${why}`));
      isFailing = true;
      events.closed({ code: "", why, hasWarned: true });
    };
    const open = (token: string): void => {
      if (waiting === null) return;
      connection = dialWith(token)(
        endpoint,
        beforeOpened(events, () => onAccepted?.(token)),
      );
      for (const frame of waiting) connection.send(frame);
      stopWaiting();
      isFailing = false;
    };
    const cancelTimeout = clock.after(TOKEN_TIMEOUT_MS, () =>
      fail(`the token function did not return within ${TOKEN_TIMEOUT_MS} ms`),
    );
    readToken(getToken)
      .then(open)
      .catch((error: unknown) => fail(reasonOf(error)));
    return {
      send: (frame) => (connection === null ? void waiting?.push(frame) : connection.send(frame)),
      get queuedBytes() {
        return connection?.queuedBytes ?? 0;
      },
      close() {
        stopWaiting();
        connection?.close();
      },
    };
  };
}

/** Its errors never show the returned value, which may contain the secret. */
async function readToken(getToken: () => unknown): Promise<string> {
  let token: unknown;
  try {
    // The function may use or close the client, so it must not run inside the client's `dial`.
    token = await Promise.resolve().then(() => getToken());
  } catch (cause) {
    throw new Error(`the token function threw: ${reasonOf(cause)}`, { cause });
  }
  if (typeof token !== "string") {
    const given = token === undefined || token === null ? token : `a value of type ${typeof token}`;
    throw new Error(`the token function must return a string, but returned ${given}`);
  }
  // An empty token would give the client all rights of its certificate.
  if (token.trim() === "") throw new Error("the token function returned an empty string");
  return token.trim();
}

function beforeOpened(events: ConnectionEvents, run: () => void): ConnectionEvents {
  return {
    ...events,
    opened(hello) {
      run();
      events.opened(hello);
    },
  };
}
