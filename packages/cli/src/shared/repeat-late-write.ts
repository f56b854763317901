import { QuorateError } from "@quorate/base";
import type { Quorate } from "@quorate/sdk";

const TRIES_MAX = 6;

/**
 * Repeats an idempotent write that has run out of time in a cluster that answers. A batch with keys all over a
 * range waits for every slice of the split that the import itself causes.
 */
export async function repeatLateWrite(
  { client }: Pick<Quorate, "client">,
  timeoutMs: number,
  write: () => Promise<unknown>,
): Promise<void> {
  let doubtful: QuorateError | null = null;
  const mayRepeat = async ({ code, outcome, request, detail }: QuorateError): Promise<boolean> => {
    if (outcome === "not-applied") return code === "OVERLOADED" || (code === "DEADLINE" && "conflicts" in detail);
    if (code !== "DEADLINE" || request === null) return false;
    // Once it is settled, the request cannot overwrite a later line of the same key. A stored refusal has a revision.
    return client.settle(request, { timeoutMs }).then(
      (settled) => settled.outcome !== "forgotten",
      (error: unknown) => error instanceof QuorateError && "revision" in error.detail,
    );
  };
  for (let tries = 1; ; tries++) {
    try {
      await write();
      return;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.outcome !== "not-applied") doubtful = error;
      if (tries === TRIES_MAX || !(await mayRepeat(error))) throw doubtful ?? error;
    }
  }
}
