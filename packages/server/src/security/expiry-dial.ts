/**
 * Tells a client that its certificate expires. A node checks it only when a connection opens, and takes an expired one
 * for none. So a client would work until the next restart of a node, and then be refused without a hint.
 */
import { join } from "node:path";

import { type Clock, reasonOf } from "@quorate/base";
import type { Dial } from "@quorate/client";
import { certificatesIn, chainEndsMs, readClientTls, TLS_FILES } from "./tls-folder.ts";

const DAY_MS = 86_400_000;
const WARNING_MS = 14 * DAY_MS;
const CHECK_MS = 3_600_000;

/** Warns daily while a connection is open, and adds the expiry to the reason of a refusal. */
export function createExpiryDial(
  dial: Dial,
  folder: string,
  clock: Clock,
  onWarning?: (message: string) => void,
): Dial {
  let nextWarningMs = -Infinity;
  const warnIfDue = (): void => {
    if (clock.nowMs() < nextWarningMs) return;
    const expiry = describeExpiry(folder, clock.wallMs(), WARNING_MS);
    if (expiry === "") return;
    nextWarningMs = clock.nowMs() + DAY_MS;
    // The user's function runs later, so that an exception cannot interrupt the client.
    clock.endOfTurn(() => onWarning?.(expiry));
  };
  return (endpoint, events) => {
    let cancelCheck = (): void => undefined;
    const check = (): void => {
      warnIfDue();
      cancelCheck = clock.after(CHECK_MS, check, true);
    };
    const connection = dial(endpoint, {
      ...events,
      opened(hello) {
        check();
        events.opened(hello);
      },
      closed(end) {
        cancelCheck();
        const expiry = end.code === "DENIED" ? describeExpiry(folder, clock.wallMs(), 0) : "";
        events.closed(expiry === "" ? end : { ...end, why: `${end.why}, and ${expiry}` });
      },
    });
    return {
      send: (frame) => connection.send(frame),
      get queuedBytes() {
        return connection.queuedBytes;
      },
      close() {
        cancelCheck();
        connection.close();
      },
    };
  };
}

/** Returns an empty string if the folder has no certificate, or one that is valid for more than `withinMs`. */
function describeExpiry(folder: string, dateMs: number, withinMs: number): string {
  const path = join(folder, TLS_FILES.cert);
  try {
    const { ca, cert } = readClientTls(folder);
    if (cert === undefined) return "";
    const [own, ...intermediates] = certificatesIn(path, Buffer.from(cert));
    const ownEndsMs = Date.parse(own.validTo);
    const chainMs = chainEndsMs(own, intermediates, certificatesIn(join(folder, TLS_FILES.ca), Buffer.from(ca!)));
    // The nodes may trust an authority that this client does not have.
    const endsMs = chainMs === -Infinity ? ownEndsMs : chainMs;
    if (endsMs > dateMs + withinMs) return "";
    const expiry = `${endsMs > dateMs ? "expires" : "expired"} at ${new Date(endsMs).toISOString()}`;
    return endsMs < ownEndsMs
      ? `the authority that signed ${path} ${expiry}. Make a new one: quorate certs with another --folder`
      : `the certificate ${path} ${expiry}. Replace its files (quorate certs --renew); the client needs no restart`;
  } catch (error) {
    return `the certificate ${path} cannot be checked: ${reasonOf(error)}`;
  }
}
