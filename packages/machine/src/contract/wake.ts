/** What the host passes to `watch`. Machines of users need only the function. */
export interface Wake {
  (): void;
  /** For an event that only reports progress. While many watches have one, it may wait for seconds. */
  later?: () => void;
}
