import { ILLEGAL, type Model } from "@quorate/check";

/** Whether `add-to-even` changes the state depends on when it runs. */
export type CounterMessage = "read" | "add" | "add-to-even";

export function nextCount(count: number, message: string): number {
  return message === "add" || (message === "add-to-even" && count % 2 === 0) ? count + 1 : count;
}

/** Each call returns the count before it. */
export const counterModel: Model = {
  name: "counter",
  initial: 0,
  processMatters: false,
  unsupportedReason: () => null,
  step: (count, { f, result }) => (result === count ? nextCount(count as number, f) : ILLEGAL),
  stepPending: (count, { f }) => nextCount(count as number, f),
  readsOnly: ({ f }) => f === "read",
};
