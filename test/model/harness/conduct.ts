/** What a user's function does when its signal aborts: it obeys by returning, obeys by throwing, or works on. */
export const CONDUCTS = ["returns", "throws", "ignores"] as const;
export type Conduct = (typeof CONDUCTS)[number];

/** Resolves when a function of this conduct stops working. */
export function workUntil(finished: Promise<void>, signal: AbortSignal, conduct: Conduct): Promise<void> {
  if (conduct === "ignores") return finished;
  if (signal.aborted) return Promise.resolve();
  return Promise.race([finished, new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()))]);
}
