import type { StepId } from "./client-step.ts";

export interface HostStep extends StepId {
  /** `send` and `write` precede the message or write that a fault may hit. `sent` follows a send. */
  readonly moment: "send" | "sent" | "write" | "other";
  /** The site without the peer. */
  readonly topic: string;
  readonly name: string;
  /** The other end of a message; empty for other steps. */
  readonly peer: string;
  readonly hasUnsyncedWrites: boolean;
  /** What it does with a TCP connection, if it uses one. */
  readonly operation?: "connect" | "write" | "wrote" | "read";
  readonly isAtFile?: boolean;
  /** At such a step, only the connection can be hit. `Aim` draws the faults of clients themselves. */
  readonly isOfClient?: boolean;
}
