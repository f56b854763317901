/** How a transaction that has had a conflict asks for its turn (rule 38). None of this is stored in a log. */
import { checkBoolean, checkInt, type Codec, listField, messageCodec, objectField } from "@quorate/base";
import { type Claimant, claimantField, PARTS_MAX } from "./commands.ts";
import { accessField } from "./queries.ts";
import type { MachineAccess } from "./span-index.ts";

/** Begins the id of a weak claim, which needs no right to write what it only reads. */
export const WEAK_MARK = "?";
export const HOLD_MS_MAX = 20_000;

/** A read from `COMMIT_ADDRESS`. The answer is `done` if it is the claimant's turn, and `declined` if not yet. */
export interface TurnRequest {
  readonly claimant: Claimant;
  readonly accesses: readonly MachineAccess[];
  /** Waits for the intents, and briefly for older claims, but claims nothing. */
  readonly onlyWaits: boolean;
  /** For how long the leader renews the claim, because the client's event loop will be blocked. */
  readonly holdMs: number;
}

export const turnRequests: Codec<TurnRequest> = messageCodec(
  objectField<TurnRequest>({
    claimant: claimantField,
    accesses: listField(accessField, PARTS_MAX),
    onlyWaits: checkBoolean,
    holdMs: checkInt(0, HOLD_MS_MAX),
  }),
);

export function isWeak({ id }: Claimant): boolean {
  return id.startsWith(WEAK_MARK);
}
