import type { Quorate } from "@quorate/sdk/browser";
import { explain, say } from "./control.ts";
import { byId } from "./dom.ts";

/** Milliseconds between two writes. */
const PAUSE_MS = 40;
const TIMEOUT_MS = 2_000;
const KEYS = 5;

/** Enables the button "Write all the time". Each press starts a writer, or stops the one that runs. */
export function enableTraffic({ kv }: Quorate): void {
  const button = byId("traffic");
  const message = byId("traffic-message");
  let writer: AbortController | null = null;
  let count = 0;

  const write = async (signal: AbortSignal): Promise<void> => {
    while (!signal.aborted) {
      try {
        await kv.put(`demo/${count % KEYS}`, `${count + 1} writes so far`, { signal, timeoutMs: TIMEOUT_MS });
        count += 1;
        if (!signal.aborted) say(message, "Writing …");
      } catch (error) {
        if (!signal.aborted) say(message, `${explain(error)} Trying again …`, "bad");
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  };

  button.addEventListener("click", () => {
    writer?.abort();
    writer = writer === null ? new AbortController() : null;
    button.ariaPressed = String(writer !== null);
    say(message, writer === null ? "" : "Writing …");
    if (writer !== null) void write(writer.signal);
  });
}
