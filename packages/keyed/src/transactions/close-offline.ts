import { QuorateError, type RequestId } from "@quorate/base";
import { type Composite, encodeBatch, SESSION_MACHINE, sessionCommands, type Settlement } from "@quorate/machine";
import { RANGES_ADDRESS, type RangesCommand, rangesCommands } from "./commands.ts";

/** The request that opens the session. Clients draw lower numbers. */
const NONCE = Number.MAX_SAFE_INTEGER;

/** Closes the state of a stopped group until a repair (rule 44). Its revision and digest change. */
export function closeOffline(
  composite: Composite,
  loss: Omit<Extract<RangesCommand, { kind: "close" }>, "kind">,
): void {
  const apply = (request: RequestId, machine: string, command: Uint8Array): number => {
    const settlements: Settlement[] = [];
    const batch = encodeBatch(composite.logTimeMs, [{ request, releasedTo: 0, machine, command }], []);
    composite.step(batch, (_request, settlement) => settlements.push(settlement));
    const { error, revision } = settlements[0]!;
    if (error !== "")
      throw new QuorateError(error, "a group could not be closed for its repair", { outcome: "not-applied" });
    return revision;
  };
  const open = sessionCommands.encodeOpen({ ttlMs: 1 });
  const session = apply({ session: 0, number: NONCE - composite.revision }, SESSION_MACHINE, open);
  apply({ session, number: 1 }, RANGES_ADDRESS, rangesCommands.encode({ kind: "close", ...loss }));
}
